#include "daemon/gossip/messages/flood.h"

#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

constexpr double kEquivocationRate = 10;
// What arrives late (or from a publisher whose clock is behind) still gets this long to spread.
constexpr Duration kSpreadTimeMin = 5s;

}  // namespace

Flood::Flood(Core& core, FloodParts parts)
    : core_(core),
      parts_(parts),
      dedup_({core.config.limits.dedup_entries}, core.hash_key),
      deliveries_(core, parts.store, parts.streams),
      rates_(core, parts.membership),
      equivocation_bucket_(kEquivocationRate, kEquivocationRate) {}

void Flood::handle_chunk(Link& from, const wire::Chunk& chunk, Now now) {
    if (!chunk.has_header) {
        StoredBatch* batch = parts_.store.find(chunk.uid);
        if (batch != nullptr && chunk.index < batch->chunks.size())
            handle_known_chunk(from, *batch, chunk, now);
        else
            core_.count(dedup_.contains(chunk.uid) ? Counter::duplicates
                                                   : Counter::refused_unknown_batch);
        return;
    }
    if (!wire::is_consistent(chunk.header, chunk)) {
        core_.count(Counter::refused_inconsistent);
        return;
    }
    if (check_known(from, chunk, now) == Gate::refused) return;
    if (PendingBatch* pending = pending_.find(chunk.header, chunk.signature)) {
        if (!pending->tree.prove(leaves_.of(chunk), chunk.index, chunk.path))
            core_.count(Counter::refused_bad_path);
        else if (!pending_.park(*pending, chunk, from.slot()))
            core_.count(Counter::refused_verify_busy);
        return;
    }
    if (!rates_.take(from, chunk.header, now.monotonic)) return;
    start_check(from, chunk, now);
}

void Flood::start_check(Link& from, const wire::Chunk& chunk, Now now) {
    auto tree = crypto::PartialTree::from_path(leaves_.of(chunk), chunk.index,
                                               chunk.header.chunk_count, chunk.path);
    if (!tree) {
        core_.count(Counter::refused_inconsistent);
        return;
    }
    wire::write_signed_bytes(core_.network.id, chunk.header, tree->root(), signed_bytes_);
    const crypto::Uid uid = crypto::uid_of(signed_bytes_);
    StoredBatch* const batch = parts_.store.find(uid);
    if (batch != nullptr || dedup_.contains(uid)) {
        // Every neighbour brings each accusation: copies are not charged to its publisher.
        rates_.give_back(chunk.header);
        if (batch != nullptr) return handle_known_chunk(from, *batch, chunk, now);
        core_.count(Counter::duplicates);
        return;
    }
    if (!rates_.take_later(chunk.header, now.monotonic)) return;
    PendingBatch& pending = pending_.add(chunk, uid, std::move(*tree), from.slot(), from.id());
    if (!pending_.park(pending, chunk, from.slot())) {
        core_.count(Counter::refused_verify_busy);
        pending_.take(pending.id);
        return;
    }
    if (!parts_.desk.ask(VerifyDesk::Purpose::batch, pending.id, chunk.header.publisher,
                         signed_bytes_, chunk.signature, now.monotonic))
        pending_.take(pending.id);
}

void Flood::handle_verdict(std::uint64_t id, bool is_valid, Now now) {
    const auto pending = pending_.take(id);
    if (!pending) return;
    if (is_valid) {
        core_.count(Counter::batches_verified);
        accept(*pending, now);
        return;
    }
    core_.count(Counter::refused_bad_signature);
    // Honest relays pass on only what they have verified, so this neighbour made it up.
    Link* link = parts_.links.find(pending->first_link);
    if (link != nullptr)
        parts_.links.close(*link, wire::CloseReason::misbehaved, "it sent a forged batch", now);
}

void Flood::forget_check(std::uint64_t id) { pending_.take(id); }

void Flood::accept(PendingBatch& pending, Now now) {
    // Two copies with different, equally valid signatures may have been checked side by side.
    if (dedup_.contains(pending.uid) || parts_.store.find(pending.uid) != nullptr) {
        core_.count(Counter::duplicates);
        return;
    }
    // Its publisher may have been put out while the signature was checked.
    if (!wire::is_record(pending.header.kind) && check_right(pending.header) == Gate::refused)
        return;
    if (wire::is_message(pending.header.kind))
        accept_message(pending, now);
    else if (wire::is_known(pending.header.kind))
        accept_record(pending, now);
    else if (!accept_answer(pending, now))
        accept_later(pending, now);
}

// When a batch that has just been checked has lived, by our clock.
Instant Flood::end_of(const wire::BatchHeader& header, Now now) {
    const Duration lifetime = std::chrono::milliseconds(header.lifetime_ms);
    const auto left =
        std::chrono::milliseconds(static_cast<std::int64_t>(header.created_ms - now.wall.ms)) +
        lifetime;
    return now.monotonic + std::clamp<Duration>(left, std::min(kSpreadTimeMin, lifetime), lifetime);
}

void Flood::accept_message(PendingBatch& pending, Now now) {
    Stream& stream = parts_.streams.get(stream_of(pending.header), now.monotonic);
    const std::uint64_t seq = pending.header.seq;
    if (stream.slots.contains(seq)) {
        note_equivocation(pending.header.publisher, seq);
        return;
    }
    if (stream.settled.is_settled(seq)) {
        core_.count(Counter::duplicates);
        return;
    }
    if (check_room_for_large(pending.header, now.monotonic) == Gate::refused) return;
    parts_.streams.touch(stream, now.monotonic);
    StoredBatch& batch = parts_.store.add(pending.header, pending.uid, pending.signature,
                                          pending.tree.root(), end_of(pending.header, now));
    batch.tree = std::move(pending.tree);
    parts_.streams.note_stored(stream, seq, batch.slot);
    batch.first_from = mask_of(pending.first_slot);
    // Nobody needs to tell a publisher what it has said.
    const Link* const home = parts_.links.find(pending.header.publisher);
    if (home != nullptr && home->peer_epoch() == wire::run_of(pending.header.epoch))
        for (StoredChunk& chunk : batch.chunks) chunk.held_by |= home->mask();
    note_arrivals(pending, now.monotonic);
    store_chunks(batch, pending, now);
    parts_.pace.note_heard(pending.header.publisher, pending.header.created_ms,
                           pending.header.body_size, now);
    if (batch.is_large() && !batch.is_whole()) fetch_rest(batch, pending, now.monotonic);
}

// Copies that came while the signature was being checked.
void Flood::note_arrivals(const PendingBatch& pending, Instant now) {
    LinkMask earlier = 0;
    for (const std::size_t slot : pending.arrivals) {
        if (Link* link = parts_.links.at(slot)) {
            if (earlier == 0)
                parts_.backpressure.note_received(*link, pending.header.publisher, now);
            parts_.tree.note_batch(*link, pending.header, earlier, now);
        }
        earlier |= mask_of(slot);
    }
}

void Flood::store_chunks(StoredBatch& batch, PendingBatch& pending, Now now) {
    for (ParkedChunk& parked : pending.chunks) {
        wire::Chunk chunk;
        chunk.index = parked.index;
        chunk.first_message = parked.first_message;
        chunk.lead = parked.lead;
        batch.hops = hops_after(parked.hops);
        parts_.store.add_chunk(batch, chunk, std::move(parked.bytes));
        batch.chunks[parked.index].held_by |= parked.from;
        relay(batch, parked.index, now.monotonic);
    }
    if (batch.is_whole()) settle(batch, now);
    make_room(batch);
}

void Flood::handle_known_chunk(Link& from, StoredBatch& batch, const wire::Chunk& chunk, Now now) {
    // A header of its own may have come with it, and it may lie about the number of chunks.
    if (chunk.index >= batch.chunks.size()) {
        core_.count(Counter::refused_inconsistent);
        return;
    }
    StoredChunk& stored = batch.chunks[chunk.index];
    if (stored.is_held) {
        if (chunk.index == 0 && batch.is_message())
            parts_.tree.note_batch(from, batch.header, stored.held_by, now.monotonic);
        stored.held_by |= from.mask();
        parts_.fetch.add_source(batch, from, false);
        core_.count(Counter::duplicates);
        return;
    }
    const std::size_t bytes_max = wire::chunk_bytes_max(batch.topic.size(), batch.chunks.size());
    if (chunk.bytes.size() > bytes_max ||
        !batch.tree.prove(leaves_.of(chunk), chunk.index, chunk.path)) {
        // What its short path leans on was lost or is late.
        if (!chunk.has_header &&
            chunk.path.size() < crypto::merkle_path_size(chunk.index, batch.chunks.size()) &&
            from.ask_whole_paths(now.monotonic)) {
            core_.count(Counter::pieces_early);
            return parts_.fetch.note_useless(batch, chunk.index, from);
        }
        core_.count(Counter::refused_bad_path);
        return;
    }
    parts_.store.add_chunk(batch, chunk);
    stored.held_by |= from.mask();
    if (batch.is_large())
        parts_.fetch.note_chunk(batch, chunk.index, from, now.monotonic);
    else if (batch.is_message())
        parts_.backpressure.note_received(from, batch.header.publisher, now.monotonic);
    relay(batch, chunk.index, now.monotonic);
    if (batch.is_whole()) settle(batch, now);
    make_room(batch);
}

void Flood::relay(StoredBatch& batch, std::uint16_t index, Instant now) {
    if (batch.is_large() && index > 0) return parts_.fetch.pass_on(batch, index);
    const bool is_quiet = !batch.is_message() && (batch.header.flags & wire::kFlagQuiet) != 0;
    if (is_quiet || deliveries_.is_awaited(batch.uid)) return;  // the others have it
    // Records are rare and urgent: everybody sends them to everybody.
    const LinkMask lazy =
        batch.is_message() ? parts_.tree.lazy(batch.header.publisher, now) : LinkMask{0};
    const LinkMask held_by = batch.chunks[index].held_by;
    parts_.links.for_each([&](Link& link) {
        if ((held_by & link.mask()) != 0 || !can_take(link, batch)) return;
        if ((lazy & link.mask()) != 0 || (batch.is_message() && link.is_slow()))
            untold_ |= link.mask();
        else
            link.queue_chunk(batch, index);
    });
}

// What already waits for it would come late as well, and is dropped. A publisher that begins takes
// every link, so that is most of what it costs then.
void Flood::handle_prune(Link& from, const crypto::NodeId& publisher, Instant now) {
    parts_.tree.handle_prune(from, publisher, now);
    if (from.drop_chunks_of(publisher, parts_.store)) untold_ |= from.mask();
}

// Whole: never again, and now to the subscribers.
void Flood::settle(StoredBatch& batch, Now now) {
    const wire::BatchHeader& header = batch.header;
    if (!wire::is_known(header.kind)) return remember_later(batch, now);
    if (!batch.is_message()) return;
    dedup_.insert(batch.uid, batch.deadline, now.monotonic);
    Stream& stream = parts_.streams.get(stream_of(header), now.monotonic);
    const std::uint64_t given_up = stream.settled.given_up();
    stream.settled.settle(header.seq);
    core_.count(Counter::streams_given_up, stream.settled.given_up() - given_up);
    parts_.streams.note_whole(stream, header.seq);
    if (batch.is_large()) tell_of_large(batch, now.monotonic);
    follow_clock(now);
    // It may have been banned while its message was arriving in pieces.
    if (batch.chunks.size() > 1 && check_right(header) == Gate::refused) return;
    deliver(batch, stream, now.monotonic);
}

void Flood::follow_clock(Now now) {
    if (!started_after_crash_) return;
    const auto elapsed = (now.monotonic - started_after_crash_->monotonic) / 1ms;
    const std::uint64_t expected =
        started_after_crash_->wall.ms + static_cast<std::uint64_t>(elapsed);
    if (now.wall.ms <= expected) return;
    repeats_until_ms_ += now.wall.ms - expected;
    started_after_crash_ = now;
}

bool Flood::is_missing(const StreamKey& key, std::uint64_t seq) const {
    const Stream* stream = parts_.streams.find(key);
    if (stream != nullptr && (stream->settled.is_settled(seq) || stream->whole.contains(seq)))
        return false;
    return !pending_.has(key, seq);
}

void Flood::note_equivocation(const crypto::NodeId& publisher, std::uint64_t seq) {
    core_.count(Counter::refused_equivocation);
    Event event;
    event.kind = EventKind::equivocation;
    event.member = publisher;
    if (const Member* const known = parts_.membership.find(publisher))
        event.name = known->presence().name;
    event.text = "two batches with number " + std::to_string(seq);
    core_.outbox.tell(std::move(event));
}

// For what has just been stored.
void Flood::make_room(const StoredBatch& batch) {
    removed_.clear();
    parts_.store.evict(batch, removed_);
    note_removed(removed_);
}

void Flood::note_removed(const std::vector<RemovedBatch>& removed) {
    for (const RemovedBatch& batch : removed) {
        if (!batch.is_expired) core_.count(Counter::store_evicted);
        if (!wire::is_message(batch.kind)) continue;
        parts_.streams.note_removed({batch.publisher, batch.epoch}, batch.seq);
        // One that was not whole may come again, though it has expired: a clock that is ahead makes
        // that early.
        if (!batch.was_whole) core_.count(Counter::partial_evicted);
    }
}

void Flood::handle_timeout(Instant now) {
    removed_.clear();
    parts_.store.expire(now, removed_);
    note_removed(removed_);
    dedup_.expire(now);
    core_.count(Counter::dedup_evicted, dedup_.evicted_live() - dedup_evicted_);
    dedup_evicted_ = dedup_.evicted_live();
    deliveries_.handle_timeout(now);
    parts_.streams.expire(now);
}

std::optional<Instant> Flood::next_deadline() const {
    // What has expired takes room and nothing else: not worth waking up for one by one.
    std::optional<Instant> expiry = parts_.store.next_deadline();
    if (expiry) *expiry += kExpiryPause;
    return earliest(earliest(expiry, dedup_.next_deadline()),
                    earliest(parts_.streams.next_deadline(), deliveries_.next_deadline()));
}

void Flood::check_invariants() const {
    dedup_.check_invariants();
    deliveries_.check_invariants();
    parts_.store.check_invariants();
    parts_.streams.check_invariants();
    parts_.records.check_invariants();
    parts_.membership.check_invariants();
}

}  // namespace hearsay::gossip
