#include "daemon/node/namesakes.h"

#include <algorithm>
#include <map>

namespace hearsay::host {

std::set<crypto::NodeId> mere_namesakes(const gossip::Snapshot& snapshot,
                                        const gossip::KeepingSnapshot& keeping) {
    std::multimap<std::string_view, Endpoint> offline_at;
    for (const gossip::MemberSnapshot& member : snapshot.members)
        if (member.is_gone() && !member.addresses.empty())
            offline_at.emplace(member.name, member.addresses.front());
    std::set<crypto::NodeId> found;
    for (const gossip::MemberSnapshot& member : snapshot.members) {
        const auto [first, last] = offline_at.equal_range(member.name);
        if (std::none_of(first, last, [&](const auto& former) {
                return !member.addresses.empty() && former.second == member.addresses.front();
            }))
            found.insert(member.id);
    }
    std::map<std::string_view, std::uint64_t> newest_ms;
    for (const gossip::KeepingSnapshot::Host& host : keeping.hosts)
        if (host.standing == gossip::Standing::in)
            newest_ms[host.name] = std::max(newest_ms[host.name], host.since_ms);
    for (const gossip::KeepingSnapshot::Host& host : keeping.hosts) {
        const bool is_renamed = !host.listed_name.empty() && host.listed_name != host.name;
        if (host.standing != gossip::Standing::in || is_renamed)
            found.insert(host.id);
        else if (host.by == gossip::DecidedBy::person && host.since_ms == newest_ms[host.name])
            found.erase(host.id);
    }
    // No address takes a confirmed name from its key.
    std::set<std::string_view> confirmed;
    for (const gossip::KeepingSnapshot::Host& host : keeping.hosts)
        if (host.is_confirmed) confirmed.insert(host.listed_name);
    for (const gossip::KeepingSnapshot::Host& host : keeping.hosts)
        if (!host.is_confirmed && confirmed.contains(host.name)) found.insert(host.id);
    return found;
}

}  // namespace hearsay::host
