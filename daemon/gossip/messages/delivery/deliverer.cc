#include "daemon/gossip/messages/delivery/deliverer.h"

#include <algorithm>

#include "base/insist.h"
#include "daemon/gossip/messages/batch/opening.h"
#include "daemon/gossip/messages/batch/portable.h"
#include "daemon/gossip/statements/clock.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

bool is_beyond_words(const Letter* letter) {
    return letter != nullptr && (!letter->more_hosts.empty() || !letter->named.empty());
}

}  // namespace

void Deliverer::deliver(StoredBatch& batch, Stream& stream, Instant now) {
    if (deliveries_.find_again(batch, now)) return;
    // A host of 0.6.0 also signs copies of messages that are delivered in their mixed batch.
    if (batch.is_copy()) return deliveries_.note_skipped();
    if (!content_.read(batch, core_.outbox.lend())) {
        core_.count(Counter::refused_bad_body);
        deliveries_.note_skipped();
        return;
    }
    const std::optional<Letter>& letter = content_.letter;
    if (note_arrival && !batch.is_history && batch.header.publisher != core_.self_id)
        note_arrival(batch.topic, batch.byte_count, now);
    if (letter && !is_for_us(*letter)) return deliveries_.note_skipped();
    Delivery first = delivery_of(batch, content_);
    if (letter) first.letter = &core_.outbox.hold(*letter);
    if (letter && letter->kind == Letter::Kind::question && !judge_question(batch, first, now))
        return deliveries_.note_skipped();
    if (letter && letter->kind == Letter::Kind::reminder && question_gate != nullptr &&
        question_gate->hold_reminder(batch))
        return deliveries_.note_skipped();
    // Intake has checked only the topic in the header.
    const bool has_delivered = put_out_sections(first, batch.is_mixed());
    // Nobody reads later what was asked, or answers it.
    if (!has_delivered || (letter && letter->kind != Letter::Kind::message))
        return deliveries_.note_skipped();
    deliveries_.add(batch, content_, stream, is_displaced(batch, now), now);
}

void Deliverer::deliver_held(const StoredBatch& batch, bool may_repeat, Instant now) {
    INSIST(content_.read(batch, core_.outbox.lend()));  // or it would not have been held
    Delivery first = delivery_of(batch, content_);
    first.letter = &core_.outbox.hold(*content_.letter);
    first.may_repeat = may_repeat;
    if (first.letter->kind == Letter::Kind::question)
        questions_.note({first.publisher, first.epoch}, first.seq, now);
    put_out_sections(first, true);  // rights may have changed meanwhile
}

// Of the batch that was read last. Returns whether any message was delivered.
bool Deliverer::put_out_sections(const Delivery& first, bool checks_rights) {
    bool has_delivered = false;
    const bool is_sealed = first.letter != nullptr && first.letter->is_sealed;
    std::vector<Delivery> sealed;
    for (const Section& section : content_.sections) {
        const auto refused =
            checks_rights ? keeping_.refusal(first.publisher, section.topic) : std::nullopt;
        if (refused) {
            core_.count(*refused);
            continue;
        }
        for_each_message(content_, first, section, [&](const Delivery& one) {
            if (is_sealed) return sealed.push_back(one);
            has_delivered |= put_out(one);
        });
    }
    return sealed.empty() ? has_delivered : put_out_sealed(sealed);
}

// A question that may repeat is refused, so the mark is as narrow as it can be.
bool Deliverer::judge_question(const StoredBatch& batch, Delivery& question, Instant now) {
    const Letter& letter = *question.letter;
    if (letter.resent) {
        const auto copy = direct_.judge(question.publisher, *letter.resent, now);
        question.id.uid = wire::direct_uid(question.publisher, letter.resent->nonce);
        question.may_repeat = copy == DirectLinks::Copy::unknown;
        return copy != DirectLinks::Copy::repeat;
    }
    const StreamKey stream{question.publisher, question.epoch};
    const std::optional<bool> may_repeat = questions_.was_reached_before(stream, question.seq)
                                               ? true
                                               : judge_unrecorded(batch, letter, now);
    if (!may_repeat.has_value()) return false;
    question.may_repeat = *may_repeat;
    questions_.note(stream, question.seq, now);
    return true;
}

// Returns whether it may have run at a time that the record of questions does not cover, as before
// a power cut, or nullopt if it is held until that is known.
std::optional<bool> Deliverer::judge_unrecorded(const StoredBatch& batch, const Letter& letter,
                                                Instant now) {
    const Instant since = questions_.complete_since();
    if (repeats_until_ms_ == 0 || since == Instant::min()) return false;
    const wire::BatchHeader& header = batch.header;
    const bool is_own =
        header.publisher == core_.self_id && wire::run_of(header.epoch) == core_.epoch;
    // An asker that names this run of the host has asked after its start.
    if (is_own || letter.epoch == core_.epoch) return false;

    // Intake accepts no copy of a batch for longer than this.
    const Duration accepted_for =
        std::chrono::milliseconds(header.lifetime_ms) + 2 * core_.config.flood.clock_skew_max;
    // Groups, queues and hearsay's services recognise repeats by themselves, and must not wait.
    if (question_gate == nullptr || now - since > accepted_for ||
        TopicSummary::covers(config::kInternalTopics, batch.topic))
        return may_have_run(batch, letter, now);
    return question_gate->judge(batch, now);
}

// Estimates the same by clocks. The asker's may be wrong either way, so it counts together with
// when the neighbours knew of the question, and how old it was when it came.
bool Deliverer::may_have_run(const StoredBatch& question, const Letter& letter, Instant now) const {
    const Instant since = questions_.complete_since();
    const Duration covered = std::max(questions_restored_at_.value_or(since) - since, Duration{});
    const std::uint64_t created_ms = question.header.created_ms;
    if (created_ms > repeats_until_ms_ - std::min(repeats_until_ms_, whole_ms(covered)))
        return false;
    if (letter.epoch != 0) return letter.epoch != core_.epoch;
    const bool seems_older =
        created_ms + whole_ms(core_.config.flood.clock_skew_max) <= repeats_until_ms_;
    // Neighbours are then still bringing what they have stored.
    if (deliveries_.has_just_restarted(now)) return seems_older || question.predates_join;
    return seems_older && (!question.is_age_known || question.is_history);
}

bool Deliverer::restore_questions(ByteView saved, std::uint64_t last_epoch, Instant start) {
    if (!questions_.restore(saved, last_epoch)) return false;
    questions_restored_at_ = start;
    return true;
}

void Deliverer::deliver_direct(const Delivery& delivery) {
    if (is_for_us(*delivery.letter)) put_out(delivery);
}

std::optional<MessageId> Deliverer::deliver_answer(const StoredBatch& batch) {
    if (!content_.read(batch, core_.outbox.lend()) || !content_.letter) {
        core_.count(Counter::refused_bad_body);
        return std::nullopt;
    }
    if (content_.letter->is_about_routes() && is_for_us(*content_.letter))
        take_route_letter(batch.header.publisher, content_.payloads.front());
    if (content_.letter->asker != core_.self_id) return content_.letter->question;
    Delivery delivery = delivery_of(batch, content_);
    delivery.letter = &core_.outbox.hold(*content_.letter);
    delivery.payload = content_.payloads.front();
    put_out(delivery);
    return std::nullopt;
}

void Deliverer::deliver_kept(Now now) {
    for (const KeptMessage* message : kept_.take_due(now)) {
        if (put_out(delivery_of(*message))) deliveries_.add_kept(*message, now);
    }
}

// False: it is sealed and does not open.
bool Deliverer::put_out(Delivery delivery) {
    if (delivery.letter != nullptr && delivery.letter->is_about_routes()) {
        take_route_letter(delivery.publisher, delivery.payload);
        return true;
    }
    if (delivery.letter != nullptr && delivery.letter->is_sealed)
        return put_out_sealed({&delivery, 1});
    if (delivery.letter != nullptr && is_beyond_words(delivery.letter))
        delivery.letter = &core_.outbox.hold(for_this_host(*delivery.letter));
    core_.outbox.deliver(delivery);
    core_.count(Counter::messages_delivered);
    return true;
}

// Puts out all these messages of one letter, or none.
bool Deliverer::put_out_sealed(std::span<Delivery> messages) {
    Unsealer unsealer;
    if (!unsealer.open(core_.network.id, core_.opener, messages)) {
        core_.count(Counter::refused_sealed, messages.size());
        return false;
    }
    core_.outbox.lend() = std::move(unsealer.text);
    const Letter& letter = core_.outbox.hold(std::move(unsealer.letter));
    for (Delivery& one : messages) {
        one.letter = &letter;
        core_.outbox.deliver(one);
    }
    core_.count(Counter::messages_delivered, messages.size());
    return true;
}

// Programs see only the words, so the tail's hosts join them: this one with its whole key.
Letter Deliverer::for_this_host(Letter letter) const {
    const auto& roles = keeping_.decisions().roles_of(core_.self_id);
    const std::uint64_t self = first_bytes_of(core_.self_id);
    if (std::ranges::binary_search(letter.more_hosts, self) ||
        !is_meant({core_.self_id, membership_.own().says().tags, roles}, letter.to))
        letter.to.push_back(crypto::to_text(core_.self_id));
    for (const std::uint64_t host : letter.more_hosts)
        if (host != self) letter.to.push_back(key_prefix_text(host));
    letter.more_hosts.clear();
    letter.named.clear();
    return letter;
}

// Into replayed_. Rights are those of this moment, as they may have changed since the delivery.
void Deliverer::load(const DeliveryLog::Entry& entry, std::uint32_t from,
                     const ReplayFilter& filter) {
    const auto wants_topic = [&](std::string_view topic) {
        return !filter.wants_topic || filter.wants_topic(topic);
    };
    const auto take = [&](const Delivery& one) {
        if (one.id.index >= from && (!filter.wants_message || filter.wants_message(one)))
            replayed_.push_back(one);
    };
    if (entry.is_kept) {
        const KeptMessage& message = *kept_.find_delivered(entry.uid);
        Delivery kept = delivery_of(message);
        kept.may_repeat |= entry.is_displaced;
        if (wants_topic(kept.topic) && kept_.is_allowed(message)) take(kept);
        return;
    }
    const StoredBatch& batch = *deliveries_.batch_of(entry);
    if (!batch.is_mixed() && !wants_topic(batch.topic)) return;
    if (std::exchange(replayed_uid_, batch.uid) != batch.uid)
        INSIST(replayed_content_.read(batch, replayed_body_));  // or it had not been delivered
    const Delivery first = delivery_of(batch, replayed_content_);
    for (const Section& section : replayed_content_.sections)
        if (section.end > from && wants_topic(section.topic) &&
            !keeping_.refusal(first.publisher, section.topic))
            for_each_message(replayed_content_, first, section, take);
}

// False: it was sealed for an identity that this host no longer has.
bool Deliverer::open_replayed() {
    const Letter* const letter = replayed_.empty() ? nullptr : replayed_.front().letter;
    if (letter != nullptr && letter->is_sealed) {
        if (!replay_unsealer_.open(core_.network.id, core_.opener, replayed_)) {
            core_.count(Counter::refused_sealed, replayed_.size());
            return false;
        }
        for (Delivery& delivery : replayed_) delivery.letter = &replay_unsealer_.letter;
    }
    if (is_beyond_words(letter)) {
        replayed_letter_ = for_this_host(*letter);
        for (Delivery& delivery : replayed_) delivery.letter = &replayed_letter_;
    }
    return true;
}

ReplayStep Deliverer::replay(Cursor& cursor, const ReplayFilter& filter, std::size_t& looks) {
    const auto yields = [&](const DeliveryLog::Entry& entry, const ReplayBatch& batch,
                            std::uint32_t from) {
        replayed_.clear();
        replayed_whole_under_.reset();
        if (!filter.has_finished || !filter.has_finished(batch)) {
            load(entry, from, filter);
            // Reading a mixed batch counts against `looks`, of which one stays for the batch.
            if ((batch.header.flags & wire::kFlagMixed) != 0)
                looks -= std::min(looks - 1, replayed_content_.sections.size());
        }
        if (replayed_.empty() && filter.note_skipped) filter.note_skipped(batch);
        return replayed_.empty() ? nullptr : &replayed_.front();
    };
    ReplayStep step = deliveries_.step(cursor, filter, looks, std::cref(yields));
    if (step.batch && step.may_repeat)
        for (Delivery& delivery : replayed_) delivery.may_repeat = true;
    if (step.place.seq != 0)
        step.place.follows =
            decode_follows(replayed_content_.follows, wire::run_of(replayed_.front().epoch));
    if (step.batch && open_replayed())
        step.messages = replayed_;
    else if (step.batch)
        step.gap = {ReplayGap::dropped, replayed_.size()};
    return step;
}

std::optional<std::span<const Delivery>> Deliverer::replay_batch(const Position& position) {
    const DeliveryLog::Entry* const entry = deliveries_.entry_at(position);
    if (entry == nullptr) return std::nullopt;
    const std::uint64_t decided = keeping_.decisions().digest();
    if (replayed_uid_ == entry->uid && replayed_whole_under_ == decided) return replayed_;
    replayed_.clear();
    replayed_whole_under_.reset();
    load(*entry, 0, {});
    if (!open_replayed()) return std::nullopt;
    if (!entry->is_kept) replayed_whole_under_ = decided;
    return replayed_;
}

std::optional<Bytes> Deliverer::export_batch(const crypto::Uid& uid) const {
    if (const StoredBatch* const batch = store_.find(uid); batch != nullptr && batch->is_whole())
        return to_portable(*batch);
    if (const StoredBatch* const batch = deliveries_.find_retained(uid)) return to_portable(*batch);
    const KeptStatement* const kept = kept_.shelf().find(uid);
    return kept != nullptr && kept->is_message() ? std::optional(to_portable(*kept)) : std::nullopt;
}

std::unique_ptr<const OpenedBatch> Deliverer::open_batch(Bytes bytes,
                                                         const crypto::Verifier* verifier) const {
    auto batch = open_portable(std::move(bytes), core_.network.id, verifier);
    if (batch == nullptr) return nullptr;
    for (Delivery& message : batch->messages)
        message.hops = message.publisher == core_.self_id ? 0 : 1;
    batch->is_readable = (batch->messages.front().letter == nullptr || is_for_us(batch->letter)) &&
                         address_to_self(*batch);
    return batch;
}

bool Deliverer::address_to_self(OpenedBatch& batch) const {
    Letter& letter = batch.letter;
    if (letter.is_sealed) {
        Unsealer unsealer;
        if (!unsealer.open(former_network_of(batch.bytes).value_or(core_.network.id), core_.opener,
                           batch.messages))
            return false;
        batch.text = std::move(unsealer.text);
        letter = std::move(unsealer.letter);
    }
    if (is_beyond_words(&letter)) letter = for_this_host(letter);
    return true;
}

// The batch was for this host when it came, so a later change of its tags or roles does not count.
std::unique_ptr<const OpenedBatch> Deliverer::reopen_batch(const crypto::Uid& uid, Bytes bytes,
                                                           const crypto::Verifier& verifier,
                                                           WallTime now) {
    const KeptStatement* const statement = kept_.shelf().find(uid);
    const KeptMessage* const kept = statement != nullptr ? kept_.find_delivered(uid) : nullptr;
    if (statement != nullptr && statement->is_withdrawal()) return std::make_unique<OpenedBatch>();
    if (kept != nullptr) bytes = to_portable(*statement);
    auto batch =
        open_portable(std::move(bytes), core_.network.id, kept == nullptr ? &verifier : nullptr);
    if (batch == nullptr || !address_to_self(*batch)) return nullptr;
    const Delivery& first = batch->messages.front();
    if (kept == nullptr && !first.has_default_lifetime &&
        first.created.ms + first.lifetime_ms <= now.ms)
        return nullptr;
    std::optional<bool> is_allowed;
    std::erase_if(batch->messages, [&](const Delivery& one) {
        if (kept != nullptr) return !kept_.is_allowed(*kept);
        if (!is_allowed.has_value() || one.changes_topic)
            is_allowed = !keeping_.refusal(one.publisher, one.topic) ||
                         keeping_.allows_former(one.publisher, one.topic, now);
        return !*is_allowed;
    });
    return batch;
}

void Deliverer::follow_clock(Now now) {
    if (!started_after_crash_) return;
    const auto elapsed = (now.monotonic - started_after_crash_->monotonic) / 1ms;
    const std::uint64_t expected =
        started_after_crash_->wall.ms + static_cast<std::uint64_t>(elapsed);
    if (now.wall.ms <= expected) return;
    repeats_until_ms_ += now.wall.ms - expected;
    started_after_crash_ = now;
}

// After a longest lifetime nothing from before the crash can come back.
void Deliverer::note_clock_offset(std::optional<std::int64_t> offset_ms, Now now) {
    const Duration apart = offset_ms ? std::abs(*offset_ms) * 1ms : Duration::max();
    if (apart <= core_.config.flood.clock_skew_max ||
        clock_unchecked_since_ < now.monotonic - wire::kLifetimeMsMax * 1ms) {
        follow_clock(now);
        clock_unchecked_since_.reset();
    }
    restarted_ms_ = restarted_at_ && apart <= kClockErrorMs * 1ms
                        ? now.wall.ms - whole_ms(now.monotonic - *restarted_at_)
                        : UINT64_MAX;
}

bool Deliverer::is_for_us(const Letter& letter) const {
    std::span<const std::string> roles;
    if (!letter.to.empty()) roles = keeping_.decisions().roles_of(core_.self_id);
    return is_for({core_.self_id, membership_.own().says().tags, roles}, letter);
}

// Its first message, without the payload.
Delivery Deliverer::delivery_of(const StoredBatch& batch, const BatchContent& content) const {
    Delivery delivery;
    delivery.id.uid = batch.uid;
    delivery.publisher = batch.header.publisher;
    delivery.epoch = batch.header.epoch;
    delivery.seq = batch.header.seq;
    delivery.topic = content.sections.front().topic;
    delivery.created = {batch.header.created_ms};
    delivery.lifetime_ms = batch.header.lifetime_ms;
    delivery.has_default_lifetime = batch.has_default_lifetime();
    delivery.letter = content.letter ? &*content.letter : nullptr;
    delivery.hops = batch.hops;
    delivery.spared_at = batch.spared_at;
    delivery.may_repeat = batch.header.created_ms <= repeats_until_ms_;
    return delivery;
}

Delivery Deliverer::delivery_of(const KeptMessage& message) const {
    const Shelf::Mark& mark = *kept_.shelf().mark_of(message.uid);
    return {.id = {message.uid, 0},
            .publisher = message.publisher,
            .epoch = message.epoch,
            .seq = message.seq,
            .topic = message.topic,
            .payload = message.payload,
            .created = {message.created_ms},
            .lifetime_ms = message.lifetime_ms,
            .letter = &message.letter,
            .hops = static_cast<std::uint8_t>(message.publisher == core_.self_id ? 0 : 1),
            .may_repeat = message.created_ms < kept_repeats_until_.ms,
            .publisher_name = message.name,
            .kept_epoch = mark.epoch,
            .kept_number = mark.number};
}

// Whether it may have been delivered before a crash: it is older than the start, or comes with what
// the neighbours bring then and its publisher's clock may be ahead.
bool Deliverer::is_displaced(const StoredBatch& batch, Instant now) const {
    const std::uint64_t created = batch.header.created_ms;
    const auto skew = core_.config.flood.clock_skew_max / std::chrono::milliseconds(1);
    const bool is_older =
        created + static_cast<std::uint64_t>(skew) <= repeats_until_ms_ && created <= restarted_ms_;
    return created <= repeats_until_ms_ && (is_older || deliveries_.has_just_restarted(now));
}

}  // namespace hearsay::gossip
