#pragma once

#include "crypto/hash.h"

namespace hearsay::crypto {

// The part of a batch's Merkle tree (hash.h) that is known to lead to its root.
//
// Paths of one tree share most of their hashes: of 64 chunks that come in order each has about one
// node to hash, where its path alone would need six; and all paths together take 64 bytes for each
// leaf, whatever the depth.
class PartialTree {
public:
    PartialTree() = default;
    // Only its root.
    PartialTree(std::size_t count, const Hash& root);
    // All of it. Precondition: leaves is not empty.
    explicit PartialTree(std::span<const Hash> leaves);
    // What one leaf and its path tell, root included. nullopt when they do not fit a tree of
    // `count` leaves, as merkle_root_from_path().
    static std::optional<PartialTree> from_path(const Hash& leaf, std::size_t index,
                                                std::size_t count, std::span<const Hash> path);
    // The same of consecutive leaves, from the index `first`, and their range_proof().
    static std::optional<PartialTree> from_range(std::span<const Hash> leaves, std::size_t first,
                                                 std::size_t count, std::span<const Hash> proof);

    const Hash& root() const { return root_; }
    // Whether they lead to the root too; if so they are known from now on, else nothing changes.
    // The path may end where a node is known.
    bool prove(const Hash& leaf, std::size_t index, std::span<const Hash> path);
    // The audit path of a leaf that is known, in `space`, which must hold it.
    std::span<const Hash> path(std::size_t index, std::span<Hash> space) const;
    // As prove(), for consecutive leaves. What the proof has above a known node is not looked at.
    bool prove_range(std::span<const Hash> leaves, std::size_t first, std::span<const Hash> proof);
    // For `count` known leaves from `first`. Level by level from the leaves upwards, it has the
    // sibling on the left of the range, then the one on its right, where the range lacks them.
    void range_proof(std::size_t first, std::size_t count, std::vector<Hash>& proof) const;
    std::size_t byte_count() const { return (nodes_.size() + 1) * Hash::kSize; }

private:
    // Up to the root or a known node; the last of `found` is that one. False: the proof is short.
    using Found = std::vector<std::pair<std::size_t, Hash>>;  // by place
    bool climb_range(std::span<const Hash> leaves, std::size_t first, std::span<const Hash>& proof,
                     Found& found) const;
    void keep(const Found& found);
    const Hash& node_at(std::size_t place) const {
        return place == nodes_.size() ? root_ : nodes_[place];
    }

    Hash root_;
    // Those below the root, none for a batch of one chunk. Level by level, the leaves first; zero:
    // not known. Invariant: of a node that is known, the sibling and all above are known too.
    std::vector<Hash> nodes_;
    std::size_t count_ = 0;
};

}  // namespace hearsay::crypto
