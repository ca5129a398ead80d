#pragma once

#include <optional>
#include <vector>

#include "crypto/ids.h"
#include "wire/limits.h"

// What a direct link carries: batches of letters for the host at its other end, cut into segments.
// Fixed layout, little-endian, independent of any codec.
//
//     segment: batch u32 | batch_size u32 | index u16 | bytes
//     batch:   signature[64] | body
//     body:    repeat(nonce u64 | created_ms u64 | topic_size u8 | topic | letter_size u16 | letter
//                     | payload_size u32 | payload)
//     signed:  label[32] "hearsay/v1/direct/batch" | network_id[32] | sender[32] | recipient[32]
//              | session u64 (the recipient's) | batch u32 | BLAKE2b-256(body)
//
// The segments of Extra::unsigned_segment make up a batch that is only a body.
//
// The segments of Extra::routed_segment make up one batch of a route, which its publisher has
// signed:
//
//     batch:   age_ms u32 | as daemon/gossip/types/portable_batch.h has it
namespace hearsay::wire {

inline constexpr std::size_t kSegmentHeaderSize = 10;
// Of the bytes of every segment but a batch's last.
inline constexpr std::size_t kSegmentSize = kFrameSizeMax - kSegmentHeaderSize;
// A routed batch also says where each of its chunks is cut, in 8 bytes.
inline constexpr std::size_t kDirectBatchSizeMax = kBodySizeMax + 8 * kChunksPerBatchMax + 1024;

constexpr std::size_t segment_count(std::size_t batch_size) {
    return (batch_size + kSegmentSize - 1) / kSegmentSize;
}

struct Segment {
    std::uint32_t batch = 0;  // from 1 in each direction of a link
    std::uint32_t batch_size = 0;
    std::uint16_t index = 0;
    ByteView bytes;
};

// Precondition: index < segment_count(batch.size()).
void encode_segment(std::uint32_t number, ByteView batch, std::uint16_t index, Bytes& out);
// nullopt: its numbers do not agree with each other or with the limits.
std::optional<Segment> decode_segment(ByteView frame, bool is_signed = true);

struct DirectEntry {
    std::uint64_t nonce = 0;  // see direct_uid()
    std::uint64_t created_ms = 0;
    std::string_view topic;
    ByteView letter;
    ByteView payload;
};

void append_direct_entry(const DirectEntry& entry, Bytes& body);
// Views into `body`. False: it is not exactly a list of entries within the limits.
bool split_direct_body(ByteView body, std::vector<DirectEntry>& entries);

struct DirectOrigin {
    crypto::NodeId sender;
    crypto::NodeId recipient;
    std::uint64_t session = 0;
    std::uint32_t batch = 0;
};
Bytes direct_signed_bytes(const crypto::NetworkId& network, const DirectOrigin& origin,
                          ByteView body);

// The uid in the id of a letter, whose index is 0. It does not depend on how the letter travels,
// and no host can make one that another host has made.
crypto::Uid direct_uid(const crypto::NodeId& sender, std::uint64_t nonce);

}  // namespace hearsay::wire
