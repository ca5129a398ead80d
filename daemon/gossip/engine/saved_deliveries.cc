#include "daemon/gossip/engine/saved_deliveries.h"

#include "base/byte_io.h"
#include "crypto/hash.h"
#include "daemon/gossip/messages/batch/delivery_frames.h"

namespace hearsay::gossip {
namespace {

constexpr std::string_view kDeliveriesMagic = "hearsay-deliveries-1\n";
constexpr std::string_view kTopicsMagic = "hearsay-delivered-topics-1\n";
constexpr std::uint8_t kSavedDisplaced = 1;
constexpr std::uint8_t kSavedReadAhead = 2;
constexpr std::uint8_t kSavedReread = 4;

// Both files begin with their magic and the hash of the state that they belong to, and end with the
// hash of all before it.
Bytes with_checksum(Bytes content) {
    const crypto::Hash checksum = crypto::blake2b({content});
    ByteWriter(content).bytes(checksum.view());
    return content;
}

std::optional<ByteReader> open_saved(ByteView bytes, std::string_view magic, ByteView state) {
    if (bytes.size() < crypto::Hash::kSize) return std::nullopt;
    const ByteView content = bytes.first(bytes.size() - crypto::Hash::kSize);
    if (crypto::Hash::from(bytes.last(crypto::Hash::kSize)) != crypto::blake2b({content}))
        return std::nullopt;
    ByteReader reader(content);
    if (text_of(reader.bytes(magic.size())) != magic ||
        reader.fixed<crypto::Hash>() != crypto::blake2b({state}))
        return std::nullopt;
    return reader;
}

bool read_batch(ByteReader& reader, PastDeliveries::Batch& batch) {
    batch.uid = reader.fixed<crypto::Uid>();
    batch.message_count = reader.u32();
    batch.delivered_ms = reader.u64();
    batch.ends_ms = reader.u64();
    batch.stream.publisher = reader.fixed<crypto::NodeId>();
    batch.stream.epoch = reader.u64();
    batch.seq = reader.u64();
    const std::uint8_t flags = reader.u8();
    const int order = flags & ~kSavedReread;
    batch.was_reread = (flags & kSavedReread) != 0;
    batch.was_read_ahead = order == kSavedReadAhead;
    batch.is_displaced = order != 0 && !batch.was_read_ahead;
    return reader.ok() && batch.message_count > 0;
}

}  // namespace

Bytes encode_deliveries(const PastDeliveries& past, ByteView state) {
    Bytes out;
    ByteWriter writer(out);
    writer.bytes(bytes_of(kDeliveriesMagic));
    writer.bytes(crypto::blake2b({state}).view());
    writer.u64(past.epoch);
    writer.u64(past.restarted_ms);
    writer.u32(static_cast<std::uint32_t>(past.arrived.size()));
    for (const PastDeliveries::Batch& batch : past.arrived) {
        writer.bytes(batch.uid.view());
        writer.u32(batch.message_count);
        writer.u64(batch.delivered_ms);
        writer.u64(batch.ends_ms);
        writer.bytes(batch.stream.publisher.view());
        writer.u64(batch.stream.epoch);
        writer.u64(batch.seq);
        const int order = batch.is_displaced     ? kSavedDisplaced
                          : batch.was_read_ahead ? kSavedReadAhead
                                                 : 0;
        writer.u8(static_cast<std::uint8_t>(order | (batch.was_reread ? kSavedReread : 0)));
    }
    writer.u32(static_cast<std::uint32_t>(past.ordered.size()));
    for (const std::uint32_t place : past.ordered) writer.u32(place);
    for (const Bytes& content : past.held_contents) {
        writer.u32(static_cast<std::uint32_t>(content.size()));
        writer.bytes(content);
    }
    return with_checksum(std::move(out));
}

std::optional<PastDeliveries> decode_deliveries(ByteView bytes, ByteView state) {
    auto opened = open_saved(bytes, kDeliveriesMagic, state);
    if (!opened) return std::nullopt;
    ByteReader& reader = *opened;
    PastDeliveries past;
    past.epoch = reader.u64();
    past.restarted_ms = reader.u64();
    const std::uint32_t batch_count = reader.u32();
    for (std::uint32_t i = 0; i < batch_count; ++i)
        if (!read_batch(reader, past.arrived.emplace_back())) return std::nullopt;
    const std::uint32_t ordered_count = reader.u32();
    for (std::uint32_t i = 0; i < ordered_count && reader.ok(); ++i) {
        past.ordered.push_back(reader.u32());
        if (past.ordered.back() >= batch_count) return std::nullopt;
    }
    while (reader.ok() && !reader.rest().empty()) {
        const ByteView content = reader.bytes(reader.u32());
        past.held_contents.emplace_back(content.begin(), content.end());
    }
    if (!reader.at_end()) return std::nullopt;
    return past;
}

Bytes encode_delivered_topics(const PastDeliveries& past, ByteView deliveries) {
    Bytes out;
    ByteWriter writer(out);
    writer.bytes(bytes_of(kTopicsMagic));
    writer.bytes(crypto::blake2b({deliveries}).view());
    for (const PastDeliveries::Batch& batch : past.arrived) {
        writer.u8(static_cast<std::uint8_t>(batch.topics->size()));
        for (const PastDeliveries::Pattern& pattern : *batch.topics) {
            writer.u8(static_cast<std::uint8_t>(pattern.text.size()));
            writer.bytes(bytes_of(pattern.text));
            writer.u32(pattern.end);
        }
    }
    writer.u32(static_cast<std::uint32_t>(past.unsent.size()));
    writer.bytes(past.unsent);
    writer.u32(static_cast<std::uint32_t>(past.held.size()));
    for (const PastDeliveries::Held& held : past.held) {
        write_stream_key(writer, held.stream);
        write_batch_place(writer, held.place);
        writer.u64(held.passed);
    }
    writer.bytes(past.late_batches);
    return with_checksum(std::move(out));
}

void decode_delivered_topics(ByteView bytes, ByteView deliveries, PastDeliveries& past) {
    auto reader = open_saved(bytes, kTopicsMagic, deliveries);
    if (!reader) return;
    for (PastDeliveries::Batch& batch : past.arrived) {
        std::vector<PastDeliveries::Pattern> patterns(reader->u8());
        for (PastDeliveries::Pattern& pattern : patterns) {
            pattern.text = text_of(reader->bytes(reader->u8()));
            pattern.end = reader->u32();
        }
        if (reader->ok()) batch.topics = std::move(patterns);
    }
    const ByteView routes = reader->bytes(reader->u32());
    past.unsent.assign(routes.begin(), routes.end());
    for (std::uint32_t left = reader->u32(); left > 0 && reader->ok(); --left) {
        const StreamKey stream = read_stream_key(*reader);
        past.held.push_back({stream, read_batch_place(*reader, stream.epoch), reader->u64()});
    }
    if (!reader->ok() || past.held.size() > past.ordered.size()) past.held.clear();
    if (reader->ok()) past.late_batches.assign(reader->rest().begin(), reader->rest().end());
}

}  // namespace hearsay::gossip
