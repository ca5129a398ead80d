#include "daemon/gossip/messages/batch/unsealer.h"

#include <algorithm>
#include <utility>

namespace hearsay::gossip {

bool Unsealer::open(const crypto::NetworkId& network, const crypto::Signer& host,
                    std::span<Delivery> messages) {
    if (!std::ranges::all_of(messages, [&](const Delivery& one) { return has_opened(one); })) {
        const Delivery& first = messages.front();
        const SealedContext context{network, first.publisher, first.topic, *first.letter};
        uid_ = first.id.uid;
        opened_.assign(messages.back().id.index + std::size_t{1}, std::nullopt);
        letter = *first.letter;
        if (!(letter.has_shared_key() ? open_shared(context, host, messages)
                                      : open_single(context, host, first.payload))) {
            opened_.clear();
            return false;
        }
        letter.shared_head.clear();
        letter.recipients = {first_bytes_of(host.id())};
        if (letter.kind != Letter::Kind::answer) letter.to = {crypto::to_text(host.id())};
    }
    for (Delivery& one : messages) {
        const std::uint32_t index = one.id.index;
        one.payload = opened_[index]->text;
        one.body_headers = opened_[index]->annex;
        if (index == 0) continue;
        const auto& before = opened_[index - 1];
        one.changes_topic |= !before || !std::ranges::equal(before->annex, one.body_headers);
    }
    return true;
}

bool Unsealer::has_opened(const Delivery& message) const {
    return message.id.uid == uid_ && message.id.index < opened_.size() &&
           opened_[message.id.index].has_value();
}

// A letter without a shared key has one message (BatchContent), and carries its headers.
bool Unsealer::open_single(const SealedContext& context, const crypto::Signer& host,
                           ByteView payload) {
    auto opened = open_sealed(context, payload, host, &letter.headers);
    if (!opened) return false;
    text = std::move(*opened);
    opened_.back() = {.annex = {}, .text = text};
    return true;
}

bool Unsealer::open_shared(const SealedContext& context, const crypto::Signer& host,
                           std::span<const Delivery> messages) {
    const auto key = unwrap_shared_key(context.letter, host);
    if (!key) return false;
    letter.headers.clear();
    text.clear();
    for (const Delivery& one : messages)
        text.insert(text.end(), one.payload.begin(), one.payload.end());
    MutableBytes rest = text;
    SealedContext of_topic = context;
    Bytes associated = of_topic.encode();
    for (const Delivery& one : messages) {
        if (std::exchange(of_topic.topic, one.topic) != one.topic) associated = of_topic.encode();
        auto& opened = opened_[one.id.index];
        opened = crypto::open_shared_text(*key, associated, rest.first(one.payload.size()));
        if (!opened) return false;
        rest = rest.subspan(one.payload.size());
    }
    return true;
}

}  // namespace hearsay::gossip
