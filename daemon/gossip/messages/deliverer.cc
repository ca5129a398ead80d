#include "daemon/gossip/messages/deliverer.h"

#include <algorithm>

#include "base/insist.h"
#include "daemon/gossip/messages/batch_body.h"
#include "daemon/gossip/told/sealed.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

bool is_beyond_words(const Letter* letter) {
    return letter != nullptr && (!letter->more_hosts.empty() || !letter->named.empty());
}

}  // namespace

void Deliverer::deliver(const StoredBatch& batch, Stream& stream, Instant now) {
    if (deliveries_.find_again(batch, now)) return;
    if (!open_body(batch, core_.outbox.lend())) {
        core_.count(Counter::refused_bad_body);
        deliveries_.note_skipped();
        return;
    }
    if (letter_ && !is_for_us()) return deliveries_.note_skipped();
    Delivery delivery = delivery_of(batch);
    if (letter_) delivery.letter = &core_.outbox.hold(*letter_);
    for (const ByteView payload : payloads_) {
        delivery.payload = payload;
        if (!put_out(delivery)) return deliveries_.note_skipped();
        ++delivery.id.index;
    }
    // Nobody reads later what was asked, or answers it.
    if (letter_ && letter_->kind != Letter::Kind::message) return deliveries_.note_skipped();
    deliveries_.add(batch, payloads_.size(), stream, is_displaced(batch, now), now);
}

std::optional<MessageId> Deliverer::deliver_answer(const StoredBatch& batch) {
    if (!open_body(batch, core_.outbox.lend()) || !letter_) {
        core_.count(Counter::refused_bad_body);
        return std::nullopt;
    }
    if (letter_->asker != core_.self_id) return letter_->question;
    Delivery delivery = delivery_of(batch);
    delivery.letter = &core_.outbox.hold(*letter_);
    delivery.payload = payloads_.front();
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

ReplayStep Deliverer::replay(ReplayPlace& place, const ReplayFilter& wants, std::size_t& looks) {
    ReplayStep step;
    replayed_.clear();
    const DeliveryLog::Entry* const entry = deliveries_.next(place, wants, looks, step);
    if (entry == nullptr) return step;
    if (entry->is_kept) {
        replayed_.push_back(delivery_of(*kept_.find_delivered(entry->uid)));
        replayed_.back().may_repeat |= entry->is_displaced;
    } else {
        const StoredBatch* const batch = deliveries_.batch_of(*entry);
        INSIST(open_body(*batch, replayed_body_));  // or it would not have been delivered
        Delivery delivery = delivery_of(*batch);
        for (std::size_t i = place.index; i < payloads_.size(); ++i) {
            delivery.id.index = static_cast<std::uint32_t>(i);
            delivery.payload = payloads_[i];
            replayed_.push_back(delivery);
        }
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

// Into `memory`, since the batch may leave the store before it is read; views of it into `topic_`
// and `payloads_`, and into `letter_` what came beside them.
bool Deliverer::open_body(const StoredBatch& batch, Bytes& memory) {
    memory.clear();
    memory.reserve(batch.byte_count);  // growing by doubling would touch twice the memory
    memory.assign(batch.topic.begin(), batch.topic.end());
    for (const StoredChunk& chunk : batch.chunks)
        memory.insert(memory.end(), chunk.bytes.begin(), chunk.bytes.end());
    topic_ = text_of(ByteView(memory).first(batch.topic.size()));
    const ByteView body = ByteView(memory).subspan(topic_.size());
    letter_.reset();
    if (body.size() != batch.header.body_size || !split_body(body, payloads_)) return false;
    if (!wire::is_addressed(batch.header.kind)) return true;
    letter_ = decode_letter(payloads_.back());
    payloads_.pop_back();
    // Each sealed payload costs a key exchange, so a batch has only one.
    return letter_ && !payloads_.empty() && (!letter_->is_sealed || payloads_.size() == 1);
}

// Precondition: a letter is open.
bool Deliverer::is_for_us() const {
    const auto& roles = keeping_.decisions().roles_of(core_.self_id);
    return is_for({core_.self_id, membership_.own().says().tags, roles}, *letter_);
}

// Its first message, without the payload.
Delivery Deliverer::delivery_of(const StoredBatch& batch) const {
    Delivery delivery;
    delivery.id.uid = batch.uid;
    delivery.publisher = batch.header.publisher;
    delivery.epoch = batch.header.epoch;
    delivery.seq = batch.header.seq;
    delivery.topic = topic_;
    delivery.created = {batch.header.created_ms};
    delivery.lifetime_ms = batch.header.lifetime_ms;
    delivery.letter = letter_ ? &*letter_ : nullptr;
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
