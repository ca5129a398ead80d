#pragma once

#include <vector>

#include "base/bytes.h"
#include "crypto/partial_tree.h"
#include "wire/limits.h"

namespace hearsay::gossip {

// Between messages and the body of a batch: repeat(length u32 | payload), cut into chunks.

// In a mixed batch the highest byte of each length says what follows.
enum class PartType : std::uint8_t {
    payload = 0,
    topic = 1,    // of the payloads behind it; the body begins with one
    headers = 2,  // of the same payloads; between them and their topic
    follows = 3,  // behind the first topic: see PublisherOrder
    run_seq = 4,  // likewise: Delivery::run_seq, as a u64
    // Others are of later versions, and skipped.
};

struct CutChunk {
    std::uint32_t first_message = 0;  // index of the message its bytes begin in or with
    std::uint16_t lead = 0;           // leading bytes that continue a message begun earlier
    std::size_t begin = 0;            // in the body
    std::size_t end = 0;
};

struct BuiltBatch {
    Bytes body;
    std::vector<CutChunk> chunks;
    crypto::Hash root;
    crypto::PartialTree tree;

    ByteView bytes(std::size_t chunk) const {
        return ByteView(body).subspan(chunks[chunk].begin, chunks[chunk].end - chunks[chunk].begin);
    }
};

// Fills chunks to the last byte, wherever in a message that is: a batch is delivered when it is
// whole, so a cut between messages would bring nobody anything sooner, and small messages would
// leave a tenth of each chunk empty.
// Precondition: each payload at most wire::kPayloadSizeMax, their body at most kBodySizeMax.
// `types`: one for each of `payloads`, or none.
BuiltBatch build_batch(std::span<const ByteView> payloads, std::size_t topic_size,
                       std::span<const PartType> types = {});

// A record's body is one chunk as it is, without lengths.
BuiltBatch build_record(ByteView body);

// The payloads in a body; false when it is not exactly a list of one or more messages within the
// limits. Views into `body`.
bool split_body(ByteView body, std::vector<ByteView>& payloads);

// Consecutive messages of one topic, with the same headers.
struct Section {
    std::string_view topic;
    std::size_t begin = 0;  // index of the first
    std::size_t end = 0;
    ByteView headers{};
};
// The same for a mixed batch, none of whose sections may be empty. The last two get those parts.
bool split_mixed_body(ByteView body, std::vector<ByteView>& payloads,
                      std::vector<Section>& sections, ByteView* follows = nullptr,
                      std::uint64_t* run_seq = nullptr);

inline constexpr std::size_t kMessagesPerBatchMax = 16'384;

}  // namespace hearsay::gossip
