#pragma once

#include "daemon/gossip/neighbour/loss_recovery.h"

namespace hearsay::gossip {

// What all direct links of a host share: its own way out, and flood.rate.
//
// The first windows of a few links together are seconds of a slow uplink, in which the heartbeats
// to the neighbours would wait. So the links have one more window, for all of them. It grows with
// each packet that has hardly waited in a queue, and shrinks when all of a round trip have waited
// long, as in DelayWindow: one slow or busy recipient does not shrink it while another is quick.
class Uplink {
public:
    static constexpr std::size_t kWindowMin = 1;
    // RFC 6928. The replies of several hosts may meet at one slow downlink.
    static constexpr std::size_t kWindowInitial = 10;
    static constexpr std::size_t kWindowMax = 4 * CongestionWindow::kMax;
    // It grows below the first, and shrinks above the second. A busy host answers tens of
    // milliseconds late, whatever is sent.
    static constexpr Duration kQueueTimeLow = std::chrono::milliseconds(40);
    static constexpr Duration kQueueTimeHigh = std::chrono::milliseconds(120);
    // The next recipients may be behind another way, so a wide window is not kept for longer.
    static constexpr Duration kIdleAfter = std::chrono::seconds(1);
    // Of short letters that may leave at once while flood.rate is in debt.
    static constexpr double kPassBytes = 64 << 10;

    // Each link may have one packet in flight in any case, or one that is stalled would hold up the
    // others. Its ack also wakes it.
    bool has_room(std::size_t link_in_flight) const {
        return link_in_flight == 0 || in_flight_ < window_;
    }
    // When the window was last cut.
    Instant congested_at() const { return congested_at_; }
    // The packets that one link has in flight have changed.
    void note_in_flight(std::size_t before, std::size_t after, Instant now);
    // So many packets of one link have arrived or are lost, and it has just taken a sample.
    void note_arrived(std::size_t count, bool has_lost, const RoundTrip& round_trip, Instant now);

    // Long letters wait until flood.rate has paid for all that was sent. Short ones pass meanwhile,
    // as on the flood, at up to half of that rate.
    void set_debt(Instant paid_up_at, std::uint64_t rate) {
        paid_up_at_ = paid_up_at;
        rate_ = static_cast<double>(rate);
    }
    Instant long_resume_at() const { return paid_up_at_; }
    Instant short_resume_at() const { return std::min(paid_up_at_, pass_at_); }
    void note_sent(std::size_t bytes, Instant now);

private:
    std::size_t window_ = kWindowInitial;
    std::size_t in_flight_ = 0;
    Instant busy_at_{};
    Instant congested_at_{};
    Instant round_since_{};
    bool has_overflowed_ = false;  // in this round trip: a loss beside a queue
    Duration round_least_ = Duration::max();
    Instant paid_up_at_{};
    Instant pass_at_{};
    double rate_ = 0;
};

}  // namespace hearsay::gossip
