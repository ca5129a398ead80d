#include "wire/direct.h"

#include <algorithm>

#include "base/byte_io.h"
#include "crypto/hash.h"
#include "crypto/labels.h"
#include "wire/signed_bytes.h"

namespace hearsay::wire {

void encode_segment(std::uint32_t number, ByteView batch, std::uint16_t index, Bytes& out) {
    out.clear();
    ByteWriter writer(out);
    writer.u32(number);
    writer.u32(static_cast<std::uint32_t>(batch.size()));
    writer.u16(index);
    const ByteView rest = batch.subspan(index * kSegmentSize);
    writer.bytes(rest.first(std::min(rest.size(), kSegmentSize)));
}

std::optional<Segment> decode_segment(ByteView frame, bool is_signed) {
    ByteReader reader(frame);
    const Segment segment{reader.u32(), reader.u32(), reader.u16(), reader.rest()};
    if (!reader.ok() || segment.batch == 0 ||
        (is_signed && segment.batch_size < crypto::Signature::kSize) ||
        segment.batch_size > kDirectBatchSizeMax ||
        segment.index >= segment_count(segment.batch_size))
        return std::nullopt;
    const std::size_t left = segment.batch_size - segment.index * kSegmentSize;
    if (segment.bytes.size() != std::min(left, kSegmentSize)) return std::nullopt;
    return segment;
}

void append_direct_entry(const DirectEntry& entry, Bytes& body) {
    ByteWriter writer(body);
    writer.u64(entry.nonce);
    writer.u64(entry.created_ms);
    writer.u8(static_cast<std::uint8_t>(entry.topic.size()));
    writer.bytes(bytes_of(entry.topic));
    writer.u16(static_cast<std::uint16_t>(entry.letter.size()));
    writer.bytes(entry.letter);
    writer.u32(static_cast<std::uint32_t>(entry.payload.size()));
    writer.bytes(entry.payload);
}

bool split_direct_body(ByteView body, std::vector<DirectEntry>& entries) {
    entries.clear();
    for (ByteReader reader(body); !reader.at_end();) {
        const DirectEntry entry{reader.u64(), reader.u64(), text_of(reader.bytes(reader.u8())),
                                reader.bytes(reader.u16()), reader.bytes(reader.u32())};
        if (!reader.ok() || entry.payload.size() > kPayloadSizeMax ||
            (!entry.topic.empty() && !is_valid_topic(entry.topic)))
            return false;
        entries.push_back(entry);
    }
    return true;
}

Bytes direct_signed_bytes(const crypto::NetworkId& network, const DirectOrigin& origin,
                          ByteView body) {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.bytes(crypto::kDirectBatchLabel.view());
    writer.bytes(network.view());
    writer.bytes(origin.sender.view());
    writer.bytes(origin.recipient.view());
    writer.u64(origin.session);
    writer.u32(origin.batch);
    writer.bytes(crypto::blake2b({body}).view());
    return bytes;
}

crypto::Uid direct_uid(const crypto::NodeId& sender, std::uint64_t nonce) {
    std::array<std::uint8_t, crypto::Label::kSize + crypto::NodeId::kSize + sizeof nonce> bytes;
    auto* next =
        std::copy_n(crypto::kDirectIdLabel.bytes.data(), crypto::Label::kSize, bytes.data());
    next = std::copy_n(sender.bytes.data(), crypto::NodeId::kSize, next);
    for (std::size_t i = 0; i < sizeof nonce; ++i)
        next[i] = static_cast<std::uint8_t>(nonce >> (8 * i));
    return crypto::uid_of(bytes);
}

}  // namespace hearsay::wire
