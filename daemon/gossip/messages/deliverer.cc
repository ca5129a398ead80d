#include "daemon/gossip/messages/deliverer.h"

#include <algorithm>

#include "base/insist.h"
#include "daemon/gossip/told/sealed.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

bool is_beyond_words(const Letter* letter) {
    return letter != nullptr && (!letter->more_hosts.empty() || !letter->named.empty());
}

}  // namespace

template <typename Visit>
void Deliverer::for_each_message(Delivery delivery, const Section& section,
                                 const Visit& visit) const {
    delivery.topic = section.topic;
    for (std::size_t i = section.begin; i < section.end; ++i) {
        delivery.id.index = static_cast<std::uint32_t>(i);
        delivery.payload = content_.payloads[i];
        delivery.changes_topic = i > 0 && i == section.begin;
        visit(delivery);
    }
}

void Deliverer::deliver(StoredBatch& batch, Stream& stream, Instant now) {
    if (deliveries_.find_again(batch, now)) {
        batch.has_refused_topics = batch.is_mixed();  // it is not known any more
        return;
    }
    if (batch.is_copy()) return deliveries_.note_skipped();
    if (!content_.read(batch, core_.outbox.lend())) {
        core_.count(Counter::refused_bad_body);
        deliveries_.note_skipped();
        return;
    }
    const std::optional<Letter>& letter = content_.letter;
    if (letter && !is_for_us()) return deliveries_.note_skipped();
    Delivery first = delivery_of(batch);
    if (letter) first.letter = &core_.outbox.hold(*letter);
    bool has_delivered = false;
    for (const Section& section : content_.sections) {
        // Intake has checked only the topic in the header.
        const auto refused =
            batch.is_mixed() ? keeping_.refusal(first.publisher, section.topic) : std::nullopt;
        if (refused) {
            core_.count(*refused);
            batch.has_refused_topics = true;
            continue;
        }
        for_each_message(first, section,
                         [&](const Delivery& one) { has_delivered |= put_out(one); });
    }
    // Nobody reads later what was asked, or answers it.
    if (!has_delivered || (letter && letter->kind != Letter::Kind::message))
        return deliveries_.note_skipped();
    deliveries_.add(batch, content_.payloads.size(), stream, is_displaced(batch, now), now);
}

std::optional<MessageId> Deliverer::deliver_answer(const StoredBatch& batch) {
    if (!content_.read(batch, core_.outbox.lend()) || !content_.letter) {
        core_.count(Counter::refused_bad_body);
        return std::nullopt;
    }
    if (content_.letter->asker != core_.self_id) return content_.letter->question;
    Delivery delivery = delivery_of(batch);
    delivery.letter = &core_.outbox.hold(*content_.letter);
    delivery.payload = content_.payloads.front();
    put_out(delivery);
    return std::nullopt;
}

void Deliverer::deliver_kept(Now now) {
    for (const KeptMessage* message : kept_.take_due(now)) {
        if (put_out(delivery_of(*message))) deliveries_.add_kept(message->uid, now.monotonic);
    }
}

// False: it is sealed and does not open.
bool Deliverer::put_out(Delivery delivery) {
    if (delivery.letter != nullptr && delivery.letter->is_sealed) {
        Letter opened;
        if (!unseal(delivery, core_.outbox.lend(), opened)) {
            core_.count(Counter::refused_sealed);
            return false;
        }
        delivery.letter = &core_.outbox.hold(std::move(opened));
    }
    if (is_beyond_words(delivery.letter))
        delivery.letter = &core_.outbox.hold(for_this_host(*delivery.letter));
    core_.outbox.deliver(delivery);
    core_.count(Counter::messages_delivered);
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

// Makes `delivery` view `text` and `letter`, which is then addressed to this host alone.
bool Deliverer::unseal(Delivery& delivery, Bytes& text, Letter& letter) const {
    auto opened =
        open_sealed({core_.network.id, delivery.publisher, delivery.topic, *delivery.letter},
                    delivery.payload, *core_.signer);
    if (!opened) return false;
    text = std::move(*opened);
    letter = *delivery.letter;
    letter.recipients = {first_bytes_of(core_.self_id)};
    if (letter.kind != Letter::Kind::answer) letter.to = {crypto::to_text(core_.self_id)};
    delivery.payload = text;
    delivery.letter = &letter;
    return true;
}

// Reading the batch counts against `looks`, of which one stays for the caller to count.
bool Deliverer::is_mixed_wanted(const ReplayBatch& asked, const ReplayFilter& wants,
                                std::size_t& looks) {
    INSIST(content_.read(*store_.find(asked.uid), replayed_body_));  // it has been delivered
    topics_.clear();
    for (const Section& section : content_.sections) topics_.push_back(section.topic);
    looks -= std::min(looks - 1, topics_.size());
    return wants({asked.header, asked.uid, topics_});
}

void Deliverer::replay_batch(const StoredBatch& batch, ReplayPlace& place) {
    INSIST(content_.read(batch, replayed_body_));  // or it would not have been delivered
    const Delivery first = delivery_of(batch);
    for (const Section& section : content_.sections) {
        if (section.end <= place.index ||
            (batch.has_refused_topics && keeping_.refusal(first.publisher, section.topic)))
            continue;
        for_each_message(first, section, [&](const Delivery& delivery) {
            if (delivery.id.index >= place.index) replayed_.push_back(delivery);
        });
    }
    if (replayed_.empty()) place.index = static_cast<std::uint32_t>(content_.payloads.size());
}

ReplayStep Deliverer::replay(ReplayPlace& place, const ReplayFilter& wants, std::size_t& looks) {
    ReplayStep step;
    replayed_.clear();
    const auto wants_any = [&](const ReplayBatch& asked) {
        const bool is_mixed = (asked.header.flags & wire::kFlagMixed) != 0;
        return is_mixed ? is_mixed_wanted(asked, wants, looks) : wants(asked);
    };
    const DeliveryLog::Entry* const entry = deliveries_.next(place, wants_any, looks, step);
    if (entry == nullptr) return step;
    if (entry->is_kept) {
        replayed_.push_back(delivery_of(*kept_.find_delivered(entry->uid)));
        replayed_.back().may_repeat |= entry->is_displaced;
    } else {
        replay_batch(*deliveries_.batch_of(*entry), place);
    }
    const Letter* const letter = replayed_.empty() ? nullptr : replayed_.front().letter;
    if (letter != nullptr && letter->is_sealed &&
        !unseal(replayed_.front(), replayed_text_, replayed_letter_)) {
        // It was delivered under an identity that this host no longer has.
        core_.count(Counter::refused_sealed);
        replayed_.clear();
        ++place.index;
        step.gap = ReplayGap::dropped;
        ++step.missed;
    }
    if (!replayed_.empty() && is_beyond_words(letter)) {
        replayed_letter_ = for_this_host(*letter);
        for (Delivery& delivery : replayed_) delivery.letter = &replayed_letter_;
    }
    step.messages = replayed_;
    return step;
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

// Precondition: a letter is open.
bool Deliverer::is_for_us() const {
    const auto& roles = keeping_.decisions().roles_of(core_.self_id);
    return is_for({core_.self_id, membership_.own().says().tags, roles}, *content_.letter);
}

// Its first message, without the payload.
Delivery Deliverer::delivery_of(const StoredBatch& batch) const {
    Delivery delivery;
    delivery.id.uid = batch.uid;
    delivery.publisher = batch.header.publisher;
    delivery.epoch = batch.header.epoch;
    delivery.seq = batch.header.seq;
    delivery.topic = content_.sections.front().topic;
    delivery.created = {batch.header.created_ms};
    delivery.lifetime_ms = batch.header.lifetime_ms;
    delivery.letter = content_.letter ? &*content_.letter : nullptr;
    delivery.hops = batch.hops;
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
    return created <= repeats_until_ms_ &&
           (created + static_cast<std::uint64_t>(skew) <= repeats_until_ms_ ||
            deliveries_.has_just_restarted(now));
}

}  // namespace hearsay::gossip
