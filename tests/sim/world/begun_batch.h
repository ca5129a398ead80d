#pragma once

#include "base/insist.h"
#include "daemon/gossip/messages/batch/batch_body.h"

namespace hearsay::sim {

// The first chunk of a batch that is said to have `chunk_count` of them and never gets another: its
// audit path is made up, and the root it leads to is the one to sign. Bodies of such batches are
// said to have kBegunBodySize bytes.
inline constexpr std::uint32_t kBegunBodySize = 100'000;

inline gossip::BuiltBatch begin_batch(ByteView payload, std::size_t topic_size,
                                      std::size_t chunk_count) {
    gossip::BuiltBatch built = gossip::build_batch({&payload, 1}, topic_size);
    crypto::Hash made_up;
    made_up.bytes.fill(1);
    const std::vector<crypto::Hash> path(crypto::merkle_path_size(0, chunk_count), made_up);
    const auto tree = crypto::PartialTree::from_path(crypto::leaf_hash({0, 0, 0}, built.bytes(0)),
                                                     0, chunk_count, path);
    INSIST(tree.has_value());
    built.tree = *tree;
    built.root = tree->root();
    return built;
}

}  // namespace hearsay::sim
