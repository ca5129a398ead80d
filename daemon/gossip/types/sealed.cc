#include "daemon/gossip/types/sealed.h"

#include "base/byte_io.h"

namespace hearsay::gossip {
namespace {

// Returns the first value that `open` gives for a slot which is listed for this host.
template <typename Open>
auto try_own_slots(const Letter& letter, const crypto::Signer& host, const Open& open)
    -> decltype(open(std::size_t{})) {
    const std::uint64_t own = first_bytes_of(host.id());
    std::size_t tries = 0;
    for (std::size_t slot = 0; slot < letter.recipients.size() && tries < kSealedTriesMax; ++slot) {
        if (letter.recipients[slot] != own) continue;
        if (auto opened = open(slot)) return opened;
        ++tries;
    }
    return std::nullopt;
}

}  // namespace

Bytes SealedContext::encode() const {
    constexpr std::size_t kFixedSize = 88;
    Bytes bytes;
    bytes.reserve(kFixedSize + topic.size());
    ByteWriter writer(bytes);
    writer.bytes(network.view());
    writer.bytes(publisher.view());
    writer.u8(static_cast<std::uint8_t>(letter.kind));
    writer.u8(static_cast<std::uint8_t>(topic.size()));
    writer.bytes(bytes_of(topic));
    const MessageId question = letter.kind == Letter::Kind::answer ? letter.question : MessageId{};
    writer.bytes(question.uid.view());
    writer.u32(question.index);
    if (letter.has_shared_key()) return bytes;
    writer.u16(static_cast<std::uint16_t>(letter.recipients.size()));
    for (const std::uint64_t recipient : letter.recipients) writer.u64(recipient);
    return bytes;
}

std::optional<Bytes> open_sealed(const SealedContext& context, ByteView payload,
                                 const crypto::Signer& host, Bytes* headers) {
    const auto sealed = crypto::SealedText::parse(payload, context.letter.recipients.size());
    if (!sealed || context.letter.has_shared_key()) return std::nullopt;
    if (headers != nullptr) *headers = context.letter.headers;
    return try_own_slots(context.letter, host, [&](std::size_t slot) {
        return sealed->open(host, slot, context.encode(), headers);
    });
}

std::optional<crypto::Secret> unwrap_shared_key(const Letter& letter, const crypto::Signer& host) {
    if (letter.shared_head.front() != crypto::kSharedKeyVersion) return std::nullopt;
    return try_own_slots(letter, host, [&](std::size_t slot) {
        return crypto::unwrap_head(letter.shared_head, slot, host);
    });
}

}  // namespace hearsay::gossip
