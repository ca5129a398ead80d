#pragma once

#include <list>

#include "addons/files/store/store.h"
#include "addons/files/transfer/talk.h"

namespace hearsay::files {

// Gives pieces to those who stand behind this host.
class Feeder {
public:
    Feeder(const Store& store, Cable& cable) : store_(store), cable_(cable) {}

    // One connection, to its end. For any thread.
    void serve(FileDescriptor socket);
    std::uint64_t bytes_sent() const { return bytes_sent_; }

private:
    static constexpr std::size_t kFollowersMax = 24;  // each has a piece in memory
    // A trial takes half of the cable for half a second: at most a twentieth is lost to them.
    static constexpr auto kTrialEvery = 5s;
    static constexpr auto kTrialOver = 3s;

    struct Follower {
        PeerKey peer;
        Hash root;
        Clock::time_point counts_from;
    };
    // A follower for as long as it is held.
    using Seat = std::shared_ptr<const Follower>;

    void answer(Stream& stream);
    void log_failure(const std::exception& error);
    // Null if there is none; `other` is then who has it.
    Seat seat(Follower follower, Manner manner, PeerKey& other);
    // Who has come just before it. When all begin at once each is sent straight to that one, the
    // end of the line: two knocks for a host, not one at every door.
    std::optional<PeerKey> note_newcomer(const Follower& newcomer);
    std::uint8_t count_beside(const Follower& follower);
    void feed(Stream& stream, Pieces& pieces, const Follower& follower);

    const Store& store_;
    Cable& cable_;
    std::atomic<std::uint64_t> bytes_sent_ = 0;

    std::mutex mutex_;
    std::list<std::weak_ptr<const Follower>> followers_;  // newest first
    Clock::time_point next_trial_;
    Follower newcomer_;
    std::string complaint_;  // that was logged last
};

}  // namespace hearsay::files
