#pragma once

#include <set>
#include <span>
#include <vector>

#include "daemon/gossip/types/inputs.h"

namespace hearsay::gossip {

// Chooses the addresses that this host's presence names. Up to kOwnAddressesMax are all named, in
// the order of their interfaces. Of more, these come first:
//
//   1. those at which a link has opened, which are known to work
//   2. one of each family for each other interface
//   3. the rest
//
// Within each group bridges come last, since most lead only to this host's containers. An address
// stays in the first group when its link closes, so that it is still named when the seed has gone.
class AnnouncedAddresses {
public:
    static constexpr std::size_t kUsedMax = 512;

    // Returns whether a link has not used this address of the host before.
    bool note_used(const Endpoint& local);
    std::vector<Endpoint> choose(std::span<const Interface> interfaces, std::uint16_t port) const;

private:
    std::set<Endpoint> used_;
};

}  // namespace hearsay::gossip
