#include "wire/bundle.h"

#include <array>

#include "base/byte_io.h"
#include "wire/frame_limits.h"

namespace hearsay::wire {

bool encode_bundle(const Bundle& bundle, Codec& codec, Bytes& out) {
    Chunk first = bundle.chunks.front();
    first.bytes = {};
    first.first_message = first.lead = 0;
    alignas(8) std::array<std::uint8_t, kFrameSizeMax> head;
    const std::size_t head_size = codec.encode(first, head);
    out.clear();
    ByteWriter writer(out);
    writer.u16(static_cast<std::uint16_t>(head_size));
    writer.u8(static_cast<std::uint8_t>(bundle.chunks.size()));
    writer.u8(static_cast<std::uint8_t>(bundle.proof.size()));
    writer.u32(0);
    writer.bytes(ByteView(head).first(head_size));
    for (const crypto::Hash& hash : bundle.proof) writer.bytes(hash.view());
    for (const Chunk& chunk : bundle.chunks) {
        writer.u32(chunk.first_message);
        writer.u16(chunk.lead);
        writer.u16(static_cast<std::uint16_t>(chunk.bytes.size()));
        writer.bytes(chunk.bytes);
    }
    return head_size > 0 && out.size() <= kBundleSizeMax;
}

bool decode_bundle(ByteView bytes, Codec& codec, FrameArena& arena, Bundle& bundle) {
    ByteReader reader(bytes);
    const std::size_t head_size = reader.u16();
    const std::size_t chunk_count = reader.u8();
    const std::size_t proof_count = reader.u8();
    if (reader.u32() != 0 || head_size == 0 || head_size > kFrameSizeMax || chunk_count == 0 ||
        chunk_count > kBundleChunksMax || proof_count > kBundleProofMax)
        return false;
    const ByteView head = reader.bytes(head_size);
    Frame frame;
    if (!reader.ok() || !codec.decode(head, arena, frame)) return false;
    Chunk* const chunk = std::get_if<Chunk>(&frame);
    if (chunk == nullptr || !chunk->bytes.empty() || !chunk->path.empty() ||
        chunk->index + chunk_count > kChunksPerBatchMax)
        return false;
    bundle.proof.resize(proof_count);
    for (crypto::Hash& hash : bundle.proof) hash = reader.fixed<crypto::Hash>();
    bundle.chunks.clear();
    for (; bundle.chunks.size() < chunk_count; ++chunk->index) {
        chunk->first_message = reader.u32();
        chunk->lead = reader.u16();
        chunk->bytes = reader.bytes(reader.u16());
        if (!keeps_limits(frame)) return false;
        bundle.chunks.push_back(*chunk);
    }
    return reader.at_end();
}

void encode_fragment_header(const Fragment& fragment, Bytes& out) {
    out.clear();
    ByteWriter writer(out);
    writer.u16(fragment.bundle);
    writer.u16(fragment.offset);
    writer.u16(fragment.bundle_size);
}

std::optional<Fragment> decode_fragment(ByteView bytes) {
    ByteReader reader(bytes);
    Fragment fragment;
    fragment.bundle = reader.u16();
    fragment.offset = reader.u16();
    fragment.bundle_size = reader.u16();
    fragment.bytes = reader.rest();
    if (fragment.bytes.empty() || fragment.bundle_size > kBundleSizeMax ||
        fragment.offset + fragment.bytes.size() > fragment.bundle_size)
        return std::nullopt;
    return fragment;
}

}  // namespace hearsay::wire
