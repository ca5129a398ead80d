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

    // For so long after it was read, further changes of its values are collected. Each change of a
    // view makes every member send a marker, so the hub of a star would otherwise get markers in
    // the square of its members when their workers start together.
    Duration pause() const;
};

struct Rosters {
    std::map<std::string, Roster> by_group;
    std::map<std::string, Roster> by_queue;
    std::set<crypto::NodeId> retired;
    // The keys of values that count no longer, as their hosts are forgotten or have lost a role.
    std::set<std::string> abandoned;
    gossip::Snapshot snapshot;
    gossip::KeepingSnapshot keeping;
    // The place of each host in `snapshot.members`, and in `keeping.hosts`.
    std::map<crypto::NodeId, std::size_t> member_places;
    std::map<crypto::NodeId, std::size_t> decided_places;

    // An empty one if no value names it.
    const Roster& of(const GroupName& name) const;
    // These three return null for a host that is not listed.
    const gossip::MemberSnapshot* member(const crypto::NodeId& host) const;
    const gossip::KeepingSnapshot::Host* decided_on(const crypto::NodeId& host) const;
    // `prefix` is how the text of the host's key begins.
    const crypto::NodeId* host_with_prefix(const std::string& prefix) const;
    // Whether the ACLs of the network let that host into that group or queue.
    bool admits(const crypto::NodeId& host, const GroupName& group) const;
};

// Reads the rosters of groups, or those of queues, from the values of the network. A roster takes
// time only for its own values, and a value is parsed only when its text has changed.
class RosterReader {
public:
    struct Counts {
        std::uint64_t read = 0;  // values that name a member or pass a record on
        std::uint64_t parsed = 0;
    };

    RosterReader(const NodePort& node, bool reads_queues)
        : node_(node), reads_queues_(reads_queues) {}

    // The result has no other group or queue.
    Rosters read(const std::set<std::string>& names);
    Rosters read_all();
    const Counts& counts() const { return counts_; }

private:
    // It has neither a group nor a queue if the text is malformed.
    struct Parsed {
        std::string text;
        std::optional<api::GroupRecord> group{};
        std::optional<api::QueueValue> queue{};
    };
    using ParsedByHost = std::map<crypto::NodeId, Parsed>;

    Parsed parse(const std::string& text);
    void read_members(const GroupName& name, Rosters& rosters);

    const NodePort& node_;
    bool reads_queues_;
    std::map<std::string, ParsedByHost> parsed_;  // by name, as each roster was last read
    Counts counts_;
};

MemberId member_id(const crypto::NodeId& host, std::uint64_t epoch, std::uint64_t left);
// The epoch in that id, if it is of that host. Otherwise the result is any number below 2^48.
std::uint64_t epoch_in(MemberId member, const crypto::NodeId& host);

// The living members by their labels. `own_workers`: this host's value may lag behind a worker that
// has just come or gone.
std::vector<api::GroupHost> list_hosts(const Roster& roster, const crypto::NodeId& self,
                                       std::optional<std::uint64_t> own_workers,
                                       MemberNames& names);

// Rosters::admits(), for a caller that has read no rosters.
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
