#pragma once

#include <functional>

#include "daemon/gossip/direct/batch_sender.h"
#include "daemon/gossip/direct/uplink.h"
#include "daemon/gossip/neighbour/pacer.h"
#include "daemon/gossip/store/range_set.h"

namespace hearsay::gossip {

// One session with a host that is asked or answered: batches go both ways, reliably and in any
// order, under the congestion control of all links. It has no heartbeats, so it costs nothing while
// it is idle, and it accuses nobody when it breaks.
class DirectLink {
public:
    // Packets are in flight, and nothing has come for so long. Less would mistake a busy host for a
    // broken way, and flood its requests just when it can least afford that.
    static constexpr Duration kBrokenAfter = std::chrono::seconds(1);
    // So much longer if there was congestion within as long: a full queue can drop several probes.
    static constexpr Duration kCongestionPatience = std::chrono::seconds(4);
    // It takes no new letters once the other end has been silent for so long. NATs forget an idle
    // flow after 30 s (nf_conntrack_udp_timeout).
    static constexpr Duration kStaleAfter = std::chrono::seconds(25);
    // Well after that it ends, without a word.
    static constexpr Duration kIdleMax = std::chrono::seconds(40);
    // As of any link, keys are used for 180 s at most. A new link takes over before that.
    static constexpr Duration kRenewAfter = std::chrono::seconds(120);
    static constexpr Duration kRetireAfter = std::chrono::seconds(165);
    static constexpr Duration kAgeMax = std::chrono::seconds(180);
    // Of batches of which only some segments have come. More than a window's worth.
    static constexpr std::size_t kPartialBytesMax = std::size_t{8} << 20;

    // Is given a whole batch. False: not now, and then its last segment is not acknowledged.
    using TakeBatch = std::function<bool(wire::Extra kind, std::uint32_t number, Bytes& batch)>;

    DirectLink(Core& core, Uplink& uplink, Established established, Instant now);

    const Established& facts() const { return channel_.facts(); }
    Duration age(Instant now) const { return now - channel_.opened_at(); }
    bool is_confirmed() const { return channel_.is_confirmed(); }
    bool takes_letters(Instant now) const {
        return is_confirmed() && now - heard_at_ < kStaleAfter && age(now) < kRetireAfter;
    }
    bool is_closed() const { return is_closed_; }
    // When it counts as broken, idle or too old, if nothing happens until then.
    Instant end_at() const;
    BatchSender& sender() { return sender_; }
    const BatchSender& sender() const { return sender_; }
    // So many bytes may be in flight.
    std::size_t window() const { return channel_.recovery().window() * wire::kDatagramSizeDefault; }
    // See Link::is_stalled().
    bool is_stalled(Instant now) const;
    std::size_t partial_bytes() const { return partial_bytes_; }
    // The numbers of the batches that have been taken.
    RangeSet& received() { return received_; }

    // `room`: for so many more bytes of incomplete batches.
    void handle_packet(const wire::Sealed& packet, std::size_t room, const TakeBatch& take,
                       wire::FrameArena& arena, Instant now);
    // The letters that cannot wait to see whether it is broken. It goes on with the others.
    std::vector<DirectLetter> take_urgent(Instant now);
    // Sends what is due and fits the outbox.
    void handle_timeout(Instant now);
    Instant next_deadline() const;
    // This host itself was late, so the silence proves nothing.
    void forgive(Instant now) { forgiven_at_ = now; }
    // Tells the other end once, with the last ack.
    void close(wire::CloseReason reason, Instant now);

private:
    struct Partial {
        Bytes bytes;
        std::vector<bool> has_segment;
        std::size_t missing = 0;
    };

    // False: it is not to be acknowledged.
    bool handle_segment(wire::Extra kind, ByteView frame, std::size_t room, const TakeBatch& take);
    void handle_ack(const wire::Ack& ack, Instant now);
    bool is_congested(Instant at) const {
        return uplink_.congested_at() + kCongestionPatience > at;
    }
    // Other packets of the other end do not count: it may not hear this one.
    Instant progress_at() const {
        return std::max(channel_.recovery().progress_at(), forgiven_at_);
    }
    // When take_urgent() has something to look for, if no ack comes until then.
    std::optional<Instant> urgent_at() const;
    // When segments may leave; nullopt: there are none, or an ack has to come first.
    std::optional<Instant> send_at() const;
    void add_ack(wire::PlaintextWriter& writer, Instant now);
    std::uint64_t send(ByteView plaintext);

    Core& core_;
    Uplink& uplink_;
    Channel channel_;
    RoundTrip round_trip_;
    Pacer pacer_;
    BatchSender sender_;
    std::map<std::uint32_t, Partial> partial_;
    std::size_t partial_bytes_ = 0;
    RangeSet received_;
    Instant heard_at_;
    Instant forgiven_at_{};
    // The numbers and times of packets above the newest that was acknowledged. LossRecovery gives a
    // packet up when it probes, but behind a queue that one is still on its way, and its ack is the
    // only sign of how long the queue is.
    std::deque<std::pair<std::uint64_t, Instant>> on_way_;
    bool may_probe_ = false;  // one packet, whatever the uplink says
    bool is_closed_ = false;
    std::vector<ChunkRef> segments_;  // scratch
    Bytes whole_;                     // scratch, for a batch of one segment
};

}  // namespace hearsay::gossip
