#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <unordered_map>

#include "daemon/gossip/core/core.h"

namespace hearsay::gossip {

struct StoredBatch;

// Which batch leaves a full store: the oldest of the publisher whose batches take most (max-min
// fairness). So a member that floods, or that begins messages of 4,096 chunks and never ends them,
// pushes out its own and nobody else's, and what a quiet publisher has said stays until it expires.
//
// Shares are compared in steps of 1/64 of the store, so that few batches move their publisher in
// the order. Of publishers in the same step the first to come loses first.
//
// Batches of one publisher are a list through the batches themselves, so a place here costs its
// publisher some hundred bytes and a batch three pointers.
class StoreShares {
public:
    struct Share {
        crypto::NodeId publisher;
        std::uint64_t bytes = 0;
        std::uint64_t step = 0;    // what it is ordered by
        std::uint64_t number = 0;  // falls with each new publisher
        StoredBatch* oldest = nullptr;
        StoredBatch* newest = nullptr;
    };
    // In each batch.
    struct Place {
        Share* share = nullptr;
        StoredBatch* older = nullptr;
        StoredBatch* newer = nullptr;
    };

    StoreShares(std::uint64_t bytes_max, const crypto::ShortHashKey& hash_key)
        : step_size_(bytes_max / 64 + 1), shares_(16, KeyedHash{hash_key}) {}

    // As the newest of its publisher, with the bytes it takes now.
    void add(StoredBatch& batch);
    // It has grown by so much.
    void grow(const StoredBatch& batch, std::size_t bytes);
    void remove(StoredBatch& batch);
    // The next to leave, never `keep`; nullptr when there is no other.
    StoredBatch* next_out(const StoredBatch& keep) const;

    std::size_t publishers() const { return shares_.size(); }
    // The bytes of all; aborts when a list or the order contradicts itself.
    std::uint64_t check_invariants() const;

private:
    void reorder(Share& share);

    std::uint64_t step_size_;
    std::uint64_t next_number_ = UINT64_MAX;
    std::unordered_map<crypto::NodeId, Share, KeyedHash> shares_;
    std::map<std::pair<std::uint64_t, std::uint64_t>, Share*> order_;  // by step, then number
};

}  // namespace hearsay::gossip
