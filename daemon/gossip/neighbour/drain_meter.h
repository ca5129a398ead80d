#pragma once

#include <optional>

#include "base/time.h"

namespace hearsay::gossip {

// How fast a link's queue drains, measured only while a queue stands: only then does the link set
// the rate. A link is narrow while that rate is low, or its queue takes long.
//
// A sample needs acks at kSlices moments, kSlice apart. So a neighbour that has died, or one on a
// fast link that has paused, gives none and never counts as narrow.
//
// Without a queue the link carries at least what it has just carried. Else a link that has become
// faster would never show it, since publishers are paced by the old rate (Throttle).
class DrainMeter {
public:
    static constexpr Duration kSlice = std::chrono::milliseconds(50);
    static constexpr unsigned kSlices = 5;
    static constexpr double kNarrowRate = 1024;  // chunks a second: about 10 Mbit/s
    static constexpr Duration kLongQueue = std::chrono::milliseconds(500);
    static constexpr Duration kRemembered = std::chrono::seconds(10);

    void note_sent(std::size_t payload_bytes) {
        ++sent_;
        ++unsettled_;
        sent_bytes_ += payload_bytes;
    }
    void note_lost(std::size_t chunks) {
        lost_ += chunks;
        unsettled_ -= static_cast<double>(chunks);
    }
    // An ack has settled a packet while so many chunks were waiting, and so many are on their way.
    void note_progress(std::size_t queued, std::size_t in_flight, Instant now);

    bool is_narrow(Instant now) const { return now < narrow_until_; }
    // Both mean something only while the link is narrow.
    double bytes_per_second() const { return byte_rate_; }
    Duration time_for(std::size_t chunks) const;

private:
    void begin_sample(Instant now);
    void raise_to_carried(std::size_t in_flight, Instant now);

    std::optional<Instant> since_;
    Instant slice_at_{};
    unsigned slices_ = 0;
    std::size_t sent_ = 0;
    std::size_t sent_bytes_ = 0;
    std::size_t lost_ = 0;
    Instant raised_at_{};
    double unsettled_ = 0;  // chunks that were on their way then, or were sent since and not lost
    double chunk_rate_ = 1;
    double byte_rate_ = 0;
    Instant narrow_until_{};
};

}  // namespace hearsay::gossip
