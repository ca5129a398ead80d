#include "daemon/gossip/direct/uplink.h"

#include <utility>

namespace hearsay::gossip {

void Uplink::note_in_flight(std::size_t before, std::size_t after, Instant now) {
    if (before == after) return;
    if (now - std::exchange(busy_at_, now) > kIdleAfter)
        window_ = std::min(window_, kWindowInitial);
    in_flight_ = in_flight_ + after - before;
}

void Uplink::note_arrived(std::size_t count, bool has_lost, const RoundTrip& round_trip,
                          Instant now) {
    const Duration waited = round_trip.latest() - round_trip.least();
    has_overflowed_ |= has_lost && waited > CongestionWindow::kQueuedDelay;
    if (waited < kQueueTimeLow && !has_overflowed_ && 2 * in_flight_ >= window_)
        window_ = std::min(window_ + count, kWindowMax);
    round_least_ = std::min(round_least_, waited);
    if (now - round_trip.latest() >= round_since_) {
        round_since_ = now;
        const Duration least = std::exchange(round_least_, Duration::max());
        if (least > (std::exchange(has_overflowed_, false) ? CongestionWindow::kQueuedDelay
                                                           : kQueueTimeHigh)) {
            window_ = std::max(kWindowMin, std::min(window_, in_flight_) / 2);
            congested_at_ = now;
        }
    }
    note_in_flight(count, 0, now);
}

void Uplink::note_sent(std::size_t bytes, Instant now) {
    if (paid_up_at_ <= now || rate_ == 0) return;
    const auto time_for = [&](double amount) {
        return std::chrono::duration_cast<Duration>(
            std::chrono::duration<double>(2 * amount / rate_));
    };
    pass_at_ =
        std::max(pass_at_, now - time_for(kPassBytes)) + time_for(static_cast<double>(bytes));
}

}  // namespace hearsay::gossip
