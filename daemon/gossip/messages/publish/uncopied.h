#pragma once

#include "daemon/gossip/statements/access/keeping.h"
#include "daemon/gossip/store/chunk_store.h"
#include "daemon/gossip/store/streams.h"

namespace hearsay::gossip {

// Finds the mixed batches that a host before 0.3.0 has come too late for. Only their publisher can
// sign copies (Mixing), and only until it stops. The older host delivers nothing of them and sees
// no gap, so the hosts that hold them have to tell.
//
// A look takes time in the number of stored batches. There is one each kLookPause, and only while
// such a host has lately joined.
class Uncopied {
public:
    // A publisher that still runs has begun its copies by then.
    static constexpr Duration kLookPause = std::chrono::seconds(5);
    // This host may be catching up itself. A guess.
    static constexpr Duration kWatchTime = std::chrono::minutes(1);

    Uncopied(ChunkStore& store, const Streams& streams, const Membership& membership,
             const Keeping& keeping)
        : store_(store), streams_(streams), membership_(membership), keeping_(keeping) {}

    // Needs no deadline: heartbeats make turns often enough.
    void handle_timeout(Instant now);
    // For DeliverySnapshot::kLossShownFor after the last look that has found any.
    DeliverySnapshot::Unreadable snapshot(Instant now) const;

private:
    // Until when the last such batch lives; nullopt: there is none.
    std::optional<Instant> uncopied_until(const Stream& stream, Instant now) const;

    ChunkStore& store_;
    const Streams& streams_;
    const Membership& membership_;
    const Keeping& keeping_;
    Instant look_at_{};
    DeliverySnapshot::Unreadable found_;
    Instant found_at_{};
    Instant alive_until_{};  // of the batches that were found
};

}  // namespace hearsay::gossip
