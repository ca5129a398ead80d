#include "daemon/gossip/messages/batch/batch_body.h"

#include <algorithm>

#include "base/byte_io.h"
#include "base/insist.h"
#include "crypto/leaves/leaf_hashes.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

constexpr unsigned kTypeShift = 24;

std::vector<CutChunk> cut(std::span<const ByteView> payloads, std::size_t chunk_max) {
    std::vector<CutChunk> chunks(1);
    std::size_t at = 0;
    for (std::size_t i = 0; i < payloads.size(); ++i) {
        const auto index = static_cast<std::uint32_t>(i);
        const std::size_t begin = at;
        const std::size_t end = begin + wire::kMessageOverhead + payloads[i].size();
        while (at < end) {
            if (at - chunks.back().begin == chunk_max) {
                const std::size_t lead = at == begin ? 0 : std::min(end - at, chunk_max);
                chunks.push_back({index, static_cast<std::uint16_t>(lead), at, at});
            }
            at = std::min(end, chunks.back().begin + chunk_max);
            chunks.back().end = at;
        }
    }
    return chunks;
}

void hash_chunks(BuiltBatch& batch) {
    std::vector<crypto::Leaf> leaves;
    leaves.reserve(batch.chunks.size());
    for (std::size_t i = 0; i < batch.chunks.size(); ++i) {
        const CutChunk& chunk = batch.chunks[i];
        leaves.push_back(
            {{static_cast<std::uint16_t>(i), chunk.first_message, chunk.lead}, batch.bytes(i)});
    }
    std::vector<crypto::Hash> hashes(leaves.size());
    crypto::hash_leaves(leaves, hashes);
    batch.tree = crypto::PartialTree(hashes);
    batch.root = batch.tree.root();
}

}  // namespace

BuiltBatch build_batch(std::span<const ByteView> payloads, std::size_t topic_size,
                       std::span<const PartType> types) {
    BuiltBatch batch;
    std::size_t size = 0;
    for (const ByteView payload : payloads) size += wire::kMessageOverhead + payload.size();
    batch.body.reserve(size);
    ByteWriter writer(batch.body);
    for (std::size_t i = 0; i < payloads.size(); ++i) {
        const auto type = static_cast<std::uint32_t>(types.empty() ? PartType::payload : types[i]);
        writer.u32(type << kTypeShift | static_cast<std::uint32_t>(payloads[i].size()));
        writer.bytes(payloads[i]);
    }
    // A deeper tree leaves less room per chunk, so try the shallow ones first.
    std::size_t count_max = 1;
    while (count_max < wire::kChunksPerBatchMax &&
           count_max * wire::chunk_bytes_max(topic_size, count_max) < size)
        count_max *= 2;
    batch.chunks = cut(payloads, wire::chunk_bytes_max(topic_size, count_max));
    INSIST(batch.chunks.size() <= wire::kChunksPerBatchMax);
    hash_chunks(batch);
    return batch;
}

BuiltBatch build_record(ByteView body) {
    BuiltBatch batch;
    batch.body.assign(body.begin(), body.end());
    batch.chunks.push_back({0, 0, 0, body.size()});
    hash_chunks(batch);
    return batch;
}

bool split_body(ByteView body, std::vector<ByteView>& payloads) {
    payloads.clear();
    ByteReader reader(body);
    while (!reader.rest().empty()) {
        const std::uint32_t size = reader.u32();
        if (size > wire::kPayloadSizeMax || payloads.size() >= kMessagesPerBatchMax) return false;
        payloads.push_back(reader.bytes(size));
        if (!reader.ok()) return false;
    }
    return !payloads.empty();
}

bool split_mixed_body(ByteView body, std::vector<ByteView>& payloads,
                      std::vector<Section>& sections, ByteView* follows, std::uint64_t* run_seq) {
    payloads.clear();
    sections.clear();
    for (ByteReader reader(body); !reader.rest().empty();) {
        const std::uint32_t head = reader.u32();
        const auto type = static_cast<PartType>(head >> kTypeShift);
        const ByteView part = reader.bytes(head & ((1U << kTypeShift) - 1));
        if (!reader.ok() || part.size() > wire::kPayloadSizeMax) return false;
        if (type == PartType::topic) {
            if (!wire::is_valid_topic(text_of(part))) return false;
            if (!sections.empty() && sections.back().begin == payloads.size()) return false;
            sections.push_back({text_of(part), payloads.size(), payloads.size()});
        } else if (sections.empty()) {
            return false;
        } else if (type == PartType::payload) {
            if (payloads.size() >= kMessagesPerBatchMax) return false;
            payloads.push_back(part);
            ++sections.back().end;
        } else if (type == PartType::headers) {
            if (sections.back().begin < payloads.size()) return false;
            sections.back().headers = part;
        } else if (type == PartType::follows && follows != nullptr) {
            *follows = part;
        } else if (type == PartType::run_seq && run_seq != nullptr) {
            *run_seq = part.size() == sizeof(std::uint64_t) ? ByteReader(part).u64() : 0;
        }
    }
    return !sections.empty() && sections.back().begin < payloads.size();
}

}  // namespace hearsay::gossip
