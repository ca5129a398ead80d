#include "daemon/gossip/neighbour/pacer.h"

namespace hearsay::gossip {

void Pacer::note_sent(std::size_t weight, std::size_t window, const RoundTrip& round_trip,
                      Instant now) {
    if (!round_trip.has_sample() || round_trip.least() < kRoundTripMin) return;
    const auto times = [](Duration one, std::size_t count) {
        return one * static_cast<Duration::rep>(count);
    };
    const Duration each = round_trip.smoothed() * 4 / 5 / static_cast<Duration::rep>(window);
    spent_until_ = std::max(spent_until_, now - times(each, kBurst)) + times(each, weight);
    if (spent_until_ > now) paused_until_ = std::max(spent_until_, now + kPause);
}

}  // namespace hearsay::gossip
