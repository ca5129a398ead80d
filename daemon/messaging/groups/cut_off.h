#pragma once

#include "daemon/gossip/types/snapshot.h"
#include "daemon/messaging/groups/view.h"

namespace hearsay::host {

// api::time_since_cut_off() for the daemon's own list of members.
std::optional<Duration> time_since_cut_off(const gossip::Snapshot& snapshot);

// Notices that this host was suddenly left with fewer than half of the network, and that a host of
// the queue is among the lost ones. One broken link is likelier than several crashes at once, so
// the others are probably still working on the backlog.
class CutOff {
public:
    using IsKnown = std::function<bool(const crypto::NodeId&)>;

    // `members` are the hosts of the queue, alive or not. `is_known` is false for a forgotten host.
    void follow(const gossip::Snapshot& snapshot, const std::vector<GroupMember>& members,
                const IsKnown& is_known, Now now);
    // Ends the wait. Only the loss of a further host begins another.
    void end() { since_.reset(); }
    // When this host last heard from the lost hosts, or nullopt if it is not cut off.
    std::optional<WallTime> since() const { return since_; }
    // Whether an outage could cut this host off now. One host of two is never in a minority.
    bool is_possible() const { return is_possible_; }

    void save(ByteWriter& writer) const;
    void restore(ByteReader& reader);

private:
    std::set<crypto::NodeId> lost_;  // after a restart the list of members lacks these hosts
    std::optional<WallTime> since_;
    bool is_possible_ = false;
};

}  // namespace hearsay::host
