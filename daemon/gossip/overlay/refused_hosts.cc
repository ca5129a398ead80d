#include "daemon/gossip/overlay/refused_hosts.h"

namespace hearsay::gossip {

void RefusedHosts::note(const RefusedHost& host, std::uint64_t epoch, Instant now) {
    entries_[host.id] = {host.at, epoch, now};
    if (entries_.size() > kCountMax)
        entries_.erase(std::ranges::min_element(
            entries_, {}, [](const auto& entry) { return entry.second.refused_at; }));
}

std::vector<RefusedHost> RefusedHosts::running(Instant now) const {
    std::vector<RefusedHost> hosts;
    for (const auto& [id, entry] : entries_) {
        const Member* const member = membership_.find(id);
        const bool has_ended =
            member != nullptr &&
            (member->epoch > entry.epoch ||
             (member->epoch == entry.epoch && member->state == MemberState::left));
        if (!has_ended && now - entry.refused_at < kRunningFor) hosts.push_back({id, entry.at});
    }
    return hosts;
}

}  // namespace hearsay::gossip
