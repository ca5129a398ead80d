#include "daemon/gossip/messages/flood/intake.h"

#include "daemon/gossip/statements/clock.h"
#include "wire/plaintext.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

constexpr double kEquivocationRate = 10;
// What arrives late (or from a publisher whose clock is behind) still gets this long to spread.
constexpr Duration kSpreadTimeMin = 5s;

std::uint64_t saturating_add(std::uint64_t a, std::uint64_t b) {
    return a > UINT64_MAX - b ? UINT64_MAX : a + b;
}

std::uint64_t milliseconds(Duration duration) {
    return static_cast<std::uint64_t>(
        std::chrono::duration_cast<std::chrono::milliseconds>(duration).count());
}

Duration relay_time(wire::Kind kind) {
    return kind == wire::Kind::presence || kind == wire::Kind::leave ? Intake::kRecordRelayTime
                                                                     : Spread::kAccusationRelayTime;
}

}  // namespace

Intake::Intake(Core& core, MessageParts parts, Spread& spread, Deliverer& deliverer)
    : core_(core),
      parts_(parts),
      spread_(spread),
      deliverer_(deliverer),
      dedup_({core.config.limits.dedup_entries}, core.hash_key),
      rates_(core, parts.membership),
      equivocation_bucket_(kEquivocationRate, kEquivocationRate) {}

void Intake::handle_chunk(Link& from, const wire::Chunk& chunk, Now now) {
    if (!chunk.has_header) {
        StoredBatch* batch = parts_.store.find(chunk.uid);
        if (batch != nullptr && chunk.index < batch->chunks.size())
            handle_known_chunks(from, *batch, {&chunk, 1}, now);
        else
            core_.count(dedup_.contains(chunk.uid) ? Counter::duplicates
                                                   : Counter::refused_unknown_batch);
        return;
    }
    if (!proofs_.is_consistent(chunk)) {
        core_.count(Counter::refused_inconsistent);
        return;
    }
    if (check_known(from, chunk, now) == Gate::refused) return;
    if (PendingBatch* pending = pending_.find(chunk.header, chunk.signature)) {
        if (!proofs_.prove(pending->tree, chunk))
            core_.count(Counter::refused_bad_path);
        else if (!pending_.park(*pending, chunk, from.slot()))
            core_.count(Counter::refused_verify_busy);
        return;
    }
    if (!rates_.take(from, chunk.header, now.monotonic)) return;
    start_check(from, chunk, now);
}

// Most bundles continue a batch whose header has been verified, and need only their proof.
void Intake::handle_bundle(Link& from, const wire::Bundle& bundle, Now now) {
    proofs_.begin_bundle(bundle);
    const wire::Chunk& first = bundle.chunks.front();
    StoredBatch* const batch = find_stored(first);
    if (batch != nullptr && (!first.has_header || batch->signature == first.signature))
        handle_known_chunks(from, *batch, bundle.chunks, now);
    else
        for (const wire::Chunk& chunk : bundle.chunks) handle_chunk(from, chunk, now);
    proofs_.end_bundle();
}

void Intake::look_ahead(ByteView plaintext, wire::Codec& codec, wire::FrameArena& arena) {
    proofs_.begin();
    if (plaintext.size() <= wire::kPlaintextSizeDefault) return;  // a chunk or little ones
    wire::PlaintextReader reader(plaintext, codec, arena);
    wire::Frame frame;
    using Step = wire::PlaintextReader::Step;
    for (auto step = reader.next(frame); step != Step::end && step != Step::malformed;
         step = reader.next(frame))
        if (step == Step::frame)
            if (const auto* chunk = std::get_if<wire::Chunk>(&frame); chunk && is_news(*chunk))
                proofs_.add(*chunk);
    proofs_.hash();
}

// Returns the batch that has the chunk's uid, or the message that has its number.
StoredBatch* Intake::find_stored(const wire::Chunk& chunk) const {
    if (!chunk.has_header) return parts_.store.find(chunk.uid);
    const Stream* const stream = wire::is_message(chunk.header.kind)
                                     ? parts_.streams.find(stream_of(chunk.header))
                                     : nullptr;
    if (stream == nullptr) return nullptr;
    const auto stored = stream->slots.find(chunk.header.seq);
    return stored == stream->slots.end() ? nullptr : &parts_.store.at(stored->second);
}

// To guess wrong costs a hash, now or later.
bool Intake::is_news(const wire::Chunk& chunk) const {
    if (const StoredBatch* const batch = find_stored(chunk))
        return chunk.index < batch->chunks.size() && !batch->chunks[chunk.index].is_held;
    if (!chunk.has_header || !wire::is_message(chunk.header.kind)) return false;
    const Stream* const stream = parts_.streams.find(stream_of(chunk.header));
    return stream == nullptr || !stream->settled.is_settled(chunk.header.seq);
}

// ---- before anything is spent: cheap, and without a trace ---------------------------------------

Intake::Gate Intake::check_known(Link& from, const wire::Chunk& chunk, Now now) {
    if (wire::is_record(chunk.header.kind)) return check_record(from, chunk, now.monotonic);
    if (check_lifetime(chunk.header, now.wall) == Gate::refused) return Gate::refused;
    if (!wire::is_message(chunk.header.kind)) return check_right(chunk.header);
    if (check_message(from, chunk, now) == Gate::refused) return Gate::refused;
    if (!parts_.keeping.is_heard(chunk.header.publisher)) return check_right(chunk.header);
    // Its topic is judged once the signature has shown that the number is its own.
    if (parts_.forbidden.first_allowed(stream_of(chunk.header), chunk.header.seq) ==
        chunk.header.seq)
        return Gate::pass;
    core_.count(Counter::duplicates);
    return Gate::refused;
}

Intake::Gate Intake::check_right(const wire::BatchHeader& header) {
    const auto refused = parts_.keeping.refusal(header.publisher, header.topic);
    if (refused) core_.count(*refused);
    return refused ? Gate::refused : Gate::pass;
}

Intake::Gate Intake::check_lifetime(const wire::BatchHeader& header, WallTime now) {
    const std::uint64_t skew = milliseconds(core_.config.flood.clock_skew_max);
    if (header.created_ms > saturating_add(now.ms, skew)) {
        core_.count(Counter::refused_from_future);
        return Gate::refused;
    }
    const std::uint64_t ends = saturating_add(header.created_ms, header.lifetime_ms);
    if (saturating_add(ends, skew) <= now.ms) {
        core_.count(Counter::refused_expired);
        return Gate::refused;
    }
    return Gate::pass;
}

Intake::Gate Intake::check_message(Link& from, const wire::Chunk& chunk, Now now) {
    Stream* stream = parts_.streams.find(stream_of(chunk.header));
    if (stream == nullptr) return Gate::pass;
    const auto stored = stream->slots.find(chunk.header.seq);
    if (stored != stream->slots.end()) {
        StoredBatch& batch = parts_.store.at(stored->second);
        if (batch.signature == chunk.signature) {
            handle_known_chunks(from, batch, {&chunk, 1}, now);
            return Gate::refused;
        }
        // Another batch at a taken seq: checked only to catch a publisher that signs two.
        if (equivocation_bucket_.take(1, now.monotonic)) return Gate::pass;
        core_.count(Counter::refused_verify_busy);
        return Gate::refused;
    }
    if (stream->settled.is_settled(chunk.header.seq)) {
        core_.count(Counter::duplicates);
        return Gate::refused;
    }
    return Gate::pass;
}

// By a clock that is not set yet, every living member has signed in the future. Nobody knows which
// side is right, so a record is current if it is by either.
std::optional<Duration> Intake::age_if_past(const Record& record, const Link* from, Now now) const {
    // See Membership, rule 8.
    const bool is_vouched =
        from != nullptr || parts_.links.find(record.header.publisher) != nullptr;
    const auto age = parts_.membership.age_if_past(record, is_vouched, now);
    if (!age || !is_clock_skewed(core_, parts_.links)) return age;
    return parts_.membership.age_if_past(record, is_vouched,
                                         {now.monotonic, neighbours_time(parts_.links, now.wall)});
}

Intake::Gate Intake::check_record(Link& from, const wire::Chunk& chunk, Instant now) {
    if (parts_.membership.is_ignored(chunk.header, now)) {
        core_.count(Counter::refused_publisher_rate);
        return Gate::refused;
    }
    switch (parts_.membership.standing_of(chunk.header)) {
        case Membership::Standing::news:
            return Gate::pass;
        case Membership::Standing::known: {
            const Record* held = parts_.records.find(chunk.header.publisher);
            StoredBatch* batch = parts_.store.find(held->uid);
            if (batch != nullptr) batch->chunks[0].held_by |= from.mask();
            core_.count(Counter::duplicates);
            return Gate::refused;
        }
        case Membership::Standing::stale:
            core_.count(Counter::refused_stale_record);
            return Gate::refused;
    }
    return Gate::refused;
}

// ---- the signature ------------------------------------------------------------------------------

void Intake::start_check(Link& from, const wire::Chunk& chunk, Now now) {
    auto tree = proofs_.tree_of(chunk);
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
        if (batch != nullptr) return handle_known_chunks(from, *batch, {&chunk, 1}, now);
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

void Intake::handle_verdict(std::uint64_t id, bool is_valid, Now now) {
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

void Intake::forget_check(std::uint64_t id) { pending_.take(id); }

void Intake::accept(PendingBatch& pending, Now now) {
    // Two copies with different, equally valid signatures may have been checked side by side.
    if (dedup_.contains(pending.uid) || parts_.store.find(pending.uid) != nullptr) {
        core_.count(Counter::duplicates);
        return;
    }
    if (wire::is_message(pending.header.kind)) return accept_message(pending, now);
    if (wire::is_known(pending.header.kind)) return accept_record(pending, now);
    // Its publisher may have been put out while the signature was checked.
    if (check_right(pending.header) == Gate::pass && !accept_answer(pending, now))
        accept_later(pending, now);
}

// ---- messages -----------------------------------------------------------------------------------

// When a batch that has just been checked has lived, by our clock.
Instant Intake::end_of(const wire::BatchHeader& header, Now now) {
    const Duration lifetime = std::chrono::milliseconds(header.lifetime_ms);
    const auto left =
        std::chrono::milliseconds(static_cast<std::int64_t>(header.created_ms - now.wall.ms)) +
        lifetime;
    return now.monotonic + std::clamp<Duration>(left, std::min(kSpreadTimeMin, lifetime), lifetime);
}

// Stores its header. Null: it is refused.
StoredBatch* Intake::admit_message(PendingBatch& pending, Stream& stream, Now now) {
    const std::uint64_t seq = pending.header.seq;
    if (stream.slots.contains(seq)) {
        note_equivocation(pending.header.publisher, seq);
        return nullptr;
    }
    if (stream.settled.is_settled(seq)) {
        core_.count(Counter::duplicates);
        return nullptr;
    }
    // The header of a mixed batch names only the first of its topics: see settle().
    const bool is_judged_later = (pending.header.flags & wire::kFlagMixed) != 0 &&
                                 parts_.keeping.is_heard(pending.header.publisher);
    if (!is_judged_later && check_right(pending.header) == Gate::refused) {
        parts_.forbidden.add(stream.key, seq, now.monotonic);
        return nullptr;
    }
    const bool is_whole = pending.chunks.size() == pending.header.chunk_count;
    if (!is_whole && check_room_for_large(pending.header, now.monotonic) == Gate::refused)
        return nullptr;
    parts_.streams.touch(stream, now.monotonic);
    StoredBatch& batch = parts_.store.add(pending.header, pending.uid, pending.signature,
                                          pending.tree.root(), end_of(pending.header, now));
    batch.tree = std::move(pending.tree);
    return &batch;
}

void Intake::accept_routed(PendingBatch& pending, Instant published_at, Now now) {
    if (check_lifetime(pending.header, now.wall) == Gate::refused) return;
    if (StoredBatch* const begun = parts_.store.find(pending.uid)) {
        if (begun->is_whole()) return core_.count(Counter::duplicates);
        // The flood has brought a part of it.
        begun->tree = std::move(pending.tree);
        std::erase_if(pending.chunks,
                      [&](const ParkedChunk& one) { return begun->chunks[one.index].is_held; });
        return store_chunks(*begun, pending, now);
    }
    Stream& stream = parts_.streams.get(stream_of(pending.header), now.monotonic);
    StoredBatch* const batch = admit_message(pending, stream, now);
    if (batch == nullptr) return;
    batch->is_routed = batch->is_age_known = true;
    batch->published_at = published_at;
    batch->is_history = now.monotonic - published_at >= kHistoryAge;
    note_spared(*batch, best_date_of(*batch), now.monotonic);
    note_stored(stream, *batch, now.monotonic);
    store_chunks(*batch, pending, now);
}

// What is old is only announced, as the hosts that wait for it ask soon enough.
void Intake::flood(StoredBatch& batch, Instant now) {
    Stream* const stream = parts_.streams.find(stream_of(batch.header));
    if (stream == nullptr || !stream->settled.is_settled(batch.header.seq) ||
        !std::exchange(batch.is_routed, false))
        return;
    batch.is_history = now - batch.published_at >= 4 * kHistoryAge;
    parts_.streams.note_whole(*stream, batch.header.seq);
    spread_.note_whole(batch, now);
    spread_.relay(batch, 0, batch.chunks.size(), now);
}

void Intake::flood(const StreamKey& key, wire::NumberRange numbers, Instant now) {
    const Stream* const stream = parts_.streams.find(key);
    if (stream == nullptr) return;
    while (const auto absent = stream->whole.first_absent(numbers)) {
        for (auto slot = stream->slots.lower_bound(absent->first);
             slot != stream->slots.end() && slot->first <= absent->last; ++slot)
            flood(parts_.store.at(slot->second), now);
        if (absent->last == numbers.last) return;
        numbers.first = absent->last + 1;
    }
}

void Intake::accept_message(PendingBatch& pending, Now now) {
    Stream& stream = parts_.streams.get(stream_of(pending.header), now.monotonic);
    StoredBatch* const admitted = admit_message(pending, stream, now);
    if (admitted == nullptr) return;
    StoredBatch& batch = *admitted;
    note_age(stream, batch, parts_.links.at(pending.first_slot), now);
    note_stored(stream, batch, now.monotonic);
    batch.first_from = mask_of(pending.first_slot);
    // Nobody needs to tell a publisher what it has said.
    const Link* const home = parts_.links.find(pending.header.publisher);
    if (home != nullptr && home->peer_epoch() == wire::run_of(pending.header.epoch))
        for (StoredChunk& chunk : batch.chunks) chunk.held_by |= home->mask();
    note_arrivals(pending, batch, now.monotonic);
    store_chunks(batch, pending, now);
    if (!batch.is_history)
        parts_.pace.note_heard(pending.header.publisher, pending.header.created_ms,
                               pending.header.body_size, now);
    if (batch.is_large() && !batch.is_whole()) fetch_rest(batch, pending, now.monotonic);
}

// Clocks differ, so a batch's age is measured against that of the last one that came as news,
// before any neighbour had announced its number. What is merely late, as behind a narrow link, is
// no history: it was published while that link was there.
void Intake::note_age(Stream& stream, StoredBatch& batch, const Link* from, Now now) {
    const Progress::Entry* const known = parts_.streams.progress().find(stream.key);
    const auto age_ms = static_cast<std::int64_t>(now.wall.ms - batch.header.created_ms);
    const bool is_news = known == nullptr || batch.header.seq > known->head;
    if (is_news) stream.news_age_ms = age_ms;
    batch.predates_join = !is_news && batch.header.seq <= known->head_at_join && from != nullptr &&
                          now.monotonic - from->opened_at < 2 * kHistoryAge;
    const Duration age = std::chrono::milliseconds(
        std::max<std::int64_t>(age_ms - stream.news_age_ms.value_or(0), 0));
    batch.is_age_known = stream.news_age_ms.has_value();
    batch.published_at = now.monotonic - age;
    batch.is_history =
        age >= kHistoryAge && from != nullptr && batch.published_at < from->opened_at;
    // Of a route only what somebody has asked for is flooded late.
    if (wire::route_of(stream.key.epoch) != 0 && known != nullptr) {
        const Instant by = known->published_by(batch.header.seq).value_or(known->grown_at);
        if (!is_news) note_spared(batch, by, now.monotonic);
    } else if (core_.was_auto_leaf) {
        // A clock may have been corrected since the last news, so the younger of both ages counts.
        const Instant by_date =
            now.monotonic - std::chrono::milliseconds(std::max<std::int64_t>(age_ms, 0));
        batch.spared_at = parts_.streams.progress().spared_at(
            stream.key, batch.header.seq,
            batch.is_age_known ? std::optional(std::max(batch.published_at, by_date))
                               : std::nullopt);
    }
}

// A routed batch's own age lacks the time that it has travelled, and a quicker reply may have dated
// it as older. If the fetch has already passed over the number by that date, a straggler shares the
// fate of those that were never sent. Otherwise a date that no queue explains is taken for that of
// a wrong clock.
Instant Intake::best_date_of(const StoredBatch& batch) const {
    const std::uint64_t seq = batch.header.seq;
    const Progress::Entry* const known = parts_.streams.progress().find(stream_of(batch.header));
    const auto dated = known == nullptr ? std::nullopt : known->published_by(seq);
    if (!dated || *dated >= batch.published_at) return batch.published_at;
    const bool is_passed_over =
        known->accounted.contains(seq) && !known->is_owed(seq) && seq < known->unwanted_from;
    const bool is_plausible = batch.published_at - *dated <= Link::kLaneTimeMax;
    return is_passed_over || is_plausible ? *dated : batch.published_at;
}

// Of a route's batch. Above the start of its stream, no age may keep it from a reader.
void Intake::note_spared(StoredBatch& batch, Instant published_by, Instant now) const {
    if (now - published_by >= kHistoryAge &&
        batch.header.seq <= parts_.streams.progress().route_start(stream_of(batch.header), now))
        batch.spared_at = published_by;
}

void Intake::note_stored(Stream& stream, StoredBatch& batch, Instant now) {
    const wire::BatchHeader& header = batch.header;
    batch.stored_at = now;
    parts_.streams.note_stored(stream, header.seq, batch.slot);
    const Instant created = batch.deadline - std::chrono::milliseconds(header.lifetime_ms);
    parts_.streams.progress().note_verified(stream.key, header.seq, created, now);
}

// Copies that came while the signature was being checked. History comes from whoever was asked,
// which says nothing about the tree.
void Intake::note_arrivals(const PendingBatch& pending, const StoredBatch& batch, Instant now) {
    LinkMask earlier = 0;
    for (const std::size_t slot : pending.arrivals) {
        if (Link* link = parts_.links.at(slot)) {
            if (earlier == 0)
                parts_.backpressure.note_received(*link, pending.header.publisher, now);
            if (!batch.is_history || earlier != 0)
                parts_.tree.note_batch(*link, pending.header, earlier, now);
        }
        earlier |= mask_of(slot);
    }
}

void Intake::store_chunks(StoredBatch& batch, PendingBatch& pending, Now now) {
    for (ParkedChunk& parked : pending.chunks) {
        wire::Chunk chunk;
        chunk.index = parked.index;
        chunk.first_message = parked.first_message;
        chunk.lead = parked.lead;
        batch.hops = hops_after(parked.hops);
        if (batch.is_message() && !batch.is_routed) core_.message_bytes += parked.bytes.size();
        parts_.store.add_chunk(batch, chunk, std::move(parked.bytes));
        batch.chunks[parked.index].held_by |= parked.from;
        spread_.relay(batch, parked.index, 1, now.monotonic);
    }
    if (batch.is_whole()) settle(batch, now);
    make_room(batch);
}

// The chunks are consecutive. Each run of new ones is passed on as a whole.
void Intake::handle_known_chunks(Link& from, StoredBatch& batch,
                                 std::span<const wire::Chunk> chunks, Now now) {
    while (!chunks.empty()) {
        std::size_t count = 0;
        while (count < chunks.size() && add_known_chunk(from, batch, chunks[count], now.monotonic))
            ++count;
        if (count > 0) {
            if (batch.is_message())
                parts_.backpressure.note_received(from, batch.header.publisher, now.monotonic);
            spread_.relay(batch, chunks.front().index, count, now.monotonic);
            if (batch.is_whole()) settle(batch, now);
            make_room(batch);
        }
        chunks = chunks.subspan(std::min(count + 1, chunks.size()));
    }
}

// Returns false if the chunk is a duplicate, or is refused.
bool Intake::add_known_chunk(Link& from, StoredBatch& batch, const wire::Chunk& chunk,
                             Instant now) {
    // A header of its own may have come with it, and it may lie about the number of chunks.
    if (chunk.index >= batch.chunks.size()) {
        core_.count(Counter::refused_inconsistent);
        return false;
    }
    StoredChunk& stored = batch.chunks[chunk.index];
    if (stored.is_held) {
        if (chunk.index == 0 && batch.is_message())
            parts_.tree.note_batch(from, batch.header, stored.held_by, now);
        stored.held_by |= from.mask();
        parts_.fetch.add_source(batch, from, false);
        core_.count(Counter::duplicates);
        // The flood may have to pass through this host.
        if (batch.is_routed) flood(batch, now);
        return false;
    }
    const std::size_t bytes_max = wire::chunk_bytes_max(batch.topic.size(), batch.chunks.size());
    if (chunk.bytes.size() > bytes_max || !proofs_.prove(batch.tree, chunk)) {
        // What its short path leans on was lost or is late.
        if (proofs_.has_short_path(chunk, batch.chunks.size()) && from.ask_whole_paths(now)) {
            core_.count(Counter::pieces_early);
            parts_.fetch.note_useless(batch, chunk.index, from);
        } else {
            core_.count(Counter::refused_bad_path);
        }
        return false;
    }
    parts_.store.add_chunk(batch, chunk);
    stored.held_by |= from.mask();
    if (batch.is_large()) parts_.fetch.note_chunk(batch, chunk.index, from, now);
    if (batch.is_message()) core_.message_bytes += chunk.bytes.size();
    return true;
}

// Only the topics are meant. A malformed body has that of its header.
std::span<const Section> Intake::sections_of(const StoredBatch& batch) {
    if (!batch.is_mixed() || !content_.read(batch, body_))
        content_.sections.assign({{batch.topic}});
    return content_.sections;
}

// A request, a reply or a reminder: nothing that subscribers get.
bool Intake::is_request(const StoredBatch& batch) {
    return batch.header.kind == wire::Kind::letter && content_.read(batch, body_) &&
           content_.letter && content_.letter->kind != Letter::Kind::message;
}

// Precondition: `sections` are those that sections_of() has returned last.
void Intake::note_topics(StoredBatch& batch, std::span<const Section> sections) {
    batch.topics.reserve(sections.size());
    for (const Section& section : sections) {
        const std::size_t bytes =
            sections.size() == 1 ? batch.header.body_size : content_.size_of(section);
        batch.topics.push_back({key_of_topic(section.topic), static_cast<std::uint32_t>(bytes)});
    }
    parts_.store.note_topics(batch);
}

// For neighbours that miss it. Precondition: sections_of() was last called for this batch.
void Intake::note_content(const StoredBatch& batch) {
    Progress& progress = parts_.streams.progress();
    const wire::NumberRange number{batch.header.seq, batch.header.seq};
    StreamTopics* const topics = progress.topics_of(stream_of(batch.header));
    if (is_request(batch))
        progress.note_requests(stream_of(batch.header), number);
    else if (topics != nullptr)
        for (const Section& section : content_.sections) topics->add(section.topic, number);
    if (topics != nullptr) topics->mark_described(number);
}

// Whole: never again, and now to the subscribers. One that is forbidden altogether stays in the
// store unsettled, and is announced to nobody.
void Intake::settle(StoredBatch& batch, Now now) {
    const wire::BatchHeader& header = batch.header;
    if (!wire::is_known(header.kind)) return remember_later(batch, now);
    if (!batch.is_message()) return;
    const std::span<const Section> sections = sections_of(batch);
    const bool is_allowed = parts_.forbidden.judge(batch, sections, now.monotonic);
    if (!is_allowed && (batch.first_from != 0 || header.publisher != core_.self_id)) {
        check_right(header);  // counts it
        return parts_.forbidden.add(stream_of(header), header.seq, now.monotonic);
    }
    note_topics(batch, sections);
    dedup_.insert(batch.uid, batch.deadline, now.monotonic);
    Stream& stream = parts_.streams.get(stream_of(header), now.monotonic);
    parts_.streams.settle(stream, {header.seq, header.seq});
    // A letter that was for others does not become this host's because its tags have changed since.
    const Progress::Entry* const progress = core_.was_auto_leaf && header.kind == wire::Kind::letter
                                                ? parts_.streams.progress().find(stream.key)
                                                : nullptr;
    const bool was_filtered = progress != nullptr && header.seq <= progress->filtered_to &&
                              progress->accounted.contains(header.seq);
    parts_.streams.progress().account(stream.key, {header.seq, header.seq});
    note_content(batch);
    if (!batch.is_routed) {
        parts_.streams.note_whole(stream, header.seq);
        spread_.note_whole(batch, now.monotonic);
    }
    if (was_filtered || !is_allowed) return;
    deliverer_.follow_clock(now);
    deliverer_.deliver(batch, stream, now.monotonic);
}

std::vector<std::pair<StreamKey, MissedBatches>> Intake::judge_again(Now now) {
    std::vector<std::pair<StreamKey, MissedBatches>> lost;
    for (const StreamKey& key : parts_.forbidden.take_affected(now.monotonic)) {
        const Stream* const stream = parts_.streams.find(key);
        if (stream == nullptr) continue;
        MissedBatches missed{key.epoch, {UINT64_MAX, 0}};
        for (const auto& [seq, slot] : stream->slots) {
            StoredBatch& batch = parts_.store.at(slot);
            if (batch.forbidden.empty()) continue;
            if (!stream->settled.is_settled(seq)) {
                settle(batch, now);
            } else if (parts_.forbidden.allows_more(batch, sections_of(batch), now.monotonic) &&
                       !is_request(batch)) {
                missed.within = {std::min(missed.within.first, seq), seq};
                ++missed.batches;
            }
        }
        if (missed.batches > 0) lost.emplace_back(key, missed);
    }
    return lost;
}

bool Intake::is_missing(const StreamKey& key, std::uint64_t seq) const {
    const Stream* stream = parts_.streams.find(key);
    if (stream != nullptr && (stream->settled.is_settled(seq) || stream->whole.contains(seq)))
        return false;
    return !pending_.has(key, seq) && parts_.forbidden.first_allowed(key, seq) == seq;
}

void Intake::note_equivocation(const crypto::NodeId& publisher, std::uint64_t seq) {
    core_.count(Counter::refused_equivocation);
    Event event;
    event.kind = EventKind::equivocation;
    event.member = publisher;
    if (const Member* const known = parts_.membership.find(publisher))
        event.name = known->presence().name;
    event.text = "two batches with number " + std::to_string(seq);
    core_.outbox.tell(std::move(event));
}

// ---- large messages: only the first chunk is flooded, Fetch brings the rest ---------------------

crypto::NodeId Intake::charged_for(const crypto::NodeId& publisher) const {
    return parts_.membership.find(publisher) == nullptr ? crypto::NodeId{} : publisher;
}

// A header may claim 4,096 chunks, each with its place in the store, and none may ever come.
Intake::Gate Intake::check_room_for_large(const wire::BatchHeader& header, Instant now) {
    if (!header.is_large()) return Gate::pass;
    StoredBatch* stalled = nullptr;
    const bool has_room = parts_.fetch.has_room(charged_for(header.publisher), now, stalled);
    if (stalled != nullptr) {
        removed_.clear();
        parts_.store.give_up(*stalled, removed_);
        note_removed(removed_);
    }
    if (has_room) return Gate::pass;
    core_.count(Counter::partial_evicted);
    return Gate::refused;
}

void Intake::fetch_rest(const StoredBatch& batch, const PendingBatch& pending, Instant now) {
    LinkMask sources = mask_of(pending.first_slot);
    for (const std::size_t slot : pending.arrivals) sources |= mask_of(slot);
    parts_.fetch.begin(batch, charged_for(batch.header.publisher), sources, now);
}

// ---- batches without a stream: records, answers, later kinds ------------------------------------

void Intake::accept_record(PendingBatch& pending, Now now) {
    if (parts_.membership.standing_of(pending.header) != Membership::Standing::news) {
        core_.count(Counter::duplicates);
        return;
    }
    const ParkedChunk& chunk = pending.chunks.front();
    const Record record{pending.header, pending.uid, pending.signature, pending.tree.root(),
                        chunk.bytes};
    if (const auto age = age_if_past(record, parts_.links.find(pending.first_link), now)) {
        if (!parts_.membership.accept_past(record, *age, now))
            core_.count(Counter::refused_bad_record);
        return;
    }
    const bool is_superfluous = parts_.membership.is_superfluous(record);
    if (!parts_.membership.accept(record, now, parts_.keeping.is_heard(record.header.publisher))) {
        core_.count(Counter::refused_bad_record);
        return;
    }
    if (record.header.kind == wire::Kind::presence)
        parts_.membership.note_presence(record.header.publisher, hops_after(chunk.hops),
                                        now.monotonic);
    const Instant deadline = now.monotonic + relay_time(record.header.kind);
    dedup_.insert(pending.uid, deadline, now.monotonic);
    if (is_superfluous) {
        core_.count(Counter::duplicates);
        return;
    }
    if (Link* link = parts_.links.find(record.header.publisher);
        link != nullptr && record.header.kind == wire::Kind::presence)
        link->set_known_record(record.epoch(), record.version());
    StoredBatch& batch = parts_.store.add(pending.header, pending.uid, pending.signature,
                                          pending.tree.root(), deadline);
    if (record.header.kind == wire::Kind::suspect) spread_.note_accusation(batch);
    store_chunks(batch, pending, now);
}

// False: to be passed on to everybody.
bool Intake::accept_answer(PendingBatch& pending, Now now) {
    if (pending.header.kind != wire::Kind::answer || pending.header.chunk_count != 1) return false;
    StoredBatch& batch = parts_.store.add(pending.header, pending.uid, pending.signature,
                                          pending.tree.root(), now.monotonic + kAnswerRelayTime);
    batch.tree = std::move(pending.tree);
    ParkedChunk& parked = pending.chunks.front();
    wire::Chunk chunk;
    chunk.index = parked.index;
    batch.hops = hops_after(parked.hops);
    parts_.store.add_chunk(batch, chunk, std::move(parked.bytes));
    batch.chunks[0].held_by |= parked.from;
    make_room(batch);
    remember_later(batch, now);
    if (const auto question = deliverer_.deliver_answer(batch))
        spread_.relay_answer(batch, *question, now.monotonic);
    return true;
}

// Batches of kinds that only later versions know: passed on whole for as long as they live, and
// delivered to nobody.
void Intake::accept_later(PendingBatch& pending, Now now) {
    StoredBatch& batch = parts_.store.add(pending.header, pending.uid, pending.signature,
                                          pending.tree.root(), end_of(pending.header, now));
    batch.tree = std::move(pending.tree);
    store_chunks(batch, pending, now);
}

// No stream says that it is settled: its uid has to, until check_lifetime() refuses every copy.
void Intake::remember_later(const StoredBatch& batch, Now now) {
    const auto left =
        std::chrono::milliseconds(static_cast<std::int64_t>(batch.header.created_ms - now.wall.ms) +
                                  batch.header.lifetime_ms);
    dedup_.insert(batch.uid, now.monotonic + left + core_.config.flood.clock_skew_max,
                  now.monotonic);
}

// ---- what this node says itself -----------------------------------------------------------------

MessageId Intake::publish(const Draft& draft, Now now) {
    const BuiltBatch built = draft.build();
    const ByteView letter = draft.letter;
    wire::BatchHeader header;
    header.publisher = core_.self_id;
    header.kind = letter.empty() ? wire::Kind::message : wire::Kind::letter;
    if (draft.is_mixed()) header.flags = wire::kFlagMixed;
    if (draft.is_wide) header.flags |= wire::kFlagWide;
    if (draft.has_default_lifetime) header.flags |= wire::kFlagDefaultLifetime;
    header.created_ms = draft.created.wall.ms;
    header.lifetime_ms = draft.lifetime_ms;
    header.chunk_count = static_cast<std::uint16_t>(built.chunks.size());
    header.body_size = static_cast<std::uint32_t>(built.body.size());
    header.topic = draft.topic;
    const auto address = letter.empty() ? std::nullopt : decode_letter(letter);
    if (const auto sent_back = address ? send_back(header, built, *address, now) : std::nullopt)
        return *sent_back;
    const bool is_message = !address || address->kind == Letter::Kind::message;
    give_number(header, draft.route, is_message);
    const Instant deadline = draft.created.monotonic + std::chrono::milliseconds(draft.lifetime_ms);
    Stream& stream = parts_.streams.get({header.publisher, header.epoch}, now.monotonic);
    parts_.streams.touch(stream, now.monotonic);
    StoredBatch& batch = sign_and_store(header, built, deadline);
    batch.is_urgent = draft.is_urgent;
    batch.is_routed = draft.route != 0;
    batch.published_at = now.monotonic;
    if (is_message) batch.own_messages = static_cast<std::uint32_t>(draft.tickets.size());
    note_stored(stream, batch, now.monotonic);
    if (!batch.is_routed) core_.message_bytes += header.body_size;
    settle(batch, now);
    spread_.relay(batch, 0, batch.chunks.size(), now.monotonic);
    if (batch.is_large() && !batch.is_routed) parts_.fetch.note_published(batch, now.monotonic);
    make_room(batch);
    core_.count(Counter::messages_published, draft.tickets.size());
    core_.count(Counter::batches_published);
    return MessageId{batch.uid, 0};
}

// Without a number: nobody misses it who is not on its way. A letter about routes has no way back,
// and goes to all neighbours.
std::optional<MessageId> Intake::send_back(wire::BatchHeader header, const BuiltBatch& built,
                                           const Letter& letter, Now now) {
    const bool has_way_back = letter.kind == Letter::Kind::answer && !letter.is_again &&
                              spread_.way_back(letter.question) != nullptr;
    if (built.chunks.size() != 1 || !(has_way_back || letter.is_about_routes()))
        return std::nullopt;
    header.kind = wire::Kind::answer;
    header.epoch = core_.epoch;
    header.seq = ++sent_back_;
    StoredBatch& batch = sign_and_store(header, built, now.monotonic + kAnswerRelayTime);
    remember_later(batch, now);
    spread_.relay_answer(batch, letter.question, now.monotonic);
    core_.count(Counter::batches_published);
    if (has_way_back) core_.count(Counter::messages_published);
    return MessageId{batch.uid, 0};
}

void Intake::publish_record(const Publication& publication, Now now) {
    const BuiltBatch built = build_record(publication.body);
    wire::BatchHeader header;
    header.publisher = core_.self_id;
    header.epoch = publication.epoch;
    header.seq = publication.version;
    header.created_ms = now.wall.ms;
    header.lifetime_ms = publication.lifetime_ms;
    header.kind = publication.kind;
    const config::Flood& flood = core_.config.flood;
    if (publication.kind == wire::Kind::presence)
        header.flags = wire::kPresenceFlagsAlways | (core_.is_leaf() ? wire::kFlagLeaf : 0) |
                       (flood.site_tag.empty() ? 0 : wire::kFlagHasSite);
    if (publication.kind == wire::Kind::leave) header.flags = wire::kLeaveFlagsAlways;
    header.flags |= static_cast<std::uint16_t>(publication.secrets_mark << wire::kSecretsMarkShift);
    if (!publication.is_news) header.flags |= wire::kFlagQuiet;
    header.body_size = static_cast<std::uint32_t>(built.body.size());
    StoredBatch& batch = sign_and_store(header, built, now.monotonic + relay_time(header.kind));
    dedup_.insert(batch.uid, batch.deadline, now.monotonic);
    if (publication.kind == wire::Kind::suspect)
        spread_.note_accusation(batch);
    else
        parts_.records.put({batch.header, batch.uid, batch.signature, batch.tree.root(),
                            publication.body});
    spread_.relay(batch, 0, 1, now.monotonic);
}

// Above whatever was used under our key in this epoch, even by a clone of us.
void Intake::give_number(wire::BatchHeader& header, std::uint64_t route, bool is_read) {
    const bool is_letter = header.kind == wire::Kind::letter;
    header.epoch = core_.epoch | route << wire::kRouteShift | (is_letter ? wire::kLetterEpoch : 0);
    OwnStream& own = own_streams_[header.epoch];
    if (const Stream* const stream = parts_.streams.find(stream_of(header)))
        own.top = std::max({own.top, stream->top, stream->settled.top()});
    header.seq = ++own.top;
    if (!is_read || route != 0) return;
    own.last_read = header.seq;
    const OwnStream& other = own_streams_[header.epoch ^ wire::kLetterEpoch];
    header.flags |= flags_for_following(other.last_read, other.top);
}

StoredBatch& Intake::sign_and_store(const wire::BatchHeader& header, const BuiltBatch& built,
                                    Instant deadline) {
    wire::write_signed_bytes(core_.network.id, header, built.root, signed_bytes_);
    StoredBatch& batch = parts_.store.add(header, crypto::uid_of(signed_bytes_),
                                          core_.signer->sign(signed_bytes_), built.root, deadline);
    batch.tree = built.tree;
    for (std::size_t i = 0; i < built.chunks.size(); ++i) {
        wire::Chunk chunk;
        chunk.index = static_cast<std::uint16_t>(i);
        chunk.first_message = built.chunks[i].first_message;
        chunk.lead = built.chunks[i].lead;
        chunk.bytes = built.bytes(i);
        parts_.store.add_chunk(batch, chunk);
    }
    return batch;
}

// ---- room and time ------------------------------------------------------------------------------

// For what has just been stored.
void Intake::make_room(const StoredBatch& batch) {
    removed_.clear();
    parts_.store.evict(batch, removed_);
    note_removed(removed_);
}

void Intake::note_removed(const std::vector<RemovedBatch>& removed) {
    for (const RemovedBatch& batch : removed) {
        if (!batch.is_expired) core_.count(Counter::store_evicted);
        if (!wire::is_message(batch.kind)) continue;
        const StreamKey key{batch.publisher, batch.epoch};
        parts_.streams.note_removed(key, batch.seq);
        parts_.streams.progress().note_milestone(key, {batch.seq, batch.published_by});
        if (Stream* const stream = batch.is_expired ? nullptr : parts_.streams.find(key))
            stream->evicted_until = std::max(stream->evicted_until, batch.deadline);
        // One that was not whole may come again, though it has expired: a clock that is ahead makes
        // that early.
        if (!batch.was_whole) core_.count(Counter::partial_evicted);
    }
}

// What was delivered before a restart stays unsettled while it is fetched again. When that ends, a
// copy may still be on its way or half here, and must not count as new.
void Intake::settle_unfetched(Instant now) {
    Deliveries& history = deliverer_.history();
    for (const auto& [key, numbers] : history.give_up_expired(now)) {
        Stream& stream = parts_.streams.get(key, now);
        for (const std::uint64_t seq : numbers) {
            parts_.streams.settle(stream, {seq, seq});
            parts_.streams.progress().account(key, {seq, seq});
            const auto begun = stream.slots.find(seq);
            if (begun == stream.slots.end()) continue;
            removed_.clear();
            parts_.store.give_up(parts_.store.at(begun->second), removed_);
            removed_.back().is_expired = true;  // it does not leave for lack of room
            note_removed(removed_);
        }
        history.note_skipped();
    }
}

void Intake::handle_timeout(Instant now) {
    removed_.clear();
    parts_.store.expire(now, removed_);
    note_removed(removed_);
    dedup_.expire(now);
    core_.count(Counter::dedup_evicted, dedup_.evicted_live() - dedup_evicted_);
    dedup_evicted_ = dedup_.evicted_live();
    deliverer_.history().handle_timeout(now);
    settle_unfetched(now);
    parts_.streams.expire(now);
}

std::optional<Instant> Intake::next_deadline() const {
    // What has expired takes room and nothing else: not worth waking up for one by one.
    std::optional<Instant> expiry = parts_.store.next_deadline();
    if (expiry) *expiry += kExpiryPause;
    return earliest(earliest(expiry, dedup_.next_deadline()),
                    earliest(parts_.streams.next_deadline(), deliverer_.history().next_deadline()));
}

void Intake::check_invariants() const {
    dedup_.check_invariants();
    deliverer_.history().check_invariants();
    parts_.store.check_invariants();
    parts_.streams.check_invariants();
    parts_.records.check_invariants();
    parts_.membership.check_invariants();
}

}  // namespace hearsay::gossip
