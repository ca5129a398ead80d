#include "daemon/node/sealing.h"

#include <algorithm>

#include "daemon/gossip/types/sealed.h"
#include "wire/limits.h"

namespace hearsay::host {

Result<SealedLetter, gossip::Refusal> seal_letter(const Sealing& sealing, ByteView text) {
    const std::size_t count = sealing.recipients.size();
    if (count == 0 || count > kSealedRecipientsMax) return gossip::refusals::kBadRecipientCount;
    if (text.size() + gossip::sealed_overhead(count) > wire::kPayloadSizeMax)
        return gossip::refusals::kSealedTooLarge;

    gossip::Letter letter = sealing.letter;
    letter.is_sealed = true;
    if (letter.kind != gossip::Letter::Kind::answer) letter.to = gossip::sealed_words();
    letter.recipients.clear();
    for (const crypto::NodeId& recipient : sealing.recipients) {
        const std::uint64_t first_bytes = gossip::first_bytes_of(recipient);
        const auto alike = std::ranges::count(letter.recipients, first_bytes);
        if (static_cast<std::size_t>(alike) == gossip::kSealedTriesMax)
            return gossip::refusals::kRecipientsAlike;
        letter.recipients.push_back(first_bytes);
    }
    const gossip::SealedContext context{sealing.network, sealing.publisher, sealing.topic, letter};
    auto payload = crypto::seal_text(sealing.recipients, context.encode(), text, &letter.headers);
    if (!payload) return gossip::refusals::kBadRecipientKey;
    return SealedLetter{std::move(letter), std::move(*payload)};
}

}  // namespace hearsay::host
