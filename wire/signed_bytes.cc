#include "wire/signed_bytes.h"

#include <algorithm>

#include "base/byte_io.h"
#include "base/utf8.h"
#include "crypto/hash.h"
#include "crypto/labels.h"
#include "wire/limits.h"

namespace hearsay::wire {
namespace {

bool is_topic_of(Kind kind, std::string_view topic) {
    if (kind == Kind::message) return is_valid_topic(topic);
    if (is_record(kind)) return topic.empty();
    return topic.empty() || is_valid_topic(topic);  // an answer, or a later version's kind
}

bool is_header_consistent(const BatchHeader& header) {
    if (header.chunk_count == 0 || header.chunk_count > kChunksPerBatchMax) return false;
    // A record is asked for by its member alone, so there is no way to ask for a second chunk.
    if (is_record(header.kind) && header.chunk_count != 1) return false;
    if (header.lifetime_ms < kLifetimeMsMin || header.lifetime_ms > kLifetimeMsMax) return false;
    if (!is_topic_of(header.kind, header.topic)) return false;
    if (is_message(header.kind) && header.body_size < kMessageOverhead) return false;
    if (header.kind == Kind::letter && (header.epoch & kLetterEpoch) == 0) return false;
    const std::size_t most = chunk_bytes_max(header.topic.size(), header.chunk_count);
    return header.body_size <= kBodySizeMax && header.body_size <= most * header.chunk_count;
}

bool is_size_consistent(const BatchHeader& header, const Chunk& chunk) {
    const std::size_t size = chunk.bytes.size();
    if (header.chunk_count == 1) return size == header.body_size;
    // Every other chunk has at least one byte, or nothing would bound their number by the body.
    if (size == 0 || size + header.chunk_count - 1 > header.body_size) return false;
    return size <= chunk_bytes_max(header.topic.size(), header.chunk_count);
}

// A message takes at least its length field, which bounds how many can come before a chunk.
bool is_place_consistent(const BatchHeader& header, const Chunk& chunk) {
    if (chunk.lead > chunk.bytes.size()) return false;
    if (chunk.index == 0) return chunk.lead == 0 && chunk.first_message == 0;
    if (chunk.lead == 0 && chunk.first_message == 0) return false;
    return chunk.first_message < header.body_size / kMessageOverhead;
}

}  // namespace

void write_signed_bytes(const crypto::NetworkId& network, const BatchHeader& header,
                        const crypto::Hash& root, Bytes& out) {
    out.clear();
    out.reserve(kSignedBytesFixedSize + header.topic.size());
    ByteWriter writer(out);
    writer.bytes(crypto::kBatchLabel.view());
    writer.bytes(network.view());
    writer.bytes(header.publisher.view());
    writer.u64(header.epoch);
    writer.u64(header.seq);
    writer.u64(header.created_ms);
    writer.u32(header.lifetime_ms);
    writer.u16(static_cast<std::uint16_t>(header.kind));
    writer.u16(header.flags);
    writer.u16(header.chunk_count);
    writer.u16(static_cast<std::uint16_t>(header.topic.size()));
    writer.u32(header.body_size);
    writer.bytes(root.view());
    writer.bytes(bytes_of(header.topic));
}

bool is_consistent_but_path(const BatchHeader& header, const Chunk& chunk) {
    if (!is_header_consistent(header) || chunk.index >= header.chunk_count) return false;
    return is_size_consistent(header, chunk) && is_place_consistent(header, chunk);
}

bool is_consistent(const BatchHeader& header, const Chunk& chunk) {
    return is_consistent_but_path(header, chunk) &&
           chunk.path.size() == crypto::merkle_path_size(chunk.index, header.chunk_count);
}

bool is_valid_topic(std::string_view topic) {
    const auto is_control = [](char c) { return static_cast<std::uint8_t>(c) < 0x20 || c == 0x7f; };
    return !topic.empty() && topic.size() <= kTopicSizeMax &&
           std::none_of(topic.begin(), topic.end(), is_control) && is_utf8(topic);
}

}  // namespace hearsay::wire
