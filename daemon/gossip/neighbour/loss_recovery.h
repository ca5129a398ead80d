#pragma once

#include <algorithm>
#include <deque>
#include <optional>
#include <span>

#include "base/time.h"
#include "daemon/gossip/neighbour/cross_traffic.h"
#include "daemon/gossip/neighbour/flow_control.h"
#include "daemon/gossip/neighbour/loss_meter.h"
#include "daemon/gossip/neighbour/peak_rate.h"
#include "daemon/gossip/store/chunk_ref.h"
#include "wire/frame.h"
#include "wire/limits.h"

namespace hearsay::gossip {

// Round trip time of a path as RFC 9002 section 5 estimates it.
class RoundTrip {
public:
    // `ack_delay` is what the peer says it waited; believed up to kAckDelayMax.
    void add_sample(Duration latest, Duration ack_delay);
    bool has_sample() const { return has_sample_; }
    Duration smoothed() const { return smoothed_; }
    Duration latest() const { return latest_; }
    Duration least() const { return least_; }
    Duration variation() const { return variation_; }
    // RFC 9002 6.2.1: smoothed + 4 x variation + the longest the peer holds an ack back.
    Duration probe_timeout() const;

    static constexpr Duration kAckDelayMax = std::chrono::milliseconds(5);
    // So much longer for a packet with wire::kHintAckMayWait.
    static constexpr Duration kAckDelayExtra = std::chrono::milliseconds(45);

private:
    bool has_sample_ = false;
    Duration latest_{};
    Duration least_{};
    // Before any sample: a LAN with a busy host, not the 333 ms of RFC 9002 6.2.2.
    Duration smoothed_ = std::chrono::milliseconds(50);
    Duration variation_ = std::chrono::milliseconds(25);
};

// How many packets may be on their way: NewReno as RFC 9002 section 7 has it, counted in packets
// of the size that every path carries; a larger one weighs as many as it would have taken.
// Slow start doubles the window each round trip until a loss halves it; then it grows by one a
// round trip. Losses of packets sent before the last cut do not cut again (RFC 9002 7.3.2).
//
// Unlike there the window does not fall below kFloor: with one datagram in ten lost at random, as
// on a bad radio link, NewReno alone would carry some hundred packets a second. That a loss comes
// from too much traffic shows in a queue that stands: when even the quickest round trip of the last
// kRecently took kDelayedFactor times the least of all, the floor is kFloorDelayed. The mean would
// not do, since a receiver that is short of processor time answers most packets late and some at
// once. On a narrow link (DrainMeter) with a queue the floor is kFloorNarrow: many links may share
// that bottleneck, and eight packets of each would overflow it.
//
// Beside other traffic (DelayWindow::is_sharing) it grows by an eighth a round trip and a loss cuts
// a quarter, as in Scalable TCP (Kelly 2003). In a long queue NewReno gains a few packets a second
// and loses to CUBIC. DelayWindow keeps it from taking more than its share.
class CongestionWindow {
public:
    static constexpr std::size_t kInitial = 32;
    static constexpr std::size_t kFloor = 32;
    static constexpr std::size_t kFloorDelayed = 8;
    static constexpr int kDelayedFactor = 4;
    static constexpr std::size_t kFloorNarrow = 2;
    static constexpr Duration kQueuedDelay = std::chrono::milliseconds(15);
    // And up to twice as long. Several time slices of a busy host.
    static constexpr Duration kRecently = std::chrono::milliseconds(50);
    // 1,024 x 1.2 KB over a 1 ms LAN is 1.2 GB/s.
    static constexpr std::size_t kMax = 1024;

    std::size_t size() const { return size_; }
    void set_narrow(bool is_narrow) { is_narrow_ = is_narrow; }
    void set_sharing(bool is_sharing) { is_sharing_ = is_sharing; }
    // `took`: without the time that the ack was held back.
    void note_round_trip(Duration took, Instant now);
    // `was_full`: the sender would have sent more; only then has the window proved anything.
    void handle_acked(std::size_t packets, bool was_full);
    void handle_lost(Instant newest_sent_at, const RoundTrip& round_trip, Instant now);

private:
    std::size_t size_ = kInitial;
    std::size_t threshold_ = kMax;  // where slow start ends
    std::size_t acked_ = 0;         // towards the next packet more
    std::optional<Instant> cut_at_;
    Duration quickest_{};  // of the round trips since quickest_since_
    Duration quickest_before_{};
    Instant quickest_since_{};
    bool is_narrow_ = false;
    bool is_sharing_ = false;
};

// How many packets the way holds without a queue. The CongestionWindow grows until something is
// lost, so until every buffer on the way is full, and all other messages wait behind that. This one
// shrinks as soon as a queue stands: when even the quickest packet of a round trip was late,
// against the quickest of the session (Vegas, Brakmo and Peterson 1995, with the least delay as in
// CoDel). Ways that are long or uneven by themselves, as by radio, are allowed as much more.
//
// Short queues cost hosts that lack processors a third of their rate, as each turn has less to
// do. So they are kept that short only where somebody gains by it. A wait for a processor looks
// like a queue, so a fast path always keeps what it delivers in kFloorTime.
//
// A queue that others keep (CrossTraffic) may be made half as long again. A queue is served in the
// order of arrival, so that is a third of the link, less the pauses.
class DelayWindow {
public:
    static constexpr Duration kQueueTime = std::chrono::milliseconds(20);
    static constexpr Duration kQueueTimeStrict = std::chrono::microseconds(200);
    // Twice what makes a neighbour acknowledge at once, so that the way is never empty.
    static constexpr std::size_t kFloor = 16;
    static constexpr Duration kFloorTime = std::chrono::milliseconds(1);
    // A larger window saves no more system calls: see Outbox::kDatagramsMax.
    static constexpr std::size_t kFloorMax = 256;
    // Sixteen packets of eight links take 0.6 s at 2 Mbit/s, so a narrow link may go lower. But
    // only for a long delay: a busy host answers tens of milliseconds late, whatever is sent.
    static constexpr Duration kQueueTimeNarrow = std::chrono::milliseconds(150);
    static constexpr std::size_t kFloorNarrow = 4;
    // The pauses of CrossTraffic are spared a larger window, which has not been pushed aside, and a
    // shorter queue, in which a pause would be the longest wait. Both are guesses.
    static constexpr std::size_t kContestedMax = 4 * kFloor;
    static constexpr Duration kContestedQueueMin = kQueueTime / 2;

    std::size_t size() const { return others_.is_paused() ? CrossTraffic::kPausedWindow : size_; }
    // Other traffic keeps a queue, and that decides the size.
    bool is_sharing() const { return is_sharing_; }
    CrossTraffic& others() { return others_; }
    PeakRate& peak_rate() { return peak_rate_; }
    void set_strict(bool is_strict) { is_strict_ = is_strict; }
    void set_narrow(bool is_narrow) {
        floor_ = is_narrow ? kFloorNarrow : kFloor;
        size_ = std::max(size_, floor_);
    }
    // `took`: without the time that the ack was held back. `in_flight`: before it came.
    void handle_acked(Instant sent_at, Duration took, std::size_t in_flight,
                      const RoundTrip& round_trip, Instant now);

private:
    std::size_t floor_for(Duration queue_time) const;

    std::size_t size_ = CongestionWindow::kMax;
    bool is_strict_ = false;
    std::size_t floor_ = kFloor;
    Duration least_ = Duration::max();
    Duration round_least_ = Duration::max();
    std::size_t round_most_ = 0;  // in flight
    Instant round_since_{};
    CrossTraffic others_;
    PeakRate peak_rate_;
    bool is_sharing_ = false;
};

// Returns whether the ack says that the packet with this number has arrived.
inline bool acknowledges(const wire::Ack& ack, std::uint64_t number) {
    return std::ranges::any_of(ack.ranges, [&](const wire::NumberRange& range) {
        return range.first <= number && number <= range.last;
    });
}

// What a packet counts against the window and towards the next ack.
constexpr std::size_t weight_of(std::size_t datagram_size) {
    return std::max<std::size_t>(
        1, (datagram_size + wire::kDatagramSizeDefault - 1) / wire::kDatagramSizeDefault);
}

// Which of the packets sent in one session have arrived, by the acks that come back: loss
// detection and probe timeout of RFC 9002 section 6.
//
// Only packets with chunks or fragments are kept here, so in_flight() never exceeds the window's
// maximum, whatever the peer acknowledges. An ack for a packet never sent (or already settled)
// changes nothing: it cannot raise the largest acknowledged number above what was sent.
class LossRecovery {
public:
    static constexpr std::uint64_t kPacketThreshold = 3;  // RFC 9002 6.1.1
    // The shortest probe timeout: hosts whose cores are all busy answer late.
    static constexpr Duration kProbeTimeoutMin = std::chrono::milliseconds(10);

    struct SentPacket {
        std::uint64_t number = 0;
        Instant sent_at;
        std::size_t size = 0;              // of the datagram
        std::span<const ChunkRef> chunks;  // copied
        bool ends_bundle = false;          // not acknowledged if an earlier packet was lost
        bool may_wait = false;             // wire::kHintAckMayWait
        bool is_segment = false;           // the kernel may have cut it from the packet before
    };
    // What the last handle_ack() or handle_timeout() found, by the size of the datagrams; 0: none.
    struct Fates {
        std::size_t smallest_lost = 0;
        std::size_t largest_acked = 0;
        std::size_t largest_lost = 0;
        bool has_lost_segment = false;
        bool has_acked_segment = false;
    };

    bool has_room() const { return weight_ < window_.size() && flow_control_.room(weight_) > 0; }
    FlowControl& flow_control() { return flow_control_; }
    const FlowControl& flow_control() const { return flow_control_; }
    CrossTraffic& cross_traffic() { return delay_window_.others(); }
    void keep_queues_short(bool is_on) { delay_window_.set_strict(is_on); }
    void set_narrow(bool is_narrow) {
        window_.set_narrow(is_narrow);
        delay_window_.set_narrow(is_narrow);
    }
    // In flight, or settled behind a packet that is. Takes time in the number of those.
    bool has_just_sent(const ChunkRef& chunk) const {
        return std::ranges::find(chunks_, chunk) != chunks_.end();
    }
    // Beside TCP losses limit a flood before delay does, and short lanes must still find room.
    bool is_way_full() const {
        return weight_ >= delay_window_.size() ||
               (delay_window_.is_sharing() && weight_ >= window() - window() / 4);
    }
    std::size_t window() const { return std::min(window_.size(), flow_control_.window()); }
    // When an ack last settled something, or the first packet in flight was sent.
    Instant progress_at() const { return progress_at_; }
    std::size_t in_flight() const { return sent_.size(); }
    // The same, as it counts against the window: weight_of() each.
    std::size_t weight() const { return weight_; }
    std::uint64_t lost_count() const { return lost_count_; }
    bool is_lossy() const { return losses_.is_lossy(); }
    const Fates& fates() const { return fates_; }
    // The chunks with ChunkRef::is_own that the last handle_ack() has settled.
    std::span<const ChunkRef> own_acked() const { return own_acked_; }

    // Precondition: has_room(), and numbers rise.
    void note_sent(const SentPacket& packet);

    // Appends the chunks of packets found lost to `lost`.
    void handle_ack(const wire::Ack& ack, RoundTrip& round_trip, Instant now,
                    std::vector<ChunkRef>& lost);
    void handle_timeout(const RoundTrip& round_trip, Instant now, std::vector<ChunkRef>& lost);
    std::optional<Instant> next_deadline(const RoundTrip& round_trip) const;

    // Everything still unacknowledged: when the session ends.
    void take_all(std::vector<ChunkRef>& chunks);

private:
    // Its chunks are `chunk_count` of chunks_, from the one that was the `first_chunk`th ever sent.
    struct Sent {
        std::uint64_t number = 0;
        Instant sent_at;
        std::uint64_t first_chunk = 0;
        std::uint16_t chunk_count = 0;
        std::uint16_t size = 0;
        bool ends_bundle = false;
        bool may_wait = false;
        bool is_segment = false;
    };
    static_assert(wire::kDatagramSizeMax <= UINT16_MAX);

    std::optional<Instant> loss_deadline(const RoundTrip& round_trip) const;
    Instant probe_deadline(const RoundTrip& round_trip) const;
    void find_lost(const RoundTrip& round_trip, Instant now, std::vector<ChunkRef>& lost);
    void give_up(const Sent& packet, std::vector<ChunkRef>& lost);
    std::deque<ChunkRef>::const_iterator first_chunk_of(const Sent& packet) const;
    void copy_chunks(const Sent& packet, std::vector<ChunkRef>& chunks) const;
    PeakRate::Acked take_acked(const wire::Ack& ack, std::size_t count);
    void forget_first(std::size_t count);

    CongestionWindow window_;
    DelayWindow delay_window_;
    FlowControl flow_control_;
    Instant progress_at_;
    std::deque<Sent> sent_;  // by number, rising
    std::size_t weight_ = 0;  // of all of them
    // Of the packets in sent_, and of those between them that are settled: few, as what stays
    // behind an acknowledged packet is soon lost.
    std::deque<ChunkRef> chunks_;
    std::uint64_t chunks_begin_ = 0;  // how many were sent before the first of them
    Fates fates_;
    std::vector<ChunkRef> own_acked_;
    std::uint64_t largest_acked_ = 0;
    unsigned probe_count_ = 0;
    Instant probed_at_;
    std::uint64_t lost_count_ = 0;
    LossMeter losses_;
};

}  // namespace hearsay::gossip
