#pragma once

#include <deque>
#include <optional>

#include "daemon/gossip/neighbour/loss_recovery.h"
#include "wire/packet.h"
#include "wire/plaintext.h"

namespace hearsay::gossip {

// The extras for one neighbour, each until the packet that it left in is acknowledged. Many are
// said once and must arrive: a pass, a ban. They may arrive twice, and in any order.
//
// Bounds: kWaitingMax that are yet to leave, kHeldMax with those on their way.
class ExtraQueue {
public:
    static constexpr std::size_t kWaitingMax = 256;
    static constexpr std::size_t kHeldMax = 1024;
    // With three datagrams of ten lost, one extra of two million stays away.
    static constexpr unsigned kTriesMax = 12;
    // A guess: no window holds extras back, so a host that is only busy shall not get them twice.
    static constexpr Duration kPatienceMin = std::chrono::milliseconds(50);
    static constexpr unsigned kDoublingsMax = 4;

    // False: no room.
    bool push(wire::Extra extra, Bytes bytes);
    bool has_waiting() const { return !waiting_.empty(); }
    bool is_empty() const { return waiting_.empty() && sent_.empty(); }
    // So many were never acknowledged.
    std::uint64_t given_up() const { return given_up_; }
    // As many as fit into the packet that is going to have this number. False: none.
    bool fill(wire::PlaintextWriter& writer, wire::SessionId session, std::uint64_t number,
              Instant now);

    void handle_ack(wire::SessionId session, const wire::Ack& ack);
    void handle_timeout(const RoundTrip& round_trip, Instant now);
    std::optional<Instant> next_deadline(const RoundTrip& round_trip) const;

private:
    struct Held {
        wire::Extra extra{};
        Bytes bytes;
        unsigned tries = 0;
        wire::SessionId session = 0;  // these three: of the last try
        std::uint64_t number = 0;
        Instant sent_at{};
    };

    std::deque<Held> waiting_;
    std::deque<Held> sent_;  // oldest first
    std::uint64_t given_up_ = 0;
};

}  // namespace hearsay::gossip
