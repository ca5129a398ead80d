#include "daemon/gossip/neighbour/link.h"

#include "base/byte_io.h"
#include "base/insist.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

constexpr Duration kRekeyInitiator = 120s;
constexpr Duration kRekeyResponder = 150s;
constexpr Duration kRekeyJitter = 10s;
// So that each slice of a sample of the drain rate has a bundle: 320 chunks a second, 3 Mbit/s.
constexpr Duration kBundleTimeMax = DrainMeter::kSlice;
// Up to this, both directions are taken to be equally long. The offset's users allow that error.
constexpr Duration kOneWayEvenMax = 250ms;

// Follows which datagrams of a flush the socket passes to the kernel in one buffer: those of equal
// size, and a smaller one at their end (udp(7), UDP_SEGMENT).
class SegmentRun {
public:
    // Returns whether the datagram joins the one before it.
    bool add(std::size_t size) {
        const bool joins = size <= size_;
        size_ = joins && size < size_ ? 0 : size;
        return joins;
    }

private:
    std::size_t size_ = 0;
};

}  // namespace

Link::Link(Core& core, std::size_t slot, Established established, Instant now)
    : opened_at(now),
      core_(core),
      slot_(slot),
      id_(established.peer),
      peer_epoch_(established.peer_epoch),
      is_chosen_(established.is_initiator),
      is_leaf_(established.is_leaf),
      origin_(established.at),
      measured_path_(established.path()),
      path_(established.datagram_size),
      served_since_(now),
      clean_from_(now + kCleanAfterOpening),
      last_received_(now),
      reading_since_(now) {
    // At once, since it is what tells the initiator that its AUTH_I arrived.
    next_heartbeat_ = now;
    next_asking_ = now;
    if (established.round_trip) round_trip_.add_sample(*established.round_trip, Duration::zero());
    channels_.push_back(std::make_unique<Channel>(std::move(established), now));
    set_rekey(now);
}

void Link::set_rekey(Instant now) {
    const Duration jitter = core_.random.between(-kRekeyJitter, kRekeyJitter);
    rekey_at_ =
        now + (current().facts().is_initiator ? kRekeyInitiator : kRekeyResponder) + jitter;
}

// Both sides choose by the same facts, so both end up sending in the same session: of two that
// met, the one whose initiator has the higher key; otherwise the newer.
void Link::add_channel(Established established, Instant now) {
    touch();
    reading_since_ = now;
    wants_whole_paths_ = false;
    bundles_received_.reset();  // the neighbour may count its bundles anew
    const Established& old = current().facts();
    const bool is_same_path = old.path() == established.path();
    const bool met = now - current().opened_at() < kMeetingTime &&
                     old.is_initiator != established.is_initiator && is_same_path;
    const bool new_initiator_is_higher = established.is_initiator == (core_.self_id > id_);
    const bool prefers_new = !met || new_initiator_is_higher;
    if (!is_same_path) last_received_ = now;  // the old path may be dead
    auto channel = std::make_unique<Channel>(std::move(established), now);
    if (prefers_new) {
        for (auto& other : channels_) other->retire(now + kRetireAfter);
        channels_.insert(channels_.begin(), std::move(channel));
        set_rekey(now);
    } else {
        channel->retire(now + kRetireAfter);
        channels_.push_back(std::move(channel));
    }
    follow_move(now);
}

// What was learnt of the old path says nothing of the new one (RFC 9000 section 9.4).
void Link::follow_move(Instant now) {
    const Established& facts = preferred().facts();
    if (facts.path() == measured_path_) return;
    measured_path_ = facts.path();
    ++moves_;
    round_trip_ = {};
    if (facts.round_trip) round_trip_.add_sample(*facts.round_trip, Duration::zero());
    path_ = PathSize(facts.datagram_size);
    black_holes_ = {};
    pacer_ = {};
    drain_ = {};
    if (std::exchange(is_slow_, false)) served_since_ = now;
    has_just_moved_ = true;
    reply_due_ = true;  // the initiator moves when it has heard the new session
    tell_of_path(EventKind::link_moved);
}

// The old path may be dead or slow, so what is in flight there is sent again, ahead of later
// messages. Probe timeouts have shuffled it, so the order of publication is restored.
void Link::requeue_from_old_path(ChunkStore& store) {
    bundles_sent_.abandon_all();  // their first fragments took the old path
    for (auto& channel : channels_) {
        if (channel.get() == &preferred()) continue;
        lost_.clear();
        channel->recovery().take_all(lost_);
        chunks_.put_back(lost_);
    }
    chunks_.sort_by([&](const ChunkRef& ref) {
        using Place = std::tuple<std::uint64_t, std::uint64_t, std::uint16_t>;
        const StoredBatch* const batch = store.find(ref);
        return batch != nullptr ? Place{batch->header.created_ms, batch->header.seq, ref.index}
                                : Place{};
    });
}

void Link::tell_of_path(EventKind kind) {
    Event event;
    event.kind = kind;
    event.member = id_;
    event.at = measured_path_.remote;
    core_.outbox.tell(std::move(event));
}

// Two handshakes that overlap, as over IPv4 and IPv6, can end in a different order on each side.
// Each would then retire the session that the other sends in. The lower key gives way first; the
// higher one does so too, in time, in case the other does not.
void Link::follow_neighbour(const Channel& used, Instant now) {
    const Duration patience = core_.self_id < id_ ? kRetireAfter * 2 / 5 : kRetireAfter * 4 / 5;
    const Channel& own = current();
    if (std::chrono::abs(own.opened_at() - used.opened_at()) >= kMeetingTime ||
        now - std::max(own.opened_at(), used.opened_at()) < patience ||
        now - own.heard_at() < core_.config.link.probe_after)
        return;
    channels_.front()->retire(now + kRetireAfter);
    const auto is_used = [&](const auto& channel) { return channel.get() == &used; };
    std::swap(channels_.front(), *std::ranges::find_if(channels_, is_used));
    channels_.front()->retire(std::nullopt);
    follow_move(now);
}

Channel* Link::channel(wire::SessionId our_session) {
    touch();  // whoever asks is about to use it
    for (auto& channel : channels_)
        if (channel->facts().our_session == our_session) return channel.get();
    return nullptr;
}

std::vector<wire::SessionId> Link::sessions() const {
    std::vector<wire::SessionId> result;
    for (const auto& channel : channels_) result.push_back(channel->facts().our_session);
    return result;
}

std::vector<wire::SessionId> Link::retire_channels(Instant now) {
    std::vector<wire::SessionId> retired;
    for (std::size_t i = channels_.size(); i-- > 1;) {
        Channel& channel = *channels_[i];
        if (!channel.retire_at() || *channel.retire_at() > now) continue;
        retired.push_back(channel.facts().our_session);
        if (const auto gap = channel.gap_at())
            clean_from_ = std::max(clean_from_, *gap + kCleanAfterLoss);
        packets_lost_before_ += channel.recovery().lost_count();
        lost_.clear();
        channel.recovery().take_all(lost_);
        chunks_.put_back(lost_);
        channels_.erase(channels_.begin() + static_cast<std::ptrdiff_t>(i));
        touch();
    }
    return retired;
}

// Until the peer has been heard in a new session it may not have its keys yet.
const Channel& Link::preferred() const {
    for (const auto& channel : channels_)
        if (channel->is_confirmed()) return *channel;
    return *channels_.front();
}

void Link::note_received(std::size_t bytes, Instant now) {
    touch();
    last_received_ = now;
    ++packets_received_;
    bytes_received_ += bytes;
    follow_move(now);
    black_holes_.note_heard(now);
}

bool Link::is_clean(Instant now) const {
    const auto has_lost = [&](const auto& channel) {
        return channel->gap_at() > now - kCleanAfterLoss;
    };
    return core_.config.flood.adaptive && now >= clean_from_ && is_heard(now) && !is_slow_ &&
           !drain_.is_narrow(now) && backlog_until <= now &&
           std::ranges::none_of(channels_, has_lost);
}

void Link::handle_ack(Channel& channel, const wire::Ack& ack, Instant now) {
    if (!channel.has_sent(ack)) return core_.count(Counter::refused_bad_ack);
    touch();
    channel.note_ack(ack, now);
    lost_.clear();
    extras_.handle_ack(channel.facts().our_session, ack, now);
    path_.handle_ack(channel.facts().our_session, ack);
    black_holes_.handle_ack(channel.facts().our_session, ack, now);
    if (black_holes_.take_offload_fault()) tell_of_path(EventKind::offload_failed);
    channel.recovery().keep_queues_short(core_.has_quiet_publishers);
    channel.recovery().set_narrow(drain_.is_narrow(now));
    channel.recovery().handle_ack(ack, round_trip_, now, lost_);
    handle_fates(channel.recovery(), now);
    if (channel.recovery().progress_at() == now)
        drain_.note_progress(chunks_.size(), channel.recovery().in_flight(), now);
    if (is_slow_ && channel.recovery().progress_at() == now) {
        is_slow_ = false;
        served_since_ = now;
    }
    core_.count(Counter::packets_lost, lost_.empty() ? 0 : 1);
    chunks_.put_back(lost_);
}

void Link::handle_fates(const LossRecovery& recovery, Instant now) {
    drain_.note_lost(lost_.size());
    const LossRecovery::Fates& fates = recovery.fates();
    black_holes_.handle_fates(fates);
    if (path_.handle_fates(fates.smallest_lost, fates.largest_acked, now))
        core_.count(Counter::paths_narrowed);
}

void Link::handle_refused_size(std::size_t size, Instant now) {
    touch();
    if (path_.handle_refused(size, now)) core_.count(Counter::paths_narrowed);
}

void Link::handle_heartbeat(const wire::Heartbeat& heartbeat, Now now) {
    touch();
    last_heartbeat_ = heartbeat;
    last_heartbeat_at_ = now.monotonic;
    if (heartbeat.wants_reply) reply_due_ = true;
    Duration one_way{};
    const std::uint64_t now_us = microseconds(now.monotonic);
    if (heartbeat.echo_us != 0 && heartbeat.echo_us <= now_us &&
        now_us - heartbeat.echo_us >= heartbeat.echo_delay_us) {
        echo_time_ = std::chrono::microseconds(now_us - heartbeat.echo_us -
                                               heartbeat.echo_delay_us);
        one_way = *echo_time_ / 2;
        extras_.note_echo(*echo_time_);
        echoed_at_ = std::max(echoed_at_, Instant(std::chrono::microseconds(heartbeat.echo_us)));
        if (!round_trip_.has_sample()) round_trip_.add_sample(*echo_time_, Duration::zero());
    }
    // A clock that cannot be must not overflow what is reckoned with it.
    constexpr std::uint64_t kWallMsMax = std::uint64_t{1} << 62;
    const std::int64_t least_ms =
        static_cast<std::int64_t>(std::min(heartbeat.wall_ms, kWallMsMax)) -
        static_cast<std::int64_t>(now.wall.ms);
    clock_measured_ = now;
    // A long round trip is a queue, which may be all in one direction. It only bounds the offset.
    clock_offset_ms_ = one_way <= kOneWayEvenMax
                           ? least_ms + one_way / 1ms
                           : std::clamp<std::int64_t>(0, least_ms, least_ms + 2 * one_way / 1ms);
}

ChunkRef Link::queued_ref(const StoredBatch& batch, std::uint16_t index) const {
    ChunkRef ref = batch.ref(index);
    ref.is_catch_up = is_catch_up(batch);
    ref.is_own = batch.is_message() && is_own(batch);
    return ref;
}

void Link::queue_chunks(StoredBatch& batch, std::uint16_t first, std::size_t count) {
    if (service_ != Service::all && (batch.is_message() || service_ == Service::nothing)) return;
    ChunkRef ref = queued_ref(batch, first);
    SendQueue::Lane& lane = chunks_.lane_of(ref);
    std::size_t queued = ref.is_bulk ? bulk_queued() : chunks_.quick_size(ref.is_catch_up);
    for (; ref.index < first + count; ++ref.index) {
        StoredChunk& chunk = batch.chunks[ref.index];
        if ((chunk.queued_for & mask()) != 0) continue;
        // Short lanes are few, and the flood that has filled the queue must not shut them out.
        if (ref.is_bulk ? queued >= kBulkQueuedMax
                        : queued >= kChunksQueuedMax && lane.size() >= SendQueue::kShortLane) {
            core_.count(Counter::queue_dropped);
            continue;
        }
        touch();
        chunk.queued_for |= mask();
        lane.push_back(ref);
        ++queued;
    }
}

bool Link::has_time_for(const StoredBatch& batch, Instant now) {
    if (!drain_.is_narrow(now)) return true;
    const std::size_t ahead = chunks_.lane_of(queued_ref(batch, 0)).size();
    if (ahead <= SendQueue::kShortLane) return true;
    const std::size_t own = batch.is_large() ? 1 : batch.chunks.size();
    return drain_.time_for(ahead) < kLaneTimeMax &&
           now + drain_.time_for(ahead + own) < batch.deadline;
}

bool Link::has_just_sent(const StoredBatch& batch, std::uint16_t index, Instant now) const {
    return drain_.is_narrow(now) && preferred().recovery().has_just_sent(queued_ref(batch, index));
}

// Also those whose batch has left the store.
template <typename Fits>
std::size_t Link::drop_chunks_if(ChunkStore& store, const Fits& fits) {
    touch();
    return chunks_.remove_if([&](const ChunkRef& ref) {
        StoredBatch* const batch = store.find(ref);
        if (batch == nullptr) return true;
        if (!fits(*batch, ref)) return false;
        batch->chunks[ref.index].queued_for &= ~mask();
        return true;
    });
}

void Link::drop_chunks(ChunkStore& store) {
    core_.count(Counter::queue_dropped,
                drop_chunks_if(store, [](const StoredBatch&, const ChunkRef&) { return true; }));
}

bool Link::is_stalled(Instant now) const {
    const Duration patience = std::max(kStalledAfterMin, 3 * round_trip_.probe_timeout());
    return is_slow_ || unacknowledged_for(now) >= patience;
}

bool Link::drop_chunks_of(const crypto::NodeId& publisher, ChunkStore& store) {
    const std::uint8_t flow = flow_of(publisher);
    return drop_chunks_if(store, [&](const StoredBatch& batch, const ChunkRef& ref) {
               return !ref.is_bulk && ref.flow == flow && batch.header.publisher == publisher;
           }) > 0;
}

void Link::drop_messages_if(const std::function<bool(StoredBatch&)>& fits, ChunkStore& store) {
    drop_chunks_if(store, [&](StoredBatch& batch, const ChunkRef&) {
        return batch.is_message() && fits(batch);
    });
}

void Link::drop_chunks_in(const wire::StreamRanges& held, ChunkStore& store) {
    drop_chunks_if(store, [&](const StoredBatch& batch, const ChunkRef&) {
        const wire::BatchHeader& header = batch.header;
        return batch.is_message() && header.epoch == held.epoch &&
               header.publisher == held.publisher &&
               std::ranges::any_of(held.ranges, [&](const wire::NumberRange& range) {
                   return range.first <= header.seq && header.seq <= range.last;
               });
    });
}

void Link::watch_progress(ChunkStore& store, Instant now) {
    const LossRecovery& recovery = preferred().recovery();
    if (is_slow_ || recovery.in_flight() == 0 || now - recovery.progress_at() < kSlowAfter) return;
    is_slow_ = true;
    drop_chunks(store);
    Event event;
    event.kind = EventKind::slow_link;
    event.member = id_;
    event.text = "it has acknowledged nothing for a second; it is fed by repair";
    core_.outbox.tell(std::move(event));
}

void Link::tell_credit(const wire::Credit& credit, bool is_urgent, Instant now) {
    const auto same = std::find_if(credits_.begin(), credits_.end(), [&](const auto& waiting) {
        return waiting.publisher == credit.publisher;
    });
    if (same != credits_.end())
        *same = credit;
    else if (credits_.size() < wire::kCreditsMax)
        credits_.push_back(credit);
    if (!is_urgent) return;
    preferred().owe_ack(now);
    touch();
}

bool Link::queue_control(const wire::Frame& frame) {
    if (service_ == Service::nothing) return false;
    if (controls_.size() >= kControlsQueuedMax) return false;
    Bytes encoded(wire::kFrameSizeMax);
    encoded.resize(preferred().facts().codec->encode(frame, encoded));
    if (encoded.empty()) return false;
    controls_.push_back(std::move(encoded));
    touch();
    return true;
}

bool Link::queue_extra(wire::Extra extra, Bytes bytes) {
    touch();
    return extras_.push(extra, std::move(bytes));
}

void Link::close_with(const wire::Close& close) {
    touch();
    chunks_.clear();
    controls_.clear();
    extras_ = {};
    path_ = PathSize(wire::kDatagramSizeDefault);
    black_holes_ = {};
    service_ = Service::all;  // this much everybody is told
    queue_control(close);
}

void Link::set_known_record(std::uint64_t epoch, std::uint64_t version) {
    reply_due_ |= is_leaf_;  // it waits to hear that its tags are known: see LeafFilters
    touch();
    known_epoch_ = epoch;
    known_version_ = version;
}

wire::Heartbeat Link::make_heartbeat(Now now, bool wants_reply) {
    wire::Heartbeat heartbeat;
    heartbeat.sent_us = microseconds(now.monotonic);
    heartbeat.wall_ms = now.wall.ms;
    heartbeat.wants_reply = wants_reply;
    heartbeat.lost = static_cast<std::uint32_t>(preferred().recovery().lost_count());
    heartbeat.known_epoch = known_epoch_;
    heartbeat.known_version = known_version_;
    if (last_heartbeat_) {
        heartbeat.echo_us = last_heartbeat_->sent_us;
        heartbeat.echo_delay_us = static_cast<std::uint32_t>(
            std::min<std::uint64_t>(microseconds(now.monotonic) - microseconds(last_heartbeat_at_),
                                    UINT32_MAX));
    }
    return heartbeat;
}

void Link::handle_timeout(ChunkStore& store, Now now) {
    touch();
    path_.handle_timeout(now.monotonic);
    black_holes_.handle_timeout(now.monotonic);
    extras_.handle_timeout(round_trip_, now.monotonic);
    watch_progress(store, now.monotonic);
    for (auto& channel : channels_) {
        lost_.clear();
        channel->recovery().handle_timeout(round_trip_, now.monotonic, lost_);
        handle_fates(channel->recovery(), now.monotonic);
        if (!lost_.empty()) core_.count(Counter::packets_lost);
        chunks_.put_back(lost_);
        if (const auto auth = channel->auth_deadline(); auth && *auth <= now.monotonic)
            channel->resend_auth(core_.outbox, now.monotonic);
    }
}

Instant Link::next_deadline() const {
    if (!deadline_) deadline_ = find_deadline();
    return *deadline_;
}

bool Link::is_idle(Instant now) const {
    const Duration early = core_.config.link.heartbeat_interval / 10;  // see is_heartbeat_due()
    return next_deadline() > now + early;
}

Instant Link::find_deadline() const {
    const config::Link& timing = core_.config.link;
    Instant next = std::min(next_heartbeat_, rekey_at_);
    next = earliest(next, path_.next_deadline());
    next = earliest(next, black_holes_.next_deadline());
    next = earliest(next, extras_.next_deadline(round_trip_));
    next = earliest(next, current().opened_at() + kKeyAgeMax);
    const Instant probing = std::max(last_received_ + timing.probe_after, next_asking_);
    next = earliest(next, std::min(probing, dead_at()));
    for (const auto& channel : channels_) {
        next = earliest(next, channel->ack_deadline());
        next = earliest(next, channel->auth_deadline());
        next = earliest(next, channel->retire_at());
        next = earliest(next, channel->recovery().next_deadline(round_trip_));
    }
    if (!is_slow_ && preferred().recovery().in_flight() > 0)
        next = earliest(next, preferred().recovery().progress_at() + kSlowAfter);
    // Something to send whatever the time is, or once it is time.
    if (is_flush_due(Instant{})) next = Instant{};
    if (may_send_chunks(pacer_.paused_until()))
        next = earliest(next, pacer_.paused_until());
    return next;
}

void Link::forgive(Instant now) {
    touch();
    last_received_ = std::max(last_received_, now - core_.config.link.probe_after);
}

std::optional<Duration> Link::round_trip() const {
    if (echo_time_) return echo_time_;
    if (round_trip_.has_sample()) return round_trip_.smoothed();
    return std::nullopt;
}

LinkSnapshot Link::snapshot(Instant now) const {
    LinkSnapshot result;
    result.id = id_;
    result.at = at();
    result.is_initiator = current().facts().is_initiator;
    result.codec = current().facts().codec->name();
    result.datagram_size = path_.size();
    result.age = now - opened_at;
    result.idle = now - last_received_;
    result.rtt = round_trip();
    result.rtt_min = least_round_trip();
    result.clock_offset_ms = clock_offset_ms_;
    result.packets_sent = packets_sent_;
    result.packets_received = packets_received_;
    result.bytes_sent = bytes_sent_;
    result.bytes_received = bytes_received_;
    result.packets_lost = packets_lost_before_;
    for (const auto& channel : channels_) {
        result.packets_lost += channel->recovery().lost_count();
        result.packets_in_flight += channel->recovery().in_flight();
    }
    result.chunks_queued = chunks_.size();
    result.is_slow = is_slow_;
    result.local = path().local;
    result.moves = moves_;
    result.size_limit = size_limit();
    return result;
}

// ---- sending ------------------------------------------------------------------------------------
// What leaves on a link, and when.

// A little early when the turn is there anyway: an idle node's cost is its wake-ups, and so the
// heartbeats of several links leave in one.
bool Link::is_heartbeat_due(Instant now) const {
    return next_heartbeat_ <= now + core_.config.link.heartbeat_interval / 10;
}

bool Link::is_flush_due(Instant now) const {
    if (!controls_.empty() || reply_due_ || reply_asked_ || is_heartbeat_due(now)) return true;
    if (now - last_received_ >= core_.config.link.probe_after && next_asking_ <= now) return true;
    for (const auto& channel : channels_)
        if (const auto ack = channel->ack_deadline(); ack && *ack <= now) return true;
    return may_send_extras() || may_send_chunks(now);
}

bool Link::may_send_chunks(Instant now) const {
    return preferred().is_confirmed() && chunks_.may_send(preferred().recovery()) &&
           pacer_.has_room(now) && receive_room() > 0;
}

std::size_t Link::receive_room() const {
    const LossRecovery& recovery = preferred().recovery();
    return recovery.flow_control().room(recovery.weight() + extras_.in_flight());
}

// Extras are written first, so they leave a part of the window to chunks.
bool Link::has_room_for_extras() const {
    return receive_room() > 0 &&
           extras_.in_flight() < preferred().recovery().flow_control().window() * 3 / 4;
}

// The first interval is drawn wide, the later ones narrow: links opened in one moment spread
// their heartbeats over the interval instead of sending them all in one turn.
void Link::set_next_heartbeat(Instant now) {
    const Duration interval = core_.config.link.heartbeat_interval;
    const bool is_first = !has_sent_heartbeat_;
    has_sent_heartbeat_ = true;
    next_heartbeat_ = now + core_.random.between(interval * (is_first ? 1 : 9) / 10,
                                                 interval * (is_first ? 10 : 11) / 10);
}

// Beside each says what else this node reads, until one has been echoed: then that has arrived.
// Anew with each session: the neighbour may have begun it because it had lost the link and all it
// knew.
void Link::add_heartbeat(wire::PlaintextWriter& writer, Now now, bool wants_reply) {
    writer.add(*preferred().facts().codec, make_heartbeat(now, wants_reply));
    if (echoed_at_ >= reading_since_) return;
    const std::uint64_t but = wants_whole_paths_ ? wire::bit_of(wire::Extra::short_paths) : 0;
    Bytes bits;
    ByteWriter(bits).u64(wire::kExtrasRead & ~but);
    writer.add_extra(wire::Extra::reads, bits);
}

// It hears at once what this node reads, not with the next heartbeat: its values wait for that.
void Link::set_extras_read(std::uint64_t bits) {
    touch();
    extras_read_ = bits;
    reply_due_ |= echoed_at_ < reading_since_;
}

bool Link::ask_whole_paths(Instant now) {
    if (std::exchange(wants_whole_paths_, true)) return now - reading_since_ < kHeardAfter;
    touch();
    reading_since_ = now;
    reply_due_ = true;
    return true;
}

void Link::fill_control(wire::PlaintextWriter& writer, Now now) {
    Channel& channel = preferred();
    const bool is_silent = now.monotonic - last_received_ >= core_.config.link.probe_after;
    const bool is_asking_due = is_silent && next_asking_ <= now.monotonic;
    if (channel.follows_probe()) add_hint(writer, wire::kHintFollowsProbe);
    if (channel.has_ack_pending()) {
        channel.write_ack(writer, now.monotonic, credits_);
        credits_.clear();
    }
    if (reply_due_ || reply_asked_ || is_asking_due || is_heartbeat_due(now.monotonic)) {
        add_heartbeat(writer, now, is_silent || reply_asked_);
        reply_due_ = false;
        reply_asked_ = false;
        next_asking_ = now.monotonic + kAskInterval + core_.grace / 4;
        if (is_heartbeat_due(now.monotonic)) set_next_heartbeat(now.monotonic);
    }
    if (may_send_extras())
        wants_ack_ |= extras_.fill(writer, channel.facts().our_session, channel.next_number(),
                                   now.monotonic, has_room_for_extras());
    while (!controls_.empty() && writer.add_encoded(controls_.front())) controls_.pop_front();
}

// A neighbour acknowledges a packet with a chunk or padding, and those before it with it.
void Link::elicit_ack(wire::PlaintextWriter& writer) {
    const bool has_room = writer.size() + wire::kFrameHeaderSize <= wire::kPlaintextSizeDefault;
    if (sending_bytes_ == 0 && has_room) writer.pad(wire::kFrameHeaderSize);
    wants_ack_ = sending_bytes_ == 0 && !has_room;
    reply_due_ |= wants_ack_ && !may_send_extras();  // a packet more, which has room
}

bool Link::add_hint(wire::PlaintextWriter& writer, std::uint8_t hint) const {
    return is_negotiated() && writer.add_extra(wire::Extra::hints, {&hint, 1});
}

// Then it mostly rides on a packet that leaves anyway, and wakes neither host.
bool Link::let_ack_wait(wire::PlaintextWriter& writer, Instant now) {
    return sending_bytes_ > 0 && is_sending_lone_ && chunks_.size() == 0 && extras_.is_empty() &&
           is_clean(now) && add_hint(writer, wire::kHintAckMayWait);
}

void Link::fill_chunks(wire::PlaintextWriter& writer, ChunkStore& store, ChunkEncodings& encodings,
                       Instant now) {
    SendQueue::Lane* lane = &chunks_.next_lane(preferred().recovery());
    while (lane != nullptr && fill_from(*lane, writer, store, encodings, now))
        lane = chunks_.next_filled(preferred().recovery());
}

// No bundle is begun on a lossy link, where each lost datagram would take one with it. Nor on one
// so slow that bundles would blur its rate and queue times, which are measured in chunks.
OutgoingBundle* Link::bundle_for(const SendQueue::Lane& lane, const StoredBatch& batch,
                                 Instant now) {
    if (batch.chunks.size() == 1 || !batch.is_message()) return nullptr;
    if (OutgoingBundle* const begun = bundles_sent_.find(lane)) return begun;
    if (!is_negotiated() || preferred().recovery().is_lossy()) return nullptr;
    if (drain_.is_narrow(now) && drain_.time_for(wire::kBundleChunksMax) > kBundleTimeMax)
        return nullptr;
    return bundles_sent_.open(chunks_, lane, batch, mask(), *preferred().facts().codec);
}

bool Link::fill_from(SendQueue::Lane& lane, wire::PlaintextWriter& writer, ChunkStore& store,
                     ChunkEncodings& encodings, Instant now) {
    wire::Codec& codec = *preferred().facts().codec;
    while (!lane.empty()) {
        const ChunkRef ref = lane.front();
        StoredBatch* batch = store.find(ref);
        if (auto* const bundle = batch == nullptr ? nullptr : bundle_for(lane, *batch, now)) {
            if (!fill_bundle(*bundle, lane, *batch, writer)) break;
            continue;
        }
        if (batch != nullptr && (batch->chunks[ref.index].held_by & mask()) == 0) {
            const bool has_short_path = ref.is_bulk && reads(wire::Extra::short_paths);
            const ByteView encoded = encodings.get(codec, *batch, ref.index, has_short_path);
            if (writer.add_encoded(encoded)) {
                note_written(*batch, encoded.size());
                note_sending(*batch, ref);
            } else if (!writer.is_empty()) {
                break;  // it opens the next datagram
            }
        }
        if (batch != nullptr) batch->chunks[ref.index].queued_for &= ~mask();
        lane.pop_front();
    }
    if (!lane.empty()) path_.want_larger(now);
    return lane.empty();
}

bool Link::fill_bundle(OutgoingBundle& bundle, SendQueue::Lane& lane, StoredBatch& batch,
                       wire::PlaintextWriter& writer) {
    const std::size_t before = writer.size();
    const bool is_sent = bundles_sent_.fill(bundle, writer);
    note_written(batch, writer.size() - before);
    if (!is_sent) return false;
    for (const ChunkRef& ref : bundle.chunks) {
        note_sending(batch, ref);
        batch.chunks[ref.index].queued_for &= ~mask();
        lane.pop_front();
    }
    bundle.chunks.clear();
    is_ending_bundle_ = true;
    return true;
}

void Link::note_written(const StoredBatch& batch, std::size_t bytes) {
    sending_bytes_ += bytes;
    is_sending_lone_ &= batch.is_lone();
    if (batch.is_message() && is_own(batch)) sending_own_ += bytes;
}

void Link::note_sending(const StoredBatch& batch, const ChunkRef& chunk) {
    sending_.push_back(chunk);
    drain_.note_sent(batch.chunks[chunk.index].bytes.size());
    if (batch.is_message() && !chunk.is_catch_up) lags_.note_sent(batch, last_received_);
    core_.count(Counter::chunks_sent);
}

std::uint64_t Link::send(Channel& channel, ByteView plaintext, bool is_alone) {
    std::uint64_t number = 0;
    const std::size_t size = channel.seal(plaintext, core_.outbox.datagram(), number);
    if (is_alone)
        core_.outbox.send_alone(channel.facts().at, channel.facts().local, size);
    else
        core_.outbox.send(channel.facts().at, size, channel.facts().local);
    ++packets_sent_;
    bytes_sent_ += size;
    return number;
}

void Link::send_size_probe(Now now) {
    Channel& channel = preferred();
    alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeMax> plain;
    const std::size_t room = path_.probe_due() - wire::kSealedOverhead;
    wire::PlaintextWriter writer(MutableBytes(plain).first(room));
    add_heartbeat(writer, now, false);
    writer.pad();
    const std::uint64_t number = send(channel, writer.written());
    path_.note_probe(channel.facts().our_session, number, now.monotonic);
    channel.note_probe(number);
    core_.count(Counter::path_probes_sent);
}

void Link::send_black_hole_probes(Now now) {
    Channel& channel = preferred();
    for (const BlackHoleDetector::Probe& probe : black_holes_.begin_round(
             channel.facts().our_session, channel.next_number(), now.monotonic)) {
        if (!core_.outbox.has_room()) return;  // the round times out
        alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeDefault> plain;
        wire::PlaintextWriter writer(plain);
        add_heartbeat(writer, now, false);
        if (black_holes_.is_bisecting()) add_hint(writer, wire::kHintPathTooNarrow);
        const std::size_t size = writer.size() + wire::kSealedOverhead;
        writer.pad(std::max(probe.size, size + wire::kFrameHeaderSize) - size);
        send(channel, writer.written(), probe.is_alone);
        core_.count(Counter::path_probes_sent);
    }
}

void Link::send_path_probe(const NetworkPath& path, const wire::PathProbe& probe,
                           std::size_t size) {
    if (!core_.outbox.has_room()) return;
    const Bytes plaintext = wire::encode_path_probe(probe, size);
    core_.outbox.send_alone(path.remote, path.local,
                            preferred().seal_path_probe(plaintext, core_.outbox.datagram()));
    if (!probe.is_response) core_.count(Counter::path_probes_sent);
}

bool Link::flush(ChunkStore& store, ChunkEncodings& encodings, Now now) {
    touch();
    if (std::exchange(has_just_moved_, false)) requeue_from_old_path(store);
    // Acks owed in an old session leave in that session.
    for (auto& channel : channels_) {
        if (channel.get() == &preferred() || !channel->has_ack_pending()) continue;
        if (*channel->ack_deadline() > now.monotonic || !core_.outbox.has_room()) continue;
        alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeMax> plain;
        wire::PlaintextWriter writer(plain);
        channel->write_ack(writer, now.monotonic);
        std::uint64_t number = 0;
        const std::size_t size = channel->seal(writer.written(), core_.outbox.datagram(), number);
        core_.outbox.send(channel->facts().at, size, channel->facts().local);
    }
    if (preferred().recovery().in_flight() + extras_.in_flight() == 0)
        preferred().recovery().flow_control().note_idle(now.monotonic);
    preferred().recovery().cross_traffic().pause_if_due(now, clock_offset_ms_);
    if (path_.probe_due() > 0 && core_.outbox.has_room()) send_size_probe(now);
    if (black_holes_.is_round_due(now.monotonic)) send_black_hole_probes(now);
    SegmentRun run;
    while (is_flush_due(now.monotonic)) {
        if (!core_.outbox.has_room()) return true;
        Channel& channel = preferred();
        alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeMax> plain;
        wire::PlaintextWriter writer(MutableBytes(plain).first(wire::kPlaintextSizeDefault));
        fill_control(writer, now);
        sending_.clear();
        sending_bytes_ = sending_own_ = 0;
        is_ending_bundle_ = false;
        is_sending_lone_ = true;
        if (may_send_chunks(now.monotonic)) {
            // Only chunks are acknowledged: whatever is larger holds some, or its loss went unseen.
            const std::size_t size_max =
                std::min(path_.size(), receive_room() * wire::kDatagramSizeDefault);
            writer.widen(MutableBytes(plain).first(size_max - wire::kSealedOverhead));
            fill_chunks(writer, store, encodings, now.monotonic);
        }
        if (writer.is_empty()) continue;
        const bool may_wait = let_ack_wait(writer, now.monotonic);
        if (wants_ack_) elicit_ack(writer);
        const std::uint64_t number = send(channel, writer.written());
        const std::size_t size = writer.size() + wire::kSealedOverhead;
        const bool is_segment = run.add(size);
        if (sending_bytes_ == 0) continue;
        core_.own_bytes_sent += (size + kCableOverhead) * sending_own_ / sending_bytes_;
        channel.recovery().note_sent(
            {number, now.monotonic, size, sending_, is_ending_bundle_, may_wait, is_segment});
        pacer_.note_sent(weight_of(size), channel.recovery().window(), round_trip_, now.monotonic);
    }
    return false;
}

}  // namespace hearsay::gossip
