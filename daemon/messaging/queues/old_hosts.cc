#include "daemon/messaging/queues/old_hosts.h"

#include <algorithm>

#include "daemon/messaging/hosts/labels.h"
#include "daemon/messaging/queues/record.h"

namespace hearsay::host {

bool runs_first_queues(const gossip::MemberSnapshot& host) {
    return host.software.starts_with("hearsay 0.4.");
}

bool predates_limits(const gossip::MemberSnapshot& host) {
    return runs_first_queues(host) || host.software.starts_with("hearsay 0.5.");
}

std::set<crypto::NodeId> excluded_hosts(const api::QueueRecord& record, const Rosters& rosters) {
    std::set<crypto::NodeId> hosts;
    if (!record.excludes_old_hosts()) return hosts;
    for (const gossip::MemberSnapshot& host : rosters.snapshot.members)
        if (predates_limits(host)) hosts.insert(host.id);
    return hosts;
}

api::Texts old_hosts_in(const GroupName& queue, const api::QueueRecord& record,
                        const Rosters& rosters) {
    api::Texts found;
    const std::set<crypto::NodeId> excluded = excluded_hosts(record, rosters);
    if (excluded.empty()) return found;
    const auto labels = labels_of(rosters.snapshot);
    for (const crypto::NodeId& host : excluded) {
        const bool works = std::ranges::any_of(rosters.of(queue).members, [&](const auto& member) {
            return member.host == host && member.is_alive && member.workers > 0;
        });
        if (works || std::ranges::count(record.holders, holder_name(host)) > 0)
            found.push_back(labels.at(host));
    }
    std::ranges::sort(found);
    return found;
}

}  // namespace hearsay::host
