#include "daemon/gossip/types/sealed.h"

#include "base/byte_io.h"

namespace hearsay::gossip {

Bytes SealedContext::encode() const {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.bytes(network.view());
    writer.bytes(publisher.view());
    writer.u8(static_cast<std::uint8_t>(letter.kind));
    writer.u8(static_cast<std::uint8_t>(topic.size()));
    writer.bytes(bytes_of(topic));
    const MessageId question = letter.kind == Letter::Kind::answer ? letter.question : MessageId{};
    writer.bytes(question.uid.view());
    writer.u32(question.index);
    writer.u16(static_cast<std::uint16_t>(letter.recipients.size()));
    for (const std::uint64_t recipient : letter.recipients) writer.u64(recipient);
    return bytes;
}

std::optional<Bytes> open_sealed(const SealedContext& context, ByteView payload,
                                 const crypto::Signer& host, Bytes* headers) {
    const std::vector<std::uint64_t>& recipients = context.letter.recipients;
    const auto sealed = crypto::SealedText::parse(payload, recipients.size());
    if (!sealed) return std::nullopt;
    const std::uint64_t own = first_bytes_of(host.id());
    if (headers != nullptr) *headers = context.letter.headers;
    std::size_t tries = 0;
    for (std::size_t slot = 0; slot < recipients.size() && tries < kSealedTriesMax; ++slot) {
        if (recipients[slot] != own) continue;
        if (auto text = sealed->open(host, slot, context.encode(), headers)) return text;
        ++tries;
    }
    return std::nullopt;
}

}  // namespace hearsay::gossip
