#pragma once

#include <chrono>
#include <map>

#include "base/time.h"
#include "wire/packet.h"

namespace hearsay::gossip {

// Divides a small receive buffer among the sessions that send to this host, so that their bursts
// fit it together. Each ack carries the session's receive window (RFC 9000 section 4), counted in
// packets as weight_of() counts them. FlowControl is the sender's side.
//
// Every session may always have kIdleWindow packets in flight. The rest of the buffer is a pool,
// which is shared max-min fairly by recent demand. A grant cannot be taken back, so it stays
// reserved until its packets have arrived or it has lapsed.
//
// Memory: one entry for each session that was acknowledged within kReservedFor.
class ReceiveBudget {
public:
    // Linux doubles the size that it grants, frees up to a quarter of that late, and charges about
    // 2,304 bytes for a datagram of 1,200. So 1,536 bytes hold one, and the rest is for acks,
    // heartbeats and probes.
    static constexpr std::uint64_t kBytesPerPacket = 2048;
    // A buffer that holds the largest congestion window needs no flow control.
    static constexpr std::uint64_t kSmallBelow = 1024 * kBytesPerPacket;
    static constexpr std::size_t kIdleWindow = 4;
    // A sender with nothing in flight returns to kIdleWindow so long after its last ack.
    static constexpr Duration kLease = std::chrono::milliseconds(20);
    static constexpr Duration kReservedFor = 3 * kLease;
    static constexpr Duration kDemandPeriod = std::chrono::milliseconds(10);

    void set_buffer_size(std::uint64_t bytes) { buffer_size_ = bytes; }
    bool is_small() const { return buffer_size_ < kSmallBelow; }
    void set_session_count(std::size_t count) { session_count_ = count; }
    // Returns the window for an ack of this session. `arrived`: packets since its last ack.
    std::size_t grant(wire::SessionId session, std::size_t arrived, Instant now);

private:
    struct Sender {
        std::size_t reserved = 0;  // of the pool
        std::size_t arrived = 0;   // in this period
        std::size_t arrived_before = 0;
        Instant granted_at;

        std::size_t demand() const;
    };

    std::size_t pool() const;
    void begin_period(Instant now);

    std::uint64_t buffer_size_ = kSmallBelow;
    std::size_t session_count_ = 0;
    std::map<wire::SessionId, Sender> senders_;
    std::size_t reserved_ = 0;  // the sum over senders_
    std::size_t fair_share_ = 0;
    Instant period_end_ = Instant::min();
};

}  // namespace hearsay::gossip
