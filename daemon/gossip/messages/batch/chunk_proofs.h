#pragma once

#include <optional>
#include <vector>

#include "crypto/leaves/leaf_hashes.h"
#include "crypto/partial_tree.h"
#include "wire/bundle.h"

namespace hearsay::gossip {

// Ties a chunk to its batch's Merkle root: by its own path, or by the proof of its bundle.
//
// Leaves are hashed together, which takes less than half of the time: those of a datagram before
// its frames are handled, those of a bundle when the first is needed. So duplicates cost no hash.
class ChunkProofs {
public:
    // A datagram: add() its new chunks, then hash().
    void begin();
    void add(const wire::Chunk& chunk);
    void hash();

    // Until end_bundle() all chunks are of this bundle.
    void begin_bundle(const wire::Bundle& bundle);
    void end_bundle() { bundle_ = nullptr; }

    // Whether the chunk agrees with its header, and has as much proof as it needs.
    bool is_consistent(const wire::Chunk& chunk) const;
    // A path that leans on earlier chunks, which may have been lost.
    bool has_short_path(const wire::Chunk& chunk, std::size_t chunk_count) const;
    // What its proof tells, root included. nullopt: the proof does not fit its header.
    std::optional<crypto::PartialTree> tree_of(const wire::Chunk& chunk);
    // As PartialTree::prove().
    bool prove(crypto::PartialTree& tree, const wire::Chunk& chunk);

private:
    crypto::Hash hash_of(const wire::Chunk& chunk) const;
    std::span<const crypto::Hash> bundle_hashes();

    std::vector<crypto::Leaf> leaves_;
    std::vector<crypto::Hash> hashes_;
    const wire::Bundle* bundle_ = nullptr;
    std::vector<crypto::Leaf> bundle_leaves_;
    std::vector<crypto::Hash> bundle_hashes_;  // empty: not needed yet
};

}  // namespace hearsay::gossip
