#include "daemon/gossip/messages/batch/portable.h"

#include "base/byte_io.h"
#include "crypto/leaves/leaf_hashes.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

constexpr std::uint8_t kPortableBatch = 0;
constexpr std::uint8_t kPortableKept = 1;
constexpr std::size_t kCutSize = 8;

}  // namespace

// Stored batches differ in how their bodies are cut, so the cuts travel with the batch.
std::optional<PortableChunks> chunks_of(const PortableBatch& batch) {
    std::vector<wire::Chunk> chunks;
    std::vector<crypto::Leaf> leaves;
    ByteReader body(batch.body);
    for (ByteReader cut(batch.cuts); !cut.at_end();) {
        wire::Chunk& chunk = chunks.emplace_back();
        chunk.index = static_cast<std::uint16_t>(leaves.size());
        chunk.bytes = body.bytes(cut.u16());
        chunk.first_message = cut.u32();
        chunk.lead = cut.u16();
        leaves.push_back({{chunk.index, chunk.first_message, chunk.lead}, chunk.bytes});
    }
    if (!body.at_end()) return std::nullopt;
    std::vector<crypto::Hash> hashes(leaves.size());
    crypto::hash_leaves(leaves, hashes);
    crypto::PartialTree tree(hashes);
    if (tree.root() != batch.root) return std::nullopt;
    return PortableChunks{std::move(chunks), std::move(tree)};
}

Bytes to_portable(const StoredBatch& batch) {
    const wire::BatchHeader& header = batch.header;
    Bytes bytes;
    bytes.reserve(wire::kSignedBytesFixedSize + batch.topic.size() +
                  kCutSize * batch.chunks.size() + header.body_size);
    ByteWriter writer(bytes);
    writer.u8(kPortableBatch);
    writer.bytes(batch.signature.view());
    writer.bytes(header.publisher.view());
    writer.u64(header.epoch);
    writer.u64(header.seq);
    writer.u64(header.created_ms);
    writer.u32(header.lifetime_ms);
    writer.u16(static_cast<std::uint16_t>(header.kind));
    writer.u16(header.flags);
    writer.bytes(batch.tree.root().view());
    writer.u8(static_cast<std::uint8_t>(batch.topic.size()));
    writer.bytes(bytes_of(batch.topic));
    writer.u16(header.chunk_count);
    for (const StoredChunk& chunk : batch.chunks) {
        writer.u16(static_cast<std::uint16_t>(chunk.bytes.size()));
        writer.u32(chunk.first_message);
        writer.u16(chunk.lead);
    }
    for (const StoredChunk& chunk : batch.chunks) writer.bytes(chunk.bytes);
    return bytes;
}

std::optional<StoredBatch> from_portable(ByteView bytes, const crypto::NetworkId& network) {
    const auto read = read_portable_batch(bytes, network, nullptr);
    auto cut = read ? chunks_of(*read) : std::nullopt;
    if (!read || !cut) return std::nullopt;
    StoredBatch batch;
    batch.header = read->header;
    batch.topic = read->header.topic;
    batch.uid = read->uid;
    batch.signature = read->signature;
    batch.tree = std::move(cut->tree);
    for (const wire::Chunk& chunk : cut->chunks)
        batch.chunks.push_back({.bytes = Bytes(chunk.bytes.begin(), chunk.bytes.end()),
                                .first_message = chunk.first_message,
                                .lead = chunk.lead,
                                .is_held = true});
    batch.held_count = batch.chunks.size();
    batch.byte_count = sizeof(batch) + bytes.size();
    return batch;
}

Bytes to_portable(const KeptStatement& message) {
    Bytes bytes{kPortableKept};
    ByteWriter(bytes).bytes(*message.bytes);
    return bytes;
}

std::optional<PortableBatch> read_portable_batch(ByteView bytes, const crypto::NetworkId& network,
                                                 const crypto::Verifier* verifier) {
    ByteReader reader(bytes);
    if (reader.u8() != kPortableBatch) return std::nullopt;
    const auto signature = reader.fixed<crypto::Signature>();
    wire::BatchHeader header{reader.fixed<crypto::NodeId>(),
                             reader.u64(),
                             reader.u64(),
                             reader.u64(),
                             reader.u32(),
                             wire::Kind{reader.u16()},
                             reader.u16(),
                             1,
                             0,
                             {}};
    const auto root = reader.fixed<crypto::Hash>();
    header.topic = text_of(reader.bytes(reader.u8()));
    header.chunk_count = reader.u16();
    const ByteView cuts = reader.bytes(kCutSize * header.chunk_count);
    const ByteView body = reader.rest();
    if (!reader.ok() || !wire::is_message(header.kind) || !wire::is_valid_topic(header.topic) ||
        header.chunk_count == 0 || header.chunk_count > wire::kChunksPerBatchMax ||
        body.size() > wire::kBodySizeMax)
        return std::nullopt;
    header.body_size = static_cast<std::uint32_t>(body.size());

    Bytes signed_bytes;
    wire::write_signed_bytes(network, header, root, signed_bytes);
    const PortableBatch batch{header, crypto::uid_of(signed_bytes), body, signature, root, cuts};
    if (verifier != nullptr &&
        !(chunks_of(batch) && verifier->verify(header.publisher, signed_bytes, signature)))
        return std::nullopt;
    return batch;
}

std::optional<KeptStatement> read_portable_kept(ByteView bytes, const crypto::NetworkId& network,
                                                const crypto::Verifier* verifier) {
    if (bytes.empty() || bytes.front() != kPortableKept) return std::nullopt;
    auto kept = KeptStatement::parse(Bytes(bytes.begin() + 1, bytes.end()));
    if (!kept || !kept->is_message() ||
        (verifier != nullptr &&
         !verifier->verify(kept->says.publisher, kept->signed_bytes(network), kept->signature)))
        return std::nullopt;
    return kept;
}

}  // namespace hearsay::gossip
