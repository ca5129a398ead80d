#include "daemon/gossip/messages/batch/chunk_proofs.h"

#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

crypto::Leaf leaf_of(const wire::Chunk& chunk) {
    return {{chunk.index, chunk.first_message, chunk.lead}, chunk.bytes};
}

}  // namespace

void ChunkProofs::begin() {
    leaves_.clear();
    hashes_.clear();
}

void ChunkProofs::add(const wire::Chunk& chunk) { leaves_.push_back(leaf_of(chunk)); }

void ChunkProofs::hash() {
    hashes_.resize(leaves_.size());
    crypto::hash_leaves(leaves_, hashes_);
}

void ChunkProofs::begin_bundle(const wire::Bundle& bundle) {
    bundle_ = &bundle;
    bundle_hashes_.clear();
}

bool ChunkProofs::is_consistent(const wire::Chunk& chunk) const {
    return bundle_ != nullptr ? wire::is_consistent_but_path(chunk.header, chunk)
                              : wire::is_consistent(chunk.header, chunk);
}

bool ChunkProofs::has_short_path(const wire::Chunk& chunk, std::size_t chunk_count) const {
    return bundle_ == nullptr && !chunk.has_header &&
           chunk.path.size() < crypto::merkle_path_size(chunk.index, chunk_count);
}

std::optional<crypto::PartialTree> ChunkProofs::tree_of(const wire::Chunk& chunk) {
    const std::size_t count = chunk.header.chunk_count;
    if (bundle_ == nullptr)
        return crypto::PartialTree::from_path(hash_of(chunk), chunk.index, count, chunk.path);
    return crypto::PartialTree::from_range(bundle_hashes(), bundle_->chunks.front().index, count,
                                           bundle_->proof);
}

bool ChunkProofs::prove(crypto::PartialTree& tree, const wire::Chunk& chunk) {
    if (bundle_ == nullptr) return tree.prove(hash_of(chunk), chunk.index, chunk.path);
    const std::size_t first = bundle_->chunks.front().index;
    // The first chunk that needs the proof makes the leaves of the others known.
    return tree.prove(bundle_hashes()[chunk.index - first], chunk.index, {}) ||
           tree.prove_range(bundle_hashes(), first, bundle_->proof);
}

crypto::Hash ChunkProofs::hash_of(const wire::Chunk& chunk) const {
    const crypto::Leaf wanted = leaf_of(chunk);
    for (std::size_t i = 0; i < hashes_.size(); ++i) {
        const crypto::Leaf& leaf = leaves_[i];
        if (leaf.bytes.data() == wanted.bytes.data() && leaf.bytes.size() == wanted.bytes.size() &&
            leaf.position == wanted.position)
            return hashes_[i];
    }
    return crypto::leaf_hash(wanted.position, wanted.bytes);
}

std::span<const crypto::Hash> ChunkProofs::bundle_hashes() {
    if (bundle_hashes_.empty()) {
        bundle_leaves_.clear();
        for (const wire::Chunk& chunk : bundle_->chunks) bundle_leaves_.push_back(leaf_of(chunk));
        bundle_hashes_.resize(bundle_leaves_.size());
        crypto::hash_leaves(bundle_leaves_, bundle_hashes_);
    }
    return bundle_hashes_;
}

}  // namespace hearsay::gossip
