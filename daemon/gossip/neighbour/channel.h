#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "daemon/gossip/core/core.h"
#include "daemon/gossip/neighbour/loss_recovery.h"
#include "wire/frame.h"
#include "wire/limits.h"
#include "wire/packet.h"
#include "wire/plaintext.h"

namespace hearsay::gossip {

inline constexpr std::size_t kCableOverhead = 14 + 40 + 8;  // Ethernet, IPv6, UDP

// The packet numbers received in one session, as ranges for acks.
//
// Bounded at kRangesMax ranges and allocates nothing: a peer that leaves gaps makes the oldest
// ranges drop out, so what it loses is acks for packets it sent long ago. Twice what one Ack
// carries, so that gaps which close later merge and do not vanish. Not a replay window: that is
// the session's, and exact.
//
// Invariant: ranges ascend and are apart (a number that joins two of them merges them).
class PacketRanges {
public:
    static constexpr std::size_t kRangesMax = 2 * wire::kAckRangesMax;

    // True if it was not in a range and now is; false too for a number older than all ranges when
    // there is no room.
    bool add(std::uint64_t number);
    bool contains(std::uint64_t number) const;
    // Newest first; returns how many were written, at most out.size().
    std::size_t copy_newest(std::span<wire::NumberRange> out) const;

    bool empty() const { return count_ == 0; }
    std::size_t range_count() const { return count_; }
    // Precondition: not empty().
    std::uint64_t largest() const;

    void check_invariants() const;

private:
    std::size_t first_at_or_after(std::uint64_t number) const;
    bool insert_at(std::size_t index, std::uint64_t number);
    void remove_at(std::size_t index, std::size_t count);

    std::array<wire::NumberRange, kRangesMax> ranges_{};
    std::size_t count_ = 0;
};

// The two ends of a way to a neighbour. `local` is an address of this host, without a port.
struct NetworkPath {
    Endpoint local;
    Endpoint remote;
    bool operator==(const NetworkPath&) const = default;
};

// What a finished handshake hands over.
struct Established {
    crypto::NodeId peer;
    std::uint64_t peer_epoch = 0;
    Endpoint at;
    Endpoint local;  // this host's address, from which all packets of the session leave
    wire::SessionId our_session = 0;    // in packets to us
    wire::SessionId their_session = 0;
    crypto::Secret send_key;
    crypto::Secret receive_key;
    bool is_initiator = false;
    const crypto::Sealer* sealer = nullptr;
    wire::Codec* codec = nullptr;       // that we send
    std::vector<wire::CodecId> readable;  // codecs we said we read
    std::size_t datagram_size = wire::kDatagramSizeDefault;  // the smaller of both sides'
    bool is_too_old = false;            // it lacks wire::kFlagProbesPaths, and is refused
    bool is_leaf = false;               // wire::kFlagLeaf
    bool is_direct = false;             // wire::kFlagDirect: for DirectLinks, and no neighbour
    bool takes_unsigned_questions = false;  // wire::kFlagTakesUnsignedQuestions
    bool has_small_buffer = false;          // wire::kFlagSmallBuffer
    ReceiveBudget* receive_budget = nullptr;  // that grants the peer its window; null: it has none
    std::size_t secret_place = 0;       // which network secret it was made under
    crypto::Secret network_secret;      // a copy, to see when that one is removed
    Bytes auth_i;                       // initiator: to send until the peer is heard
    std::optional<Duration> round_trip; // of the handshake
    Duration round_trip_max{};          // known even if a packet of it was sent twice

    NetworkPath path() const { return {local, at}; }
    bool uses_removed_secret(const crypto::Network& network) const {
        return std::ranges::none_of(network.secrets, [&](const crypto::Secret& secret) {
            return secret.equals(network_secret);
        });
    }
};

// One session with a neighbour: keys, packet numbers, and which of our packets arrived. A link
// has one that it sends in and, around a rekey, old ones that it still listens to.
class Channel {
public:
    Channel(Established established, Instant now);

    const Established& facts() const { return facts_; }
    Instant opened_at() const { return opened_at_; }
    // The peer has been heard in it: it has the keys.
    bool is_confirmed() const { return is_confirmed_; }
    std::optional<Instant> retire_at() const { return retire_at_; }
    void retire(std::optional<Instant> at) { retire_at_ = at; }
    Instant heard_at() const { return largest_at_; }

    // The plaintext, in `scratch`, which must hold the packet's size.
    Result<std::size_t, crypto::OpenError> open(const wire::Sealed& packet, MutableBytes scratch);
    // After open() of the same packet: takes its number into account for acks.
    void note_received(std::uint64_t number, bool elicits_ack, Instant now, std::uint8_t hints = 0);
    void note_ack(const wire::Ack& ack, Instant now);
    void note_probe(std::uint64_t number) { gaps_known_to_ = number + 1; }
    bool follows_probe() const { return gaps_known_to_ > 0 && gaps_known_to_ == next_number(); }
    // When a packet was last found missing in either direction, be it only a heartbeat.
    std::optional<Instant> gap_at() const { return gap_at_; }

    // By the gaps in the numbers that arrive.
    bool is_inbound_lossy() const { return gaps_.is_lossy(); }

    // Seals `plaintext` as a datagram into `out`; returns its size. `number` is the packet's.
    std::size_t seal(ByteView plaintext, MutableBytes out, std::uint64_t& number);
    // The same for a wire::PathProbe, which is never acknowledged.
    std::size_t seal_path_probe(ByteView plaintext, MutableBytes out);

    std::uint64_t next_number() const { return session_.next_counter(); }
    // Whether an ack names only numbers that packets have had.
    bool has_sent(const wire::Ack& ack) const {
        return ack.ranges.empty() || ack.ranges.front().last < session_.next_counter();
    }

    bool has_ack_pending() const { return unacked_ > 0; }
    // Something that rides on acks cannot wait for the next.
    void owe_ack(Instant now);
    std::optional<Instant> ack_deadline() const;
    // The pending ack, its ranges in `ranges`; nothing is pending afterwards.
    wire::Ack take_ack(std::span<wire::NumberRange> ranges, Instant now);
    // Writes the pending ack with these credits, and the peer's window if it has one.
    void write_ack(wire::PlaintextWriter& writer, Instant now,
                   std::span<const wire::Credit> credits = {});
    // `bytes`: of wire::Extra::window.
    void handle_window(ByteView bytes, const RoundTrip& round_trip, Instant now);

    LossRecovery& recovery() { return recovery_; }
    const LossRecovery& recovery() const { return recovery_; }

    // AUTH_I again, for as long as the peer has not been heard (it may have been lost).
    std::optional<Instant> auth_deadline() const;
    void resend_auth(Outbox& outbox, Instant now);

    static constexpr Duration kAckDelay = std::chrono::milliseconds(5);
    static constexpr std::size_t kAckEvery = 8;  // packets, by weight: an ack goes out at once
    // So many acks name a packet, even if there is a gap behind it. With three datagrams of ten
    // lost, one packet of 15,000 is then sent again needlessly. Naming all ranges for ever would
    // make each ack 600 bytes long on a link that has once lost packets (RFC 9000 section 13.2.3).
    static constexpr std::size_t kAckRepeats = 8;
    static constexpr Duration kAuthRetry = std::chrono::milliseconds(200);

    // Until then a size probe may leave before it is known that the neighbour reads hints.
    static constexpr Duration kGapsCountAfter = std::chrono::milliseconds(500);

private:
    std::size_t ack_threshold(Instant now) const;
    std::size_t seal_as(wire::CodecId codec, ByteView plaintext, MutableBytes out);

    Established facts_;
    crypto::Session session_;
    Instant opened_at_;
    bool is_confirmed_ = false;
    std::optional<Instant> retire_at_;
    Instant auth_again_at_;

    PacketRanges received_;
    // The lowest number that has arrived since the last ack, and before each of the earlier ones.
    std::array<std::uint64_t, kAckRepeats> lowest_arrived_{};
    LossMeter gaps_;
    std::optional<Instant> gap_at_;
    std::uint64_t gaps_known_to_ = 0;  // in the peer's acks, gaps below this number are no news
    std::size_t opened_weight_ = 0;   // of the packet opened last
    std::size_t unacked_ = 0;         // ack-eliciting packets since the last ack, by weight
    Instant ack_due_at_;
    Instant largest_at_;              // when the largest number arrived
    std::size_t window_granted_ = ReceiveBudget::kIdleWindow;
    Instant window_granted_at_{};
    LossRecovery recovery_;
};

}  // namespace hearsay::gossip
