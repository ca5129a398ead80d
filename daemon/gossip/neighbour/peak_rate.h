#pragma once

#include <cstddef>

#include "base/time.h"

namespace hearsay::gossip {

// The highest rate at which a fast path has lately delivered packets.
//
// A sample runs from the sending of its first packet to the ack of its last one, so it never
// overstates the rate. It is several times as large as the bucket of a usual traffic shaper, which
// passes a short burst at once. A path that takes longer than kSampleTimeMax for it carries less
// than 200 Mbit/s, or is long, and has no peak rate.
class PeakRate {
public:
    static constexpr std::size_t kSampleBytes = 192 << 10;
    static constexpr Duration kSampleTimeMax = std::chrono::milliseconds(8);
    // A peak counts for this span and the next one. An idle path keeps its last peak for one span.
    static constexpr Duration kSpan = std::chrono::seconds(5);

    // What one ack has settled. `weight` counts packets as the windows do.
    struct Acked {
        Instant first_sent_at;
        std::size_t bytes = 0;
        std::size_t weight = 0;
    };

    void note_acked(const Acked& acked, Instant now);
    // The weight that the path delivers in that time, or 0 if it has no peak rate.
    std::size_t weight_in(Duration time) const;

private:
    Acked sample_;
    Instant span_since_{};
    double peak_ = 0;  // weight a second
    double peak_before_ = 0;
};

}  // namespace hearsay::gossip
