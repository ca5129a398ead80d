#pragma once

#include <set>

#include "daemon/gossip/types/keeping.h"
#include "daemon/gossip/types/snapshot.h"

namespace hearsay::host {

// The members that must not replace an offline host of their name. A name alone is no proof of a
// reinstall: two new machines are often both called "debian". A member is not among them if it has
// the address of an offline namesake, or if a person has accepted it after its namesakes had
// joined.
std::set<crypto::NodeId> mere_namesakes(const gossip::Snapshot& snapshot,
                                        const gossip::KeepingSnapshot& keeping);

}  // namespace hearsay::host
