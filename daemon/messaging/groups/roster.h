#pragma once

#include "api/groups.h"
#include "daemon/messaging/groups/view.h"
#include "daemon/messaging/port/node_port.h"

namespace hearsay::host {

// What the values of the network say about one group.
struct Roster {
    std::vector<GroupMember> members;  // of hosts that the ACLs admit, alive or not
    WallTime began{UINT64_MAX};        // the earliest that any of them names
    std::set<std::string> topics;
};

struct Rosters {
    std::map<std::string, Roster> by_group;
    crypto::NodeId self;
    std::uint64_t epoch = 0;
    bool is_alone = true;  // no other host is known, alive or not
};

MemberId member_id(const crypto::NodeId& host, std::uint64_t epoch, std::uint64_t left);
// Takes time in the number of values and members.
Rosters read_rosters(const NodePort& node);
// Whether the ACLs of the network let that host into that group.
bool may_join(const gossip::KeepingSnapshot& keeping, const crypto::NodeId& host,
              const std::string& group);
// The key of the group's values, which is also the topic of its updates.
std::string group_key(std::string_view group);

}  // namespace hearsay::host
