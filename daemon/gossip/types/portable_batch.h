#pragma once

#include <vector>

#include "base/byte_io.h"
#include "daemon/gossip/types/outputs.h"

// A whole batch or a durable message as bytes that stand alone, with the publisher's signature. So
// a durable queue can store it and pass it on long after the flood has forgotten it.
//
//     0 u8 | signature[64] | publisher[32] | epoch u64 | seq u64 | created_ms u64
//          | lifetime_ms u32 | kind u16 | flags u16 | root[32] | topic_size u8 | topic
//          | count u16 | count x (size u16 | first_message u32 | lead u16) | body
//     1 u8 | the statement of a durable message
//
// A signature is valid for one network. So jobs that were imported from a former one name it:
//     2 u8 | network[32] | the bytes that they had there
namespace hearsay::gossip {

inline constexpr std::uint8_t kPortableFormer = 2;

inline std::optional<crypto::NetworkId> former_network_of(ByteView bytes) {
    ByteReader reader(bytes);
    if (reader.u8() != kPortableFormer) return std::nullopt;
    const auto network = reader.fixed<crypto::NetworkId>();
    return reader.ok() ? std::optional(network) : std::nullopt;
}

struct OpenedBatch {
    OpenedBatch() = default;
    OpenedBatch(const OpenedBatch&) = delete;  // the messages point into it
    OpenedBatch& operator=(const OpenedBatch&) = delete;

    Bytes bytes;
    bool is_kept = false;
    // Whether the messages are for this host. If not, sealed ones are still sealed.
    bool is_readable = false;
    std::vector<Delivery> messages;  // at least one, by their index

    // What the messages point to, beside `bytes`.
    Letter letter;
    Bytes text;
};

}  // namespace hearsay::gossip
