#pragma once

#include <optional>

#include "base/time.h"

namespace hearsay::gossip {

// How long a round trip takes with only other traffic in the bottleneck's queue. TCP does not yield
// to delay, so DelayWindow would leave it nearly all of the link (docs/decisions/links.md).
//
// It is measured in a pause, as in BBR's ProbeRTT: the link lets its own packets drain and times
// the next. All links of all hosts pause at the same moments of the wall clock, so those behind one
// bottleneck do not take each other for other traffic. That would make the queue longer with every
// pause, so a link whose two clocks disagree measures nothing, and yields.
class CrossTraffic {
public:
    // A pause takes two round trips: a tenth of the time where they take 100 ms.
    static constexpr Duration kPeriod = std::chrono::seconds(2);
    // Where no other traffic was found only each such period has one. More would let queues build
    // up at slow relays, and neighbours would be blamed for them (QueueWatch).
    static constexpr unsigned kPeriodsAlone = 4;
    static constexpr Duration kRoundTripMax = kPeriod / 4;  // beyond it nothing could be gained
    static constexpr Duration kClocksApart = std::chrono::milliseconds(30);  // with NTP. A guess
    // A link that missed a pause would be taken for other traffic by those that share its queue.
    static constexpr Duration kContestedFor = (kPeriodsAlone + 1) * kPeriod;
    static constexpr std::size_t kPausedWindow = 2;

    // Before anything is sent. `clock_offset_ms`: of the neighbour, if it is known.
    void pause_if_due(Now now, std::optional<std::int64_t> clock_offset_ms);
    // `took`: without the time that the ack was held back.
    void handle_acked(Instant sent_at, Duration took, Instant now);
    // A round trip outside a pause has ended, and its quickest packet took so long.
    void note_round(Duration quickest) { standing_ = quickest; }
    // A queue keeps the window small, or would but for round_trip(). Other links do not pause.
    void note_contested(Instant now) { contested_at_ = now; }

    bool is_paused() const { return is_paused_; }
    // That packet says nothing of the usual round trip: the queue was drained, or still refilling.
    bool is_disturbed(Instant sent_at) const { return is_paused_ || sent_at < refilled_at_; }
    // Zero: it is not known. Precondition: it is not paused.
    Duration round_trip(Instant now) const;

private:
    Instant contested_at_ = Instant::min();
    Instant paused_at_ = Instant::min();  // the start of that period
    Instant found_at_ = Instant::min();   // a pause has shown other traffic
    Instant refilled_at_{};
    bool is_paused_ = false;
    Duration standing_{};
    Duration round_trip_{};
};

}  // namespace hearsay::gossip
