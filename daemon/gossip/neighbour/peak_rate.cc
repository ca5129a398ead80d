#include "daemon/gossip/neighbour/peak_rate.h"

#include <algorithm>
#include <utility>

namespace hearsay::gossip {

void PeakRate::note_acked(const Acked& acked, Instant now) {
    if (now - span_since_ >= kSpan) {
        span_since_ = now;
        peak_before_ = std::exchange(peak_, 0);
    }
    if (sample_.bytes == 0 || now - sample_.first_sent_at > kSampleTimeMax)
        sample_ = {acked.first_sent_at};
    sample_.bytes += acked.bytes;
    sample_.weight += acked.weight;
    if (sample_.bytes < kSampleBytes) return;

    const Acked sample = std::exchange(sample_, {});
    const std::chrono::duration<double> took = now - sample.first_sent_at;
    if (took > Duration::zero() && took <= kSampleTimeMax)
        peak_ = std::max(peak_, static_cast<double>(sample.weight) / took.count());
}

std::size_t PeakRate::weight_in(Duration time) const {
    return static_cast<std::size_t>(std::max(peak_, peak_before_) *
                                    std::chrono::duration<double>(time).count());
}

}  // namespace hearsay::gossip
