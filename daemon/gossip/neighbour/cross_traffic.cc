#include "daemon/gossip/neighbour/cross_traffic.h"

#include <algorithm>
#include <cstdlib>

namespace hearsay::gossip {

void CrossTraffic::pause_if_due(Now now, std::optional<std::int64_t> clock_offset_ms) {
    if (contested_at_ < now.monotonic - kContestedFor || is_paused_) return;
    constexpr auto kPeriodMs = static_cast<std::uint64_t>(kPeriod / std::chrono::milliseconds(1));
    const Instant began = now.monotonic - std::chrono::milliseconds(now.wall.ms % kPeriodMs);
    if (paused_at_ > began - kPeriod / 2) return;
    paused_at_ = began;
    // A queue in one direction makes the offset wrong by half of the round trip.
    const auto tolerance_ms = (kClocksApart + standing_ * 2 / 3) / std::chrono::milliseconds(1);
    const bool clocks_agree = clock_offset_ms && std::abs(*clock_offset_ms) <= tolerance_ms;
    // Beside other traffic ours is a third of the queue. Among floods alone it all drains.
    if (round_trip_ > standing_ * 2 / 5) found_at_ = began;
    const bool is_wanted = found_at_ > began - kPeriodsAlone * kPeriod ||
                           now.wall.ms / kPeriodMs % kPeriodsAlone == 0;
    is_paused_ = is_wanted && clocks_agree && standing_ <= kRoundTripMax &&
                 now.monotonic < began + standing_ + kClocksApart;
    round_trip_ = is_paused_ ? Duration::max() : Duration{};
}

void CrossTraffic::handle_acked(Instant sent_at, Duration took, Instant now) {
    if (!is_paused_) return;
    round_trip_ = std::min(round_trip_, took);
    // The queue drains in a round trip. Then other links need some time to see that too.
    is_paused_ = sent_at < paused_at_ + standing_ * 3 / 4 ||
                 now < paused_at_ + standing_ * 3 / 2 + kClocksApart;
    refilled_at_ = now + standing_ / 2;
}

// A far shorter queue means that the other traffic has ended, or that BBR has paused to measure the
// way. It would take our queue for a part of that, and add a longer one of its own. CUBIC falls
// only to 70%, and ours alone is 50%.
Duration CrossTraffic::round_trip(Instant now) const {
    const bool is_gone = standing_ < round_trip_ / 5 * 3 || paused_at_ < now - 2 * kPeriod;
    return is_gone ? Duration{} : round_trip_;
}

}  // namespace hearsay::gossip
