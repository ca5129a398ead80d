#include "daemon/gossip/neighbour/drain_meter.h"

#include <algorithm>
#include <utility>

namespace hearsay::gossip {

void DrainMeter::begin_sample(Instant now) {
    since_ = slice_at_ = now;
    slices_ = 0;
    sent_ = sent_bytes_ = lost_ = 0;
}

void DrainMeter::raise_to_carried(std::size_t in_flight, Instant now) {
    if (now - raised_at_ < kSlices * kSlice) return;
    const auto on_way = static_cast<double>(in_flight);
    const std::chrono::duration<double> span = now - std::exchange(raised_at_, now);
    const double chunks = (std::exchange(unsettled_, on_way) - on_way) / span.count();
    if (chunks <= chunk_rate_) return;
    byte_rate_ *= chunks / chunk_rate_;
    chunk_rate_ = chunks;
}

void DrainMeter::note_progress(std::size_t queued, std::size_t in_flight, Instant now) {
    if (queued == 0) {
        since_.reset();
        return raise_to_carried(in_flight, now);
    }
    if (!since_) return begin_sample(now);
    if (now - slice_at_ < kSlice) return;
    slice_at_ = now;
    if (++slices_ < kSlices || sent_ <= lost_) return;

    const double chunks =
        static_cast<double>(sent_ - lost_) / std::chrono::duration<double>(now - *since_).count();
    const double bytes = chunks * static_cast<double>(sent_bytes_) / static_cast<double>(sent_);
    const double weight = is_narrow(now) ? 0.5 : 1;
    chunk_rate_ = std::max(1.0, chunk_rate_ + weight * (chunks - chunk_rate_));
    byte_rate_ += weight * (bytes - byte_rate_);
    if (chunk_rate_ < kNarrowRate || time_for(queued) > kLongQueue)
        narrow_until_ = now + kRemembered;
    begin_sample(now);
}

Duration DrainMeter::time_for(std::size_t chunks) const {
    return std::chrono::duration_cast<Duration>(
        std::chrono::duration<double>(static_cast<double>(chunks) / chunk_rate_));
}

}  // namespace hearsay::gossip
