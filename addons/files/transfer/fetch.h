#pragma once

#include <deque>
#include <future>

#include "addons/files/store/pieces.h"
#include "addons/files/transfer/scout.h"

namespace hearsay::files {

// Gets the missing pieces of one share, from one host at a time.
//
// A slow host would hold up all behind it. So now and then this one tries a host that is well
// ahead, and stays if that is clearly faster; and where two share a feeder, each tries the end of
// the other's line. By both, slow hosts end up last or aside.
class Fetch {
public:
    // No fault of this host: the pieces may turn up.
    struct NobodyFeeds : Trouble {
        using Trouble::Trouble;
    };

    Fetch(Cable& cable, Pieces& pieces, const std::string& publisher,
          const std::optional<Audience>& audience = std::nullopt)
        : cable_(cable), pieces_(pieces), scout_(cable, pieces.shape().root, publisher, audience) {}

    // Until all are safely on the disk; else it throws.
    void run();

private:
    // Over which a rate is measured: some round trips even on Wi-Fi.
    static constexpr auto kSpan = 500ms;
    static constexpr auto kLookAfterMin = 1s;
    static constexpr auto kLookAfterMax = 8s;
    // Half of a busy cable, which is what a trial gets there, must not pass for more by chance.
    static constexpr double kClearlyFaster = 1.5;
    static constexpr double kAsFast = 0.9;

    struct Source {
        Stream stream;
        std::deque<Piece> asked{};
        bool is_shared = false;  // it feeds others too
        bool has_given = false;
    };

    void step();
    // Pieces a second; nullopt: that source is of no more use.
    std::optional<double> pull(Source& source, Clock::duration patience);
    void ask(Source& source);
    // False: it was here already.
    bool take(Source& source, Clock::duration patience);
    void look_around();
    void try_out(Source other);
    // When it is back from looking around.
    Scout& scout();

    Cable& cable_;
    Pieces& pieces_;
    Scout scout_;
    Piece end_ = 0;  // of what can be proved
    Bytes bytes_;
    std::optional<Source> source_;
    double rate_ = 0;
    Clock::duration look_after_ = kLookAfterMin;
    Clock::time_point next_look_;
    std::future<std::optional<Stream>> looking_;
};

}  // namespace hearsay::files
