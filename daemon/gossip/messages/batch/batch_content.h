#pragma once

#include "daemon/gossip/messages/batch/batch_body.h"
#include "daemon/gossip/store/chunk_store.h"

namespace hearsay::gossip {

// The messages of a whole batch. It can be used again, and keeps its memory.
struct BatchContent {
    std::vector<ByteView> payloads;
    std::vector<Section> sections;  // one, unless the batch is mixed
    std::optional<Letter> letter;   // of an addressed batch
    ByteView letter_bytes;
    ByteView follows;  // PartType::follows
    std::uint64_t run_seq = 0;  // PartType::run_seq

    // Copies the batch into `memory`, which all views point to, so that they outlast the batch.
    // False: its body is malformed.
    bool read(const StoredBatch& batch, Bytes& memory);
    // Without a copy: the views point to `topic` and `body`.
    bool read(const wire::BatchHeader& header, std::string_view topic, ByteView body);
    // The bytes that it takes in the body of a mixed batch.
    std::size_t size_of(const Section& section) const;
};

}  // namespace hearsay::gossip
