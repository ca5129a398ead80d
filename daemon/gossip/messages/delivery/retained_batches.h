#pragma once

#include <list>
#include <memory>
#include <unordered_map>

#include "daemon/gossip/store/chunk_store.h"
#include "daemon/gossip/types/replay.h"

namespace hearsay::gossip {

// Keeps the content of each LeavingBatch while somebody holds that. Only this host's readers get
// such a batch. To its neighbours it has left the store.
//
// Bound: with the store, a quarter more than `limits.store`. Beyond it the first to have left goes.
class RetainedBatches {
public:
    RetainedBatches(const Core& core, const ChunkStore& store)
        : core_(core), store_(store), table_(std::make_shared<Table>(core.hash_key)) {}

    bool is_on() const { return is_on_; }
    // Takes the chunks out of `batch`.
    void add(StoredBatch& batch, LeavingBatch leaving);
    // Returns those that were added since the last call. Unless it `retains`, none is from now on.
    LeavingBatches take_new(bool retains);
    void note_ordered(const crypto::Uid& uid, const Position& position);
    // Null: it is not retained.
    const StoredBatch* find(const crypto::Uid& uid) const;
    // Whether it has expired, and is still there only because a holder has taken it.
    bool is_held_over(const crypto::Uid& uid) const;
    // To be called when the store may have grown.
    void keep_bound();

private:
    struct Retained {
        StoredBatch batch;
        LeavingBatch* leaving;
        bool is_new = true;  // take_new() has not returned it yet
    };
    struct Table {
        explicit Table(const crypto::ShortHashKey& key) : by_uid(16, KeyedHash{key}) {}
        ~Table() {
            for (const Retained& one : batches) one.leaving->is_lost = true;
        }
        void erase(const crypto::Uid& uid);

        std::list<Retained> batches;  // as they have left
        std::unordered_map<crypto::Uid, std::list<Retained>::iterator, KeyedHash> by_uid;
        std::uint64_t bytes = 0;
    };

    const Core& core_;
    const ChunkStore& store_;
    std::shared_ptr<Table> table_;  // a holder may outlive the engine
    LeavingBatches new_;            // ends first, and takes its batches out of the table
    bool is_on_ = false;
};

}  // namespace hearsay::gossip
