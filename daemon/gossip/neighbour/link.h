#pragma once

#include <deque>
#include <functional>
#include <memory>

#include "daemon/gossip/neighbour/black_hole_detector.h"
#include "daemon/gossip/neighbour/bundles.h"
#include "daemon/gossip/neighbour/channel.h"
#include "daemon/gossip/neighbour/drain_meter.h"
#include "daemon/gossip/neighbour/extra_queue.h"
#include "daemon/gossip/neighbour/lag_meter.h"
#include "daemon/gossip/neighbour/pacer.h"
#include "daemon/gossip/neighbour/path_size.h"
#include "daemon/gossip/neighbour/send_queue.h"
#include "daemon/gossip/store/chunk_store.h"
#include "daemon/gossip/types/snapshot.h"
#include "wire/path_probe.h"
#include "wire/plaintext.h"

namespace hearsay::gossip {

// How heartbeats tell times.
inline std::uint64_t microseconds(Instant at) {
    return static_cast<std::uint64_t>(
        std::chrono::duration_cast<std::chrono::microseconds>(at.time_since_epoch()).count());
}

// One neighbour: its sessions, what waits to be sent to it, and how alive it is.
//
// Bounds: kChunksQueuedMax names of new chunks, as many of those that the neighbour catches up on,
// kBulkQueuedMax of pieces of large messages (the chunks themselves are in the store), and
// kControlsQueuedMax encoded control frames; what finds no room is left to repair and counted.
// A link with a session but nothing to say costs one heartbeat an interval.
class alignas(64) Link {
public:
    static constexpr std::size_t kChunksQueuedMax = 16'384;
    // A neighbour asks for 512 of one message at a time.
    static constexpr std::size_t kBulkQueuedMax = 4'096;
    static constexpr std::size_t kControlsQueuedMax = 256;
    // On a narrow link a topic's lane takes no batch beyond this wait. In a longer one everything
    // would expire on the way, and nothing become whole.
    static constexpr Duration kLaneTimeMax = std::chrono::seconds(4);
    static constexpr Duration kAskInterval = std::chrono::milliseconds(100);
    // Busy hosts are scheduled some tens of milliseconds late.
    static constexpr Duration kStalledAfterMin = std::chrono::milliseconds(80);
    static constexpr Duration kSlowAfter = std::chrono::seconds(1);
    // Longer, and a host that is slow for good would miss more meanwhile than it can make up.
    static constexpr Duration kCatchUpTimeMax = std::chrono::seconds(5);
    static constexpr Duration kRetireAfter = std::chrono::seconds(5);
    // Two sessions opened towards each other within this time are one meeting.
    static constexpr Duration kMeetingTime = std::chrono::seconds(3);
    // See is_clean(). Heartbeats alone make 120 packets in the longer time.
    static constexpr Duration kCleanAfterOpening = std::chrono::seconds(3);
    static constexpr Duration kCleanAfterLoss = std::chrono::seconds(30);

    Link(Core& core, std::size_t slot, Established established, Instant now);

    const crypto::NodeId& id() const { return id_; }
    std::size_t slot() const { return slot_; }
    LinkMask mask() const { return mask_of(slot_); }
    std::uint64_t peer_epoch() const { return peer_epoch_; }
    // We dialled it for ourselves; the others were accepted and may have to make room.
    bool is_chosen() const { return is_chosen_; }
    // Whether the neighbour's Extra::reads has arrived, with which the comparisons begin.
    bool is_negotiated() const { return extras_read_ != 0; }
    void set_extras_read(std::uint64_t bits);
    bool is_leaf() const { return is_leaf_; }
    void set_leaf(bool is_leaf) { is_leaf_ = is_leaf; }  // for Links
    // Whether publishers slow down for it.
    bool is_waited_for() const { return !is_leaf_ || is_awaited_leaf; }
    std::uint64_t extras_lost() const { return extras_.given_up(); }
    // A piece of a large message came without the one that it leans on. Until the next session the
    // neighbour sends each with all of its path, also what it is asked for in the same datagram.
    // False: it was told kHeardAfter ago, and has no excuse.
    static constexpr Duration kHeardAfter = std::chrono::seconds(1);
    bool ask_whole_paths(Instant now);
    const Endpoint& at() const { return current().facts().at; }
    const Channel& current() const { return *channels_.front(); }
    // The address at which the link has opened. It differs from at() once the link has moved.
    const Endpoint& origin() const { return origin_; }
    // On which packets leave now. That is the former path until a move is confirmed.
    NetworkPath path() const { return preferred().facts().path(); }
    std::uint64_t moves() const { return moves_; }
    // `size`: of the plaintext. The probe is dropped if the outbox is full.
    void send_path_probe(const NetworkPath& path, const wire::PathProbe& probe,
                         std::size_t size = wire::PathProbe::kSize);
    std::optional<std::size_t> size_limit() const { return black_holes_.size_limit(); }
    void check_path(Instant now) { black_holes_.check(now); }

    // Another session with the same neighbour: a rekey, both sides having dialled, or a new
    // address. Precondition: same peer and epoch.
    void add_channel(Established established, Instant now);
    // The neighbour still sends in this session, which is not the current one.
    void follow_neighbour(const Channel& used, Instant now);
    Channel* channel(wire::SessionId our_session);
    std::vector<wire::SessionId> sessions() const;
    // Sessions that end now, oldest last; their unacknowledged chunks are queued again.
    std::vector<wire::SessionId> retire_channels(Instant now);
    bool uses_removed_secret() const {
        return current().facts().uses_removed_secret(core_.network);
    }
    // Rekeying is the initiator's job at 120 s (jittered), the responder's only at 150 s.
    bool wants_rekey(Instant now) const { return rekey_at_ <= now; }
    // No session lives longer than this, whatever became of its rekeying.
    static constexpr Duration kKeyAgeMax = std::chrono::seconds(180);
    bool has_worn_out_keys(Instant now) const { return now - current().opened_at() >= kKeyAgeMax; }
    void postpone_rekey(Instant until) {
        rekey_at_ = until;
        touch();
    }

    // Any packet that opened is a sign of life.
    void note_received(std::size_t bytes, Instant now);
    BundleReceiver& bundles_received() { return bundles_received_; }
    bool is_inbound_lossy() const { return preferred().is_inbound_lossy(); }
    // It has lasted, is wide enough, and loses nothing. Lone messages then go without the copies,
    // acks and announcements that would only speed up a repair (docs/decisions/links.md).
    bool is_clean(Instant now) const;
    void handle_ack(Channel& channel, const wire::Ack& ack, Instant now);
    void handle_window(Channel& channel, ByteView bytes, Instant now) {
        channel.handle_window(bytes, round_trip_, now);
    }
    void handle_heartbeat(const wire::Heartbeat& heartbeat, Now now);
    // The kernel would not send a datagram of that size to it.
    void handle_refused_size(std::size_t size, Instant now);

    void queue_chunk(StoredBatch& batch, std::uint16_t index) { queue_chunks(batch, index, 1); }
    // Precondition: they share a lane, so the first chunk of a large message comes alone.
    void queue_chunks(StoredBatch& batch, std::uint16_t first, std::size_t count);
    // False: the link is too congested to take this batch now, or to deliver it while it lives.
    bool has_time_for(const StoredBatch& batch, Instant now);
    // On a narrow link, where a want often crosses the chunk that it asks for.
    bool has_just_sent(const StoredBatch& batch, std::uint16_t index, Instant now) const;
    // The neighbour says that it holds these.
    void drop_chunks_in(const wire::StreamRanges& held, ChunkStore& store);
    void drop_chunks(ChunkStore& store);
    void drop_messages_if(const std::function<bool(StoredBatch&)>& fits, ChunkStore& store);
    // Small messages of one publisher alone. False: none waited.
    bool drop_chunks_of(const crypto::NodeId& publisher, ChunkStore& store);
    bool queue_control(const wire::Frame& frame);
    // It is sent until it has arrived: see ExtraQueue.
    bool queue_extra(wire::Extra extra, Bytes bytes);
    // Goes with the next ack, which is sent at once if that is urgent; at most wire::kCreditsMax,
    // one for each publisher.
    void tell_credit(const wire::Credit& credit, bool is_urgent, Instant now);
    // The next datagram has a heartbeat that the neighbour answers at once.
    void ask_reply() {
        reply_asked_ = true;
        touch();
    }
    bool is_heartbeat_due(Instant now) const;
    void send_heartbeat_by(Instant at) {
        if (at < next_heartbeat_) touch();
        next_heartbeat_ = std::min(next_heartbeat_, at);
    }
    // What it may have. Heartbeats, acks and extras it gets in any case.
    enum class Service : std::uint8_t {
        all,
        records,  // it was not let into the network
        nothing,  // it was put out
    };
    void set_service(Service service) { service_ = service; }
    Service service() const { return service_; }
    // The last word: everything else that waits is dropped.
    void close_with(const wire::Close& close);
    // Without pieces of large messages and what the neighbour catches up on, which are in nobody's
    // way.
    std::size_t chunks_queued() const { return chunks_.quick_size(false); }
    std::size_t chunks_queued(std::uint8_t flow) const { return chunks_.size_of(flow, false); }
    std::size_t all_chunks_queued() const { return chunks_.size(); }
    bool has_chunks_of(std::uint8_t flow) const {
        return chunks_queued(flow) + chunks_.size_of(flow, true) > 0;
    }
    bool has_extras_under_way() const { return !extras_.is_empty(); }
    std::size_t bulk_queued() const { return chunks_.bulk_size(); }
    std::vector<SendQueue::Backlog> backlogs() const { return chunks_.backlogs(); }
    // All of them but what the neighbour catches up on.
    std::size_t live_chunks_queued() const { return chunks_queued() + chunks_.live_bulk_size(); }
    std::uint64_t bytes_sent() const { return bytes_sent_; }
    const DrainMeter& drain() const { return drain_; }
    // Without what the neighbour catches up on.
    std::span<const LagMeter::Lag> lags() { return lags_.readings(last_received_); }

    // Sends what is due and fits the outbox. True when it was cut short by the outbox's bound.
    bool flush(ChunkStore& store, ChunkEncodings& encodings, Now now);
    void handle_timeout(ChunkStore& store, Now now);
    // Kept until something changes it: asked for after every datagram of any neighbour.
    Instant next_deadline() const;
    Duration silence(Instant now) const { return now - last_received_; }
    // The timing of the configuration has changed.
    void touch() { deadline_.reset(); }
    // Neither handle_timeout() nor flush() has anything to do yet.
    bool is_idle(Instant now) const;
    // It lives, but for kSlowAfter it has acknowledged nothing of what is on its way: it is fed by
    // repair alone until it does.
    bool is_slow() const { return is_slow_; }
    // Its acks are far later than this link's usual ones. It may be dead or paused, which takes a
    // second to find out, and others are not to wait for that.
    bool is_stalled(Instant now) const;
    // For how long packets have been in flight without an ack; zero if none is.
    Duration unacknowledged_for(Instant now) const {
        const LossRecovery& recovery = preferred().recovery();
        return recovery.in_flight() > 0 ? now - recovery.progress_at() : Duration{};
    }
    // The neighbour has just come or come back, and is fetching what it has missed. That makes it
    // slow for a while, and others are not to wait for it either.
    bool is_catching_up(Instant now) const {
        return now - served_since_ < kCatchUpTimeMax && now < catching_up_until_;
    }
    void note_wanted(const StoredBatch& batch, Instant now) {
        if (is_catch_up(batch)) catching_up_until_ = now + kSlowAfter;
    }
    // No heartbeat of the neighbour is overdue.
    bool is_heard(Instant now) const {
        return silence(now) < core_.config.link.probe_after + core_.grace;
    }
    bool is_dead(Instant now) const { return now >= dead_at(); }
    // The far end has proved that it lived: it finished a handshake we answered, or spoke in the
    // session. One that had no room for our link says nothing by its silence.
    bool was_alive() const { return current().is_confirmed() || packets_received_ > 0; }
    // This host itself was late: the neighbour gets the time between probing and death again.
    void forgive(Instant now);

    std::optional<Duration> round_trip() const;
    std::optional<Duration> least_round_trip() const {
        return round_trip_.has_sample() ? std::optional(round_trip_.least()) : std::nullopt;
    }
    // The part of it that packets spend in queues on the way.
    Duration queueing_delay() const { return round_trip_.smoothed() - round_trip_.least(); }
    std::optional<std::int64_t> clock_offset_ms() const { return clock_offset_ms_; }
    // The same, corrected for a step of this host's clock since it was measured. 0: it is unknown.
    std::int64_t clock_offset_ms_at(Now now) const {
        return clock_offset_ms_ ? *clock_offset_ms_ - clock_step_ms(clock_measured_, now) : 0;
    }
    // The clock of the neighbour's heartbeats shows at least this, since the last one took some
    // time to arrive. Empty: none has come yet.
    std::optional<std::uint64_t> least_peer_clock_us(Instant now) const {
        if (!last_heartbeat_) return std::nullopt;
        return last_heartbeat_->sent_us + (microseconds(now) - microseconds(last_heartbeat_at_));
    }
    // By the neighbour's own clock, at its last heartbeat: an epoch is the time of a start.
    bool has_peer_run_for(Duration time) const {
        const auto ms = static_cast<std::uint64_t>(time / std::chrono::milliseconds(1));
        return last_heartbeat_ && last_heartbeat_->wall_ms >= peer_epoch() + ms;
    }
    // Whether the neighbour has said that it holds this version of our presence, or a later one.
    bool knows_our_record(std::uint64_t epoch, std::uint64_t version) const {
        return last_heartbeat_ && last_heartbeat_->known_epoch == epoch &&
               last_heartbeat_->known_version >= version;
    }
    void set_known_record(std::uint64_t epoch, std::uint64_t version);
    LinkSnapshot snapshot(Instant now) const;

    // These and deadline_ are looked at after every datagram of any neighbour: one cache line.
    Instant opened_at;  // the link, not its session
    // How far this neighbour has been told of changed streams; each change is told kTellRounds
    // times, since nobody acknowledges a Have.
    static constexpr std::size_t kTellRounds = 3;
    std::array<std::uint64_t, kTellRounds> told{};
    // The last telling waits until what was sent after the one before it has been echoed: an outage
    // of one way that is too short to kill the link could swallow all of them.
    Instant told_but_last_at{};
    // When the newest of our heartbeats that has arrived there was sent, by its echo.
    Instant echoed_at() const { return echoed_at_; }
    // Until then the neighbour is taken to have a queue for us, as it has said: see Congestion.
    Instant backlog_until{};
    // The neighbour is a leaf that has this host as its first or only hub: see LeafFilters.
    bool is_primary_hub = false;
    bool is_awaited_leaf = false;  // Filter::is_waited_for
    bool is_current = false;       // The neighbour has said that it has caught up: see SyncState.
    // The neighbour has begun to want more then. Older messages are catch-up.
    Instant widened_at{};
    // The neighbour gets messages without this host: see Detours.
    bool has_detour = false;
    bool was_origin_announced = false;  // in the neighbour's presence

private:
    mutable std::optional<Instant> deadline_;  // unset: to be found again

    Instant find_deadline() const;
    Instant dead_at() const { return last_received_ + core_.config.link.dead_after + core_.grace; }
    bool reads(wire::Extra extra) const { return (extras_read_ & wire::bit_of(extra)) != 0; }
    bool is_own(const StoredBatch& batch) const {
        return batch.first_from == 0 && batch.header.publisher == core_.self_id;
    }
    bool is_catch_up(const StoredBatch& batch) const {
        return batch.is_message() && batch.published_at < std::max(served_since_, widened_at);
    }
    ChunkRef queued_ref(const StoredBatch& batch, std::uint16_t index) const;
    template <typename Fits>
    std::size_t drop_chunks_if(ChunkStore& store, const Fits& fits);
    const Channel& preferred() const;
    Channel& preferred() { return const_cast<Channel&>(std::as_const(*this).preferred()); }
    void follow_move(Instant now);
    void requeue_from_old_path(ChunkStore& store);
    void tell_of_path(EventKind kind);
    void handle_fates(const LossRecovery& recovery, Instant now);
    void watch_progress(ChunkStore& store, Instant now);
    bool is_flush_due(Instant now) const;
    bool may_send_chunks(Instant now) const;
    // How many more packets the neighbour's receive buffer takes.
    std::size_t receive_room() const;
    bool has_room_for_extras() const;
    // Before that the neighbour may not have the keys.
    bool may_send_extras() const {
        return !extras_.is_empty() && extras_.may_send(has_room_for_extras()) &&
               preferred().is_confirmed();
    }
    void set_next_heartbeat(Instant now);
    void add_heartbeat(wire::PlaintextWriter& writer, Now now, bool wants_reply);
    void fill_control(wire::PlaintextWriter& writer, Now now);
    void fill_chunks(wire::PlaintextWriter& writer, ChunkStore& store, ChunkEncodings& encodings,
                     Instant now);
    // False when the datagram is full.
    bool fill_from(SendQueue::Lane& lane, wire::PlaintextWriter& writer, ChunkStore& store,
                   ChunkEncodings& encodings, Instant now);
    OutgoingBundle* bundle_for(const SendQueue::Lane& lane, const StoredBatch& batch, Instant now);
    // False when the datagram is full.
    bool fill_bundle(OutgoingBundle& bundle, SendQueue::Lane& lane, StoredBatch& batch,
                     wire::PlaintextWriter& writer);
    void note_written(const StoredBatch& batch, std::size_t bytes);
    void note_sending(const StoredBatch& batch, const ChunkRef& chunk);
    void elicit_ack(wire::PlaintextWriter& writer);
    bool add_hint(wire::PlaintextWriter& writer, std::uint8_t hint) const;
    // False: the ack for this packet is needed soon.
    bool let_ack_wait(wire::PlaintextWriter& writer, Instant now);
    void send_size_probe(Now now);
    void send_black_hole_probes(Now now);
    // Returns the packet's number.
    std::uint64_t send(Channel& channel, ByteView plaintext, bool is_alone = false);
    wire::Heartbeat make_heartbeat(Now now, bool wants_reply);
    void set_rekey(Instant now);

    Core& core_;
    std::size_t slot_;
    crypto::NodeId id_;
    std::uint64_t peer_epoch_;
    bool is_chosen_;
    bool is_leaf_;
    std::vector<std::unique_ptr<Channel>> channels_;  // the one we send in first
    Instant rekey_at_;
    Endpoint origin_;
    NetworkPath measured_path_;  // which the following describe
    RoundTrip round_trip_;
    PathSize path_;
    BlackHoleDetector black_holes_;
    Pacer pacer_;
    DrainMeter drain_;
    LagMeter lags_;
    std::uint64_t moves_ = 0;
    bool has_just_moved_ = false;  // until the next flush

    SendQueue chunks_;
    BundleSender bundles_sent_;
    BundleReceiver bundles_received_;
    std::deque<Bytes> controls_;  // encoded
    ExtraQueue extras_;
    bool wants_ack_ = false;             // extras have left, and nothing since that elicits one
    std::vector<wire::Credit> credits_;  // for the next ack
    Service service_ = Service::all;
    bool is_slow_ = false;
    Instant served_since_;  // older messages are catch-up: the link was not there, or slow
    Instant catching_up_until_{};
    Instant clean_from_;  // by the opening, and by sessions that have ended
    bool reply_due_ = false;
    bool reply_asked_ = false;
    bool has_sent_heartbeat_ = false;
    Instant next_heartbeat_;
    Instant next_asking_;
    Instant last_received_;
    std::optional<wire::Heartbeat> last_heartbeat_;
    Instant last_heartbeat_at_;
    std::optional<std::int64_t> clock_offset_ms_;
    Now clock_measured_;
    std::optional<Duration> echo_time_;
    Instant echoed_at_{};
    Instant reading_since_;           // what is read here: since the newest session, or a change
    bool wants_whole_paths_ = false;  // in this session
    std::uint64_t known_epoch_ = 0;
    std::uint64_t known_version_ = 0;
    std::uint64_t extras_read_ = 0;

    std::uint64_t packets_sent_ = 0;
    std::uint64_t packets_lost_before_ = 0;  // in channels that have been retired
    std::uint64_t packets_received_ = 0;
    std::uint64_t bytes_sent_ = 0;
    std::uint64_t bytes_received_ = 0;
    std::vector<ChunkRef> lost_;     // scratch
    std::vector<ChunkRef> sending_;  // likewise: the chunks of one datagram
    std::size_t sending_bytes_ = 0;  // of its chunks and fragments
    std::size_t sending_own_ = 0;    // of those, what this node has published
    bool is_ending_bundle_ = false;
    bool is_sending_lone_ = false;  // nothing but messages of one chunk
};

}  // namespace hearsay::gossip
