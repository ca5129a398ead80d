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
// A host that joins exchanges hundreds of values with each neighbour, and on a slow line all its
// links share one queue. So the extras that bring a host up to date have a window, which follows
// the delay of their acks. The others, such as a ban, pass them and leave at once.
//
// As in RFC 9002 section 6, an extra is lost only if a later packet has been acknowledged. Without
// that evidence, one packet is sent as a probe.
//
// Bound: kHeldMax that wait or are on their way, of which kBulkMax may be behind the window.
class ExtraQueue {
public:
    static constexpr std::size_t kHeldMax = 1024;
    static constexpr std::size_t kBulkMax = kHeldMax * 3 / 4;
    // A share for the users that pace themselves.
    static constexpr std::size_t kBurstMax = kHeldMax / 8;
    // With three datagrams of ten lost, one extra of two million stays away.
    static constexpr unsigned kTriesMax = 12;
    // A guess: a host that is only busy shall not get them twice.
    static constexpr Duration kPatienceMin = std::chrono::milliseconds(50);
    static constexpr unsigned kDoublingsMax = 4;
    // In bytes. Those of eight links take half a second at 1 Mbit/s.
    static constexpr std::size_t kWindowMin = 8 << 10;

    // False: no room.
    bool push(wire::Extra extra, Bytes bytes);
    // `has_room`: in the neighbour's receive buffer. Urgent extras leave without it.
    bool may_send(bool has_room = true) const {
        return !urgent_.empty() || (has_room && !bulk_.empty() && sent_bytes_ < window_);
    }
    // The packets with extras that are on their way.
    std::size_t in_flight() const { return in_flight_; }
    bool is_empty() const { return urgent_.empty() && bulk_.empty() && sent_.empty(); }
    // So many were never acknowledged.
    std::uint64_t given_up() const { return given_up_; }
    // As many as fit into the packet that is going to have this number. False: none.
    bool fill(wire::PlaintextWriter& writer, wire::SessionId session, std::uint64_t number,
              Instant now, bool has_room = true);

    void handle_ack(wire::SessionId session, const wire::Ack& ack, Instant now);
    // Of a heartbeat. RoundTrip is measured only with chunks, so it can be long out of date.
    void note_echo(Duration took) { echo_time_ = took; }
    void handle_timeout(const RoundTrip& round_trip, Instant now);
    std::optional<Instant> next_deadline(const RoundTrip& round_trip) const;

private:
    struct Held {
        wire::Extra extra{};
        Bytes bytes;
        unsigned tries = 0;
        wire::SessionId session = 0;  // these four: of the last try
        std::uint64_t number = 0;
        Instant sent_at{};
        bool is_overtaken = false;  // a later packet has been acknowledged

        std::size_t size() const { return wire::kFrameHeaderSize + bytes.size(); }
        bool shares_packet(const Held& other) const {
            return session == other.session && number == other.number;
        }
    };

    bool is_waiting(wire::Extra extra, const Bytes& bytes) const;
    void adapt_window(const Held& acked, Instant now);
    void take_back_oldest_packet();

    std::deque<Held> urgent_;  // also all that are sent again
    std::deque<Held> bulk_;
    std::deque<Held> sent_;  // oldest first
    std::size_t sent_bytes_ = 0;
    std::size_t in_flight_ = 0;
    std::size_t window_ = kWindowMin;
    Duration quickest_ = Duration::max();  // of the acks since the queue was last empty
    Duration echo_time_{};
    Instant quiet_since_{};  // the last probe, or ack of an extra
    unsigned probe_count_ = 0;
    std::uint64_t given_up_ = 0;
};

}  // namespace hearsay::gossip
