#pragma once

#include "api/queue_record.h"
#include "daemon/messaging/groups/hidden_topics.h"
#include "daemon/messaging/groups/view.h"
#include "daemon/messaging/hosts/member_names.h"
#include "daemon/messaging/port/node_port.h"
#include "daemon/messaging/port/program.h"

namespace hearsay::host {

// What the values of the network say about one group or queue.
struct Roster {
    struct Record {
        crypto::NodeId host;
        bool is_alive = false;
        bool is_member = false;
        api::QueueRecord queue;
    };

    std::vector<GroupMember> members;  // of hosts that the ACLs admit, alive or not
    // Of a group.
    WallTime began{UINT64_MAX};  // the earliest that any of them names
    std::set<std::string> topics;
    std::map<crypto::NodeId, std::vector<std::string>> topics_by_host;
    HiddenTopics hidden;
    // Of a queue.
    std::vector<Record> records;
    std::vector<crypto::NodeId> unrecallable;  // living hosts with a worker that takes no recalls
    std::set<crypto::NodeId>
        leavers;  // they have unset their record and gone, as by `network leave`
    std::map<crypto::NodeId, std::string> released;  // the texts under api::kReleasedSuffix
    // The texts under api::kStateSuffix, of living hosts.
    std::map<crypto::NodeId, std::string> states;
};

struct Rosters {
    std::map<std::string, Roster> by_group;
    std::map<std::string, Roster> by_queue;
    std::set<crypto::NodeId> retired;
    // The keys of values that count no longer, as their hosts are forgotten or have lost a role.
    std::set<std::string> abandoned;
    gossip::Snapshot snapshot;
    gossip::KeepingSnapshot keeping;
    // For so long further changes of values are collected. Reading all values after each change
    // would take time in the square of their number when many workers start.
    Duration pause{};

    // An empty one if no value names it.
    const Roster& of(const GroupName& name) const;
    const gossip::MemberSnapshot* member(const crypto::NodeId& host) const;
};

MemberId member_id(const crypto::NodeId& host, std::uint64_t epoch, std::uint64_t left);
// The epoch in that id, if it is of that host. Otherwise the result is any number below 2^48.
std::uint64_t epoch_in(MemberId member, const crypto::NodeId& host);

// Takes time in the number of values and members. `only_queues`: it reads no other queue or group.
Rosters read_rosters(const NodePort& node, const std::set<std::string>* only_queues = nullptr);

// The living members by their labels. `own_workers`: this host's value may lag behind a worker that
// has just come or gone.
std::vector<api::GroupHost> list_hosts(const Roster& roster, const crypto::NodeId& self,
                                       std::optional<std::uint64_t> own_workers,
                                       MemberNames& names);

// Whether the ACLs of the network let that host into that group or queue.
bool may_join(const gossip::KeepingSnapshot& keeping, const crypto::NodeId& host,
              const GroupName& group);

// Of the values with its counts.
std::string state_key(const GroupName& group);

// What a host knows of the other hosts, and so of the other members of its groups and queues.
enum class Others : std::uint8_t {
    none,     // Nothing suggests that there are any.
    awaited,  // It is catching up.
    known,    // It has their values, or has given up waiting for them.
};
Others others_of(const NodePort& node, const Rosters& rosters);

}  // namespace hearsay::host
