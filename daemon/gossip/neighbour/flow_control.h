#pragma once

#include <algorithm>
#include <optional>

#include "daemon/gossip/core/receive_budget.h"

namespace hearsay::gossip {

// How many packets of one session the peer's receive buffer has room for: the sender's side of
// ReceiveBudget. A peer with a large buffer, or of a release before 0.6.0, sets no limit.
//
// On a long path most packets in flight are on the wire and not in the buffer, and the Pacer
// spreads them. There the peer's window applies to each kReadInterval of the least round trip.
class FlowControl {
public:
    // A host that is not overloaded reads its socket at least so often. A guess.
    static constexpr Duration kReadInterval = std::chrono::milliseconds(10);
    // The first round trips to a busy host say little about the length of the path.
    static constexpr unsigned kWindowsBeforeScaling = 8;
    static constexpr std::size_t kProbePackets = 2;  // RFC 9002 6.2.4
    // Beyond every congestion window, and small enough to be multiplied by a datagram's size.
    static constexpr std::size_t kUnlimited = std::size_t{1} << 16;

    explicit FlowControl(bool is_limited = false) : is_limited_(is_limited) {}

    std::size_t window() const { return is_limited_ ? scaled(granted_) : kUnlimited; }
    // Returns how many more packets may be sent while so many are in flight. A probe also
    // leaves if the window has shrunk below that, since only its ack can free them (RFC 9002 7.5).
    std::size_t room(std::size_t in_flight) const {
        return probes_left_.value_or(window() - std::min(window(), in_flight));
    }

    void handle_window(std::size_t granted, Duration least_round_trip, Instant now) {
        granted_ = std::max(granted, ReceiveBudget::kIdleWindow);
        granted_at_ = now;
        if (windows_ < kWindowsBeforeScaling)
            ++windows_;
        else
            span_ = std::clamp<Duration>(least_round_trip, kReadInterval, std::chrono::seconds(1));
    }
    // Nothing is in flight, so the peer may have given this session's share to others.
    void note_idle(Instant now) {
        if (now - granted_at_ >= ReceiveBudget::kLease) granted_ = ReceiveBudget::kIdleWindow;
    }
    // The packets that a probe timeout gives up may still lie in the buffer, so they make no room.
    void note_probe_timeout() {
        if (is_limited_) probes_left_ = kProbePackets;
    }
    void note_sent(std::size_t weight) {
        if (probes_left_) *probes_left_ -= std::min(*probes_left_, weight);
    }
    void note_ack() { probes_left_.reset(); }

private:
    std::size_t scaled(std::size_t packets) const {
        return static_cast<std::size_t>(span_ * static_cast<Duration::rep>(packets) /
                                        kReadInterval);
    }

    bool is_limited_;
    std::size_t granted_ = ReceiveBudget::kIdleWindow;
    Instant granted_at_{};
    unsigned windows_ = 0;
    Duration span_ = kReadInterval;
    std::optional<std::size_t> probes_left_;  // until the next ack
};

}  // namespace hearsay::gossip
