#include "daemon/messaging/groups/roster.h"

#include <algorithm>

#include "api/names.h"
#include "config/text/acl.h"
#include "daemon/messaging/port/glob.h"

namespace hearsay::host {

MemberId member_id(const crypto::NodeId& host, std::uint64_t epoch, std::uint64_t left) {
    return std::max<MemberId>(gossip::first_bytes_of(host) + epoch + (left << 48), 1);
}

std::string group_key(std::string_view group) {
    return std::string(api::kGroupPrefix).append(group);
}

bool may_join(const gossip::KeepingSnapshot& keeping, const crypto::NodeId& host,
              const std::string& group) {
    const auto listed = std::ranges::find(keeping.hosts, host, &gossip::KeepingSnapshot::Host::id);
    const std::vector<std::string> none;
    return config::acls_allow(keeping.rules, listed == keeping.hosts.end() ? none : listed->roles,
                              group_key(group));
}

Rosters read_rosters(const NodePort& node) {
    const gossip::Snapshot snapshot = node.snapshot();
    // A value that was set before its host lost a role still stands.
    const gossip::KeepingSnapshot keeping = node.keeping();
    Rosters rosters{{}, snapshot.self, snapshot.epoch, snapshot.members.size() <= 1};
    for (const gossip::Value* const value : node.values()) {
        if (!value->key.starts_with(api::kGroupPrefix)) continue;
        const std::string name = value->key.substr(api::kGroupPrefix.size());
        const auto host =
            std::ranges::find(snapshot.members, value->host, &gossip::MemberSnapshot::id);
        api::GroupRecord record;
        if (host == snapshot.members.end() || !api::read_fields(value->text, record).empty() ||
            !may_join(keeping, value->host, name))
            continue;
        Roster& roster = rosters.by_group[name];
        roster.members.push_back({.host = value->host,
                                  .id = member_id(value->host, record.epoch, record.left),
                                  .stamp = value->since_ms,
                                  .workers = std::min<std::uint64_t>(record.workers, UINT16_MAX),
                                  .is_leaf = host->is_leaf && !host->is_auto_leaf,
                                  .is_alive = !host->is_gone() && record.epoch >= host->epoch});
        roster.began = std::min(roster.began, WallTime{record.began});
        roster.topics.insert(record.topics.begin(), record.topics.end());
    }
    return rosters;
}

}  // namespace hearsay::host
