#include "daemon/gossip/messages/publish/direct_letters.h"

namespace hearsay::gossip {
namespace {

// Large letters do not hold up those of this size, such as acknowledgements and updates of groups.
constexpr std::size_t kShortLetterMax = std::size_t{32} << 10;

// How many bytes a large letter may find on its link, or waiting for a link. A store below the
// default size means that the host has little memory: see fit_into_memory().
std::uint64_t large_letters_max(const config::Limits& limits) {
    if (limits.store >= config::Limits{}.store) return UINT64_MAX;
    return std::max<std::uint64_t>(limits.store / 4, 4 * wire::kPayloadSizeMax);
}

// The asker's time or, where nobody waits, the letter's lifetime.
Duration time_of(const DirectLetter& one) {
    if (one.letter.patience_ms > 0) return std::chrono::milliseconds(one.letter.patience_ms);
    return one.until - one.created.monotonic;
}

// What would be flooded all the same is not worth a delay: a short answer goes back the way that
// its question came, and an update of a small group or a reminder is short and has no patience.
// The mail of queues answers no question, so it has no such way.
Duration dial_patience_of(const DirectLetter& one) {
    const bool waits =
        one.letter.kind == Letter::Kind::answer
            ? is_long_answer(one.letter, one.payload.size()) || one.letter.question.uid.is_zero()
            : one.letter.patience_ms > 0 || one.letter.is_about_routes();
    return waits ? std::min(DirectLetters::kDialPatience, time_of(one) / 10) : Duration{};
}

// Nothing refers to an answer, so its id only has to be unlike others, and needs no hash.
crypto::Uid letter_uid(const crypto::NodeId& sender, std::uint64_t nonce, const Letter& letter) {
    if (letter.kind != Letter::Kind::answer) return wire::direct_uid(sender, nonce);
    crypto::Uid uid = crypto::Uid::from(sender.view());
    for (std::size_t i = 0; i < sizeof nonce; ++i)
        uid.bytes[i] = static_cast<std::uint8_t>(nonce >> (8 * i));
    return uid;
}

}  // namespace

bool DirectLetters::push(std::string_view topic, ByteView payload, std::uint32_t lifetime_ms,
                         const PublishOptions& options, PublishTicket ticket, Now now) {
    const std::uint32_t patience_ms = options.letter->patience_ms;
    const bool is_request = options.letter->kind == Letter::Kind::question && patience_ms > 0;
    const std::chrono::milliseconds time(is_request ? patience_ms : lifetime_ms);
    const std::size_t size = sizeof(DirectLetter) + options.letter->bulk() + payload.size();
    // A caller that finds no room tries again and again, so this comes before any copy.
    if (!has_room(options.recipients, size)) return false;
    const Recipients recipients = options.recipients;
    DirectLetter one{std::string(topic),
                     *options.letter,
                     Bytes(payload.begin(), payload.end()),
                     core_.random.next(),
                     now,
                     now.monotonic + time,
                     options.program};
    if (one.letter.is_for_one && recipients.size() == 1) one.only_host = recipients.front();
    const Way way = way_of(one, recipients, now.monotonic);
    if (way == Way::flood) return flood(one, recipients, ticket, now);
    if (way == Way::direct) return send(one, recipients, ticket);
    if (waiting_bytes_ + size > kWaitingBytesMax ||
        (size > kShortLetterMax && waiting_bytes_ > large_letters_max(core_.config.limits)))
        return false;
    keep({std::move(one), {recipients.begin(), recipients.end()}, ticket},
         now.monotonic + kRoomPause);
    return true;
}

bool DirectLetters::has_room(Recipients hosts, std::size_t size) const {
    return std::ranges::all_of(hosts, [&](const crypto::NodeId& host) {
        const DirectLink* const link = size > kShortLetterMax ? links_.find(host) : nullptr;
        return links_.has_room(host, size) &&
               (link == nullptr ||
                link->sender().bytes() <= large_letters_max(core_.config.limits));
    });
}

DirectLetters::Way DirectLetters::way_to(const crypto::NodeId& host, Duration patience,
                                         Instant now) {
    if (host == core_.self_id) return Way::direct;
    const Member* const member = membership_.find(host);
    if (member == nullptr || member->is_gone() || member->spoken == nullptr ||
        !keeping_.is_heard(host))
        return Way::flood;
    const auto addresses = [&] { return addresses_of(*member, now); };
    if (links_.reach(host, member->epoch, std::cref(addresses), now)) return Way::direct;
    const auto since = links_.hopeful_since(host);
    return since && now < *since + patience ? Way::not_yet : Way::flood;
}

DirectLetters::Way DirectLetters::way_to(const crypto::NodeId& host, const DirectLetter& letter,
                                         Instant now) {
    const Duration patience = dial_patience_of(letter);
    const Duration longer = std::min(kLongerPatience * patience, time_of(letter) / 2);
    const Way way = way_to(host, longer, now);
    const bool is_early = way == Way::not_yet && now >= *links_.hopeful_since(host) + patience;
    return is_early && early_floods_.take(1, now) ? Way::flood : way;
}

// Every recipient is dialled, also if one of them makes it the flood this time.
DirectLetters::Way DirectLetters::way_of(const DirectLetter& letter, Recipients recipients,
                                         Instant now) {
    Way result = recipients.empty() ? Way::flood : Way::direct;
    for (const crypto::NodeId& host : recipients)
        if (const Way way = way_to(host, letter, now); way != Way::direct && result != Way::flood)
            result = way;
    return result;
}

bool DirectLetters::send(DirectLetter& letter, Recipients recipients, PublishTicket ticket) {
    if (!has_room(recipients, letter.size())) return false;
    Event accepted;
    accepted.kind = EventKind::accepted;
    accepted.member = core_.self_id;
    accepted.ticket = ticket;
    accepted.id.uid = letter_uid(core_.self_id, letter.nonce, letter.letter);
    accepted.is_direct = true;
    core_.outbox.tell(std::move(accepted));
    if (!letter.letter.is_about_routes()) core_.count(Counter::messages_published);
    const auto send_to = [&](const crypto::NodeId& host, DirectLetter&& one) {
        if (host == core_.self_id)
            own_.push_back(std::move(one));
        else
            links_.send(host, std::move(one));
    };
    for (const crypto::NodeId& host : recipients.subspan(1)) send_to(host, DirectLetter(letter));
    send_to(recipients.front(), std::move(letter));
    return true;
}

bool DirectLetters::flood(const DirectLetter& one, Recipients recipients, PublishTicket ticket,
                          Now now) {
    Letter letter = one.letter;
    letter.patience_ms = one.patience_ms_at(now.monotonic);
    if (!one.only_host.is_zero() && letter.to.empty()) letter.to = {crypto::to_text(one.only_host)};
    const Member* const only =
        recipients.size() == 1 ? membership_.find(recipients.front()) : nullptr;
    if (letter.kind == Letter::Kind::question && letter.patience_ms > 0 && only != nullptr)
        letter.epoch = only->epoch;
    const auto lifetime_ms = static_cast<std::uint32_t>(
        std::clamp<std::int64_t>((one.until - now.monotonic) / std::chrono::milliseconds(1),
                                 wire::kLifetimeMsMin, wire::kLifetimeMsMax));
    return gate_.push(one.topic, one.payload, lifetime_ms, {{}, std::move(letter), one.program},
                      ticket, now);
}

void DirectLetters::keep(Waiting waiting, Instant look_at) {
    waiting_bytes_ += waiting.letter.size();
    waiting_.push_back(std::move(waiting));
    look_at_ = earliest(look_at_, look_at);
}

void DirectLetters::handle_timeout(Now now) {
    const Instant time = now.monotonic;
    for (DirectLetter& letter : links_.take_undelivered()) {
        core_.count(Counter::direct_flooded);
        keep({std::move(letter)}, time);
    }
    if (links_.take_news() || (look_at_ && *look_at_ <= time)) {
        look_at_.reset();
        waiting_bytes_ = 0;
        for (Waiting& one : std::exchange(waiting_, {})) {
            // Whoever waits for a ticket gets it, however late.
            if (one.ticket == 0 && one.letter.until <= time) continue;
            const Way way = way_of(one.letter, one.recipients, time);
            const bool has_left =
                way == Way::flood
                    ? flood(one.letter, one.recipients, one.ticket, now)
                    : way == Way::direct && send(one.letter, one.recipients, one.ticket);
            if (!has_left) keep(std::move(one), time + kRoomPause);
        }
    }
    for (DirectLetter& one : std::exchange(own_, {})) {
        const ByteView payload = core_.outbox.lend() = std::move(one.payload);
        const ByteView topic = core_.outbox.lend() = Bytes(one.topic.begin(), one.topic.end());
        deliverer_.deliver_direct(delivery_of(
            core_.self_id, core_.epoch,
            {one.nonce, one.created.wall.ms, text_of(topic), {}, payload}, std::move(one.letter)));
    }
}

// A batch is taken whole or not at all, since its number says which of its letters have come.
bool DirectLetters::take_unsigned(const Established& from, ByteView body) {
    Bytes& lent = core_.outbox.lend();
    lent.assign(body.begin(), body.end());
    read_batch(from.peer, from.peer_epoch, lent);
    for (const Delivery& one : received_)
        if (needs_signature(one.topic, *one.letter, !core_.needs_signed_questions)) return false;
    for (Delivery& one : received_) {
        one.is_signed = false;
        deliverer_.deliver_direct(one);
    }
    return true;
}

void DirectLetters::handle_verdict(std::uint64_t key, bool is_valid) {
    auto batch = links_.handle_verdict(key, is_valid);
    if (!batch) return;
    const ByteView bytes = core_.outbox.lend() = std::move(batch->bytes);
    read_batch(batch->sender, batch->epoch, bytes.subspan(crypto::Signature::kSize));
    for (const Delivery& one : received_) deliverer_.deliver_direct(one);
}

void DirectLetters::read_batch(const crypto::NodeId& sender, std::uint64_t epoch, ByteView body) {
    received_.clear();
    if (!wire::split_direct_body(body, entries_)) return core_.count(Counter::refused_bad_body);
    // Each content key costs a key exchange, so a batch has only one, as on the flood.
    std::optional<Letter> sealed;
    const auto has_second_key = [&](const Letter& letter) {
        if (sealed) return !sealed->shares_key_with(letter);
        sealed = letter;
        return false;
    };
    for (const wire::DirectEntry& entry : entries_) {
        std::optional<Letter> letter = decode_letter(entry.letter);
        // No ACL matches the empty topic, so only answers and reminders may have it.
        if (!letter || letter->kind == Letter::Kind::message ||
            entry.topic.empty() == (letter->kind == Letter::Kind::question) ||
            (letter->is_sealed && has_second_key(*letter)))
            core_.count(Counter::refused_bad_body);
        else if (const auto refused = keeping_.refusal(sender, entry.topic))
            core_.count(*refused);
        else
            received_.push_back(delivery_of(sender, epoch, entry, std::move(*letter)));
    }
}

Delivery DirectLetters::delivery_of(const crypto::NodeId& sender, std::uint64_t epoch,
                                    const wire::DirectEntry& entry, Letter&& letter) {
    Delivery delivery;
    delivery.id.uid = letter_uid(sender, entry.nonce, letter);
    delivery.publisher = sender;
    delivery.epoch = epoch | wire::kLetterEpoch;
    delivery.topic = entry.topic;
    delivery.payload = entry.payload;
    delivery.created = {entry.created_ms};
    delivery.letter = &core_.outbox.hold(std::move(letter));
    delivery.hops = sender == core_.self_id ? 0 : 1;
    delivery.is_direct = true;
    return delivery;
}

}  // namespace hearsay::gossip
