#pragma once

#include <optional>

#include "daemon/gossip/neighbour/loss_recovery.h"

namespace hearsay::gossip {

// Spreads what a window allows over the round trip (RFC 9002 section 7.7), so that no queue on the
// way has to hold all of it at once: after a burst of kBurst packets they leave at 1.25 times the
// window a round trip, in handfuls a millisecond apart, since each costs a timer.
//
// Only where the way itself is long. On a LAN the window is gone in less time than a timer takes,
// and a round trip that is long because hosts are busy would not be shortened by waiting: there the
// window alone bounds a burst.
class Pacer {
public:
    static constexpr Duration kRoundTripMin = std::chrono::milliseconds(2);
    static constexpr Duration kPause = std::chrono::milliseconds(1);
    static constexpr std::size_t kBurst = CongestionWindow::kInitial;

    bool has_room(Instant now) const { return paused_until_ <= now; }
    // Until when there is none.
    Instant paused_until() const { return paused_until_; }

    void note_sent(std::size_t weight, std::size_t window, const RoundTrip& round_trip,
                   Instant now);

private:
    Instant spent_until_{};  // when all that was sent would have left at an even pace
    Instant paused_until_{};
};

}  // namespace hearsay::gossip
