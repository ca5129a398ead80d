#pragma once

#include <optional>
#include <vector>

#include "wire/codec.h"

// A bundle: consecutive chunks of one batch with one header and one Merkle range proof. It is cut
// into fragments that fill datagrams of any size (docs/decisions/broadcast.md#bundles).
//
//     head_size u16 | chunk_count u8 | proof_count u8 | zero[4] | head[head_size]
//     | hash[32] x proof_count | (first_message u32 | lead u16 | size u16 | bytes) x chunk_count
//
// `head` is a Chunk frame in the packet's codec, without bytes and path. It has the header or the
// uid, the hops, and the index of the first chunk.
namespace hearsay::wire {

// One lost datagram costs a whole bundle, and a relay waits for all of it: 11 KB, or 0.9 ms at
// 100 Mbit/s. Header and proof are 3% of that.
inline constexpr std::size_t kBundleChunksMax = 16;
inline constexpr std::size_t kBundleProofMax = 2 * kPathSizeMax;
inline constexpr std::size_t kBundleSizeMax = 16'384;
inline constexpr std::size_t kBundleSlots = 8;  // under way at once in one direction of a link

struct Bundle {
    std::vector<Chunk> chunks;        // without paths; all but their place and bytes is the same
    std::vector<crypto::Hash> proof;  // crypto::PartialTree::range_proof()
};

// Replaces `out`. False: the codec cannot write the head.
// Precondition: at least one chunk, and the limits above are kept.
bool encode_bundle(const Bundle& bundle, Codec& codec, Bytes& out);
// `bytes` are aligned to 8 and come from a stranger. Views point into them and into `arena`.
bool decode_bundle(ByteView bytes, Codec& codec, FrameArena& arena, Bundle& bundle);

// The extra `fragment`: bundle u16 | offset u16 | bundle_size u16 | bytes
struct Fragment {
    static constexpr std::size_t kHeaderSize = 6;

    std::uint16_t bundle = 0;  // modulo kBundleSlots its slot; differs from the slot's last one
    std::uint16_t offset = 0;
    std::uint16_t bundle_size = 0;
    ByteView bytes;

    bool is_last() const { return offset + bytes.size() == bundle_size; }
};

// Replaces `out` with what stands before the fragment's bytes.
void encode_fragment_header(const Fragment& fragment, Bytes& out);
// nullopt: it is empty or reaches beyond its bundle, or that is over kBundleSizeMax.
std::optional<Fragment> decode_fragment(ByteView bytes);

}  // namespace hearsay::wire
