#include "daemon/gossip/messages/publish/early_release.h"

#include <algorithm>
#include <utility>

namespace hearsay::gossip {

// A receiver takes one second of its rates at once, and all that is saved up has to fit into that.
void EarlyRelease::configure(const config::Gossip& config) {
    using Seconds = std::chrono::duration<double>;
    const config::Limits& limits = config.limits;
    const double stored = static_cast<double>(limits.store) / kStoreBytesPerBatch;
    const double accepted = std::min(limits.publisher_rate, limits.verify_per_second);
    const double rate = std::min({kRateMax, stored / Seconds(config.flood.lifetime).count(),
                                  accepted / Seconds(kSavedMax).count()});
    interval_ = std::chrono::ceil<Duration>(Seconds(1 / rate));
}

Instant EarlyRelease::allowed_at(std::size_t waiting) const {
    const bool is_complete = left_in_run_ > 0 && waiting >= expected_;
    return is_complete && interval_ > Duration{} ? paid_at_ + interval_ : Instant::max();
}

void EarlyRelease::note_wait(std::size_t gathered) {
    if (std::exchange(expected_, gathered) != gathered) {
        run_ = left_in_run_ = agreeing_waits_ = 0;
    } else if (++agreeing_waits_ == kConfirmingWaits) {
        run_ = left_in_run_ = std::clamp(run_ * kRunGrowth, kRunGrowth, kRunMax);
        agreeing_waits_ = 0;
    }
}

void EarlyRelease::charge(std::uint64_t batches, std::uint64_t bytes, Instant now) {
    const auto count = static_cast<double>(batches);
    const double stored = count * kBatchOverhead + static_cast<double>(bytes);
    const auto price = std::chrono::duration_cast<Duration>(
        interval_ * std::max(count, stored / kStoreBytesPerBatch));
    paid_at_ = std::min(std::max(paid_at_, now - kSavedMax) + price, now + kDebtMax);
}

}  // namespace hearsay::gossip
