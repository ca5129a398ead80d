#pragma once

#include <vector>

#include "crypto/leaves/leaf_hashes.h"
#include "wire/frame.h"

namespace hearsay::gossip {

// Hashes of the chunks of one datagram, made together before they are handled one by one: several
// at once take less than half of the time.
class LeavesAhead {
public:
    void begin() {
        leaves_.clear();
        hashes_.clear();
    }
    void add(const wire::Chunk& chunk) {
        leaves_.push_back({{chunk.index, chunk.first_message, chunk.lead}, chunk.bytes});
    }
    void hash() {
        hashes_.resize(leaves_.size());
        crypto::hash_leaves(leaves_, hashes_);
    }
    crypto::Hash of(const wire::Chunk& chunk) const {
        const crypto::LeafPosition position{chunk.index, chunk.first_message, chunk.lead};
        for (std::size_t i = 0; i < hashes_.size(); ++i) {
            const crypto::Leaf& leaf = leaves_[i];
            if (leaf.bytes.data() == chunk.bytes.data() &&
                leaf.bytes.size() == chunk.bytes.size() && leaf.position == position)
                return hashes_[i];
        }
        return crypto::leaf_hash(position, chunk.bytes);
    }

private:
    std::vector<crypto::Leaf> leaves_;
    std::vector<crypto::Hash> hashes_;
};

}  // namespace hearsay::gossip
