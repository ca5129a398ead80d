#pragma once

#include "api/sync.h"
#include "daemon/gossip/types/sync.h"

namespace hearsay::host {

// The key "complete" of a listing: whether what it lacks does not exist.
constexpr bool is_complete(gossip::SyncStage stage) { return stage == gossip::SyncStage::current; }

inline api::Sync listed_sync(const gossip::SyncStatus& sync) {
    const auto listed = [](gossip::SyncStage stage) {
        return api::from_word<api::SyncStage>(name_of(stage));
    };
    return {listed(sync.overall()), listed(sync.members), listed(sync.access), listed(sync.values),
            listed(sync.kept)};
}

}  // namespace hearsay::host
