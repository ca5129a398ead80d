#pragma once

#include "crypto/hash.h"

// The hashes of a Merkle tree, several at a time where the processor has vector instructions.
namespace hearsay::crypto {

struct Leaf {
    LeafPosition position;
    ByteView bytes;
};

// How many inputs this processor hashes at once: 8 with AVX-512, 4 with AVX2, otherwise 1.
std::size_t hash_lanes();

// leaf_hash() of each. Neighbours of one length are hashed together.
// Precondition: as many hashes as leaves, and `lanes` is 1, 4 or 8, and at most hash_lanes().
void hash_leaves(std::span<const Leaf> leaves, std::span<Hash> hashes,
                 std::size_t lanes = hash_lanes());

// The level above `nodes`: merkle_node() of each pair, and an odd last node as it is.
// Precondition: `parents` has that size, and either lies apart from `nodes` or begins with them.
void hash_level(std::span<const Hash> nodes, std::span<Hash> parents,
                std::size_t lanes = hash_lanes());

}  // namespace hearsay::crypto
