#include "daemon/node/sealing.h"

#include <algorithm>
#include <utility>

#include "daemon/gossip/types/sealed.h"
#include "wire/limits.h"

namespace hearsay::host {
namespace {

// The letter keeps its headers in the clear, for the caller to seal.
SealedLetter addressed_letter(const Sealing& sealing, std::vector<std::uint64_t> recipients) {
    SealedLetter sealed{sealing.letter, {}};
    sealed.letter.is_sealed = true;
    if (sealed.letter.kind != gossip::Letter::Kind::answer)
        sealed.letter.to = gossip::sealed_words();
    sealed.letter.recipients = std::move(recipients);
    return sealed;
}

Bytes encoded_context(const Sealing& sealing, const gossip::Letter& letter) {
    return gossip::SealedContext{sealing.network, sealing.publisher, sealing.topic, letter}
        .encode();
}

void seal_with(crypto::SharedKey& key, const Sealing& sealing, ByteView text,
               SealedLetter& sealed) {
    sealed.letter.shared_head = key.head();
    const Bytes headers = std::exchange(sealed.letter.headers, {});
    sealed.payload = key.seal(encoded_context(sealing, sealed.letter), headers, text);
}

}  // namespace

Result<SealedLetter, gossip::Refusal> seal_letter(const Sealing& sealing, ByteView text) {
    const std::size_t count = sealing.recipients.size();
    if (count == 0 || count > kSealedRecipientsMax) return gossip::refusals::kBadRecipientCount;
    if (text.size() + gossip::sealed_overhead(count) > wire::kPayloadSizeMax)
        return gossip::refusals::kSealedTooLarge;

    std::vector<std::uint64_t> listed;
    for (const crypto::NodeId& recipient : sealing.recipients) {
        const std::uint64_t first_bytes = gossip::first_bytes_of(recipient);
        const auto alike = std::ranges::count(listed, first_bytes);
        if (static_cast<std::size_t>(alike) == gossip::kSealedTriesMax)
            return gossip::refusals::kRecipientsAlike;
        listed.push_back(first_bytes);
    }
    SealedLetter sealed = addressed_letter(sealing, std::move(listed));
    if (sealing.shares_key) {
        sealed.new_key = crypto::SharedKey::wrap(sealing.recipients);
        if (!sealed.new_key) return gossip::refusals::kBadRecipientKey;
        seal_with(*sealed.new_key, sealing, text, sealed);
        return sealed;
    }
    auto payload = crypto::seal_text(sealing.recipients, encoded_context(sealing, sealed.letter),
                                     text, &sealed.letter.headers);
    if (!payload) return gossip::refusals::kBadRecipientKey;
    sealed.payload = std::move(*payload);
    return sealed;
}

std::optional<SealedLetter> SharedKeys::seal(const Sealing& sealing, ByteView text) {
    const auto found = sealing.shares_key ? keys_.find(sealing.recipients) : keys_.end();
    if (found == keys_.end()) return std::nullopt;
    SealedLetter sealed = addressed_letter(sealing, found->second.listed);
    seal_with(*found->second.key, sealing, text, sealed);
    return sealed;
}

void SharedKeys::adopt(const Sealing& sealing, SealedLetter& first, Instant now) {
    if (!first.new_key) return;
    const auto [entry, is_new] = keys_.try_emplace(
        sealing.recipients, Entry{std::move(first.new_key), first.letter.recipients});
    if (!is_new) return;  // another connection has made a key meanwhile
    expiries_.emplace_back(now + kLifetime, entry);
    slot_count_ += sealing.recipients.size();
    expire(now);
}

void SharedKeys::expire(Instant now) {
    while (!expiries_.empty() && (expiries_.front().first <= now || slot_count_ > kSlotsMax)) {
        slot_count_ -= expiries_.front().second->first.size();
        keys_.erase(expiries_.front().second);
        expiries_.pop_front();
    }
}

std::optional<Instant> SharedKeys::next_deadline() const {
    return expiries_.empty() ? std::nullopt : std::optional(expiries_.front().first);
}

}  // namespace hearsay::host
