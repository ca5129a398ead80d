#pragma once

#include <deque>
#include <future>

#include "addons/files/store/pieces.h"
#include "addons/files/transfer/delta.h"
#include "addons/files/transfer/delta_format.h"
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
    ~Fetch();
    Fetch(const Fetch&) = delete;
    Fetch& operator=(const Fetch&) = delete;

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

    struct Request {
        Piece piece;
        Want want;
        std::vector<Basis::Match> matches{};  // of Want::blocks: the rest of the piece
    };
    struct Source {
        Stream stream;
        std::deque<Request> asked{};
        Piece next = 0;          // behind all that are asked for
        bool is_shared = false;  // it feeds others too
        bool has_given = false;
    };

    void step();
    // Pieces a second; nullopt: that source is of no more use.
    std::optional<double> pull(Source& source, Clock::duration patience);
    void ask(Source& source);
    void send_request(Source& source, Request request);
    // Reads the next reply. Whether that has added a piece.
    bool take(Source& source, Clock::duration patience);
    bool take_chunks(Source& source, Piece piece, Clock::duration patience);
    bool take_bytes(Source& source, const Request& request, Clock::duration patience);
    void end_reply(Source& source, std::size_t size, Clock::duration patience);
    void begin_delta();
    void look_around();
    void try_out(Source other);
    // When it is back from looking around.
    Scout& scout();

    Cable& cable_;
    Pieces& pieces_;
    Scout scout_;
    Piece end_ = 0;  // of what can be proved
    bool may_begin_delta_ = false;
    std::optional<Delta> delta_;  // for the pieces up to end_
    Bytes bytes_;
    std::optional<Source> source_;
    double rate_ = 0;
    Clock::duration look_after_ = kLookAfterMin;
    Clock::time_point next_look_;
    std::future<std::optional<Stream>> looking_;
};

}  // namespace hearsay::files
