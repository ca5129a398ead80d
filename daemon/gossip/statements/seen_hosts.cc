#include "daemon/gossip/statements/seen_hosts.h"

#include <algorithm>

namespace hearsay::gossip {
namespace {

constexpr std::uint64_t kSeenDayMs = 86'400'000;

double unlikeliness_of_return(const SeenHosts::Host& host, WallTime now) {
    const std::uint64_t away = now.ms - std::min(now.ms, host.last_ms);
    const std::uint64_t known = host.last_ms - std::min(host.last_ms, host.since_ms);
    return static_cast<double>(away) / (static_cast<double>(known) + kSeenDayMs);
}

}  // namespace

bool SeenHosts::note(const Membership& membership, WallTime now) {
    bool has_changed = false;
    for (const auto& [id, member] : membership.all()) {
        if (member.spoken == nullptr) continue;
        const auto found = hosts_.find(id);
        if (found == hosts_.end()) {
            hosts_[id] = {member.presence().name, now.ms, now.ms};
            has_changed = true;
        } else if (found->second.last_ms + kSeenDayMs <= now.ms) {
            found->second.last_ms = now.ms;
            has_changed = true;
        }
    }
    return has_changed;
}

void SeenHosts::restore_last(const crypto::NodeId& id, std::uint64_t last_ms) {
    if (const auto found = hosts_.find(id); found != hosts_.end()) found->second.last_ms = last_ms;
}

bool SeenHosts::evict(const Membership& membership, WallTime now) {
    if (hosts_.size() <= kAbsentMax) return false;
    std::vector<std::pair<double, crypto::NodeId>> absent;
    for (const auto& [id, host] : hosts_) {
        const Member* const member = membership.find(id);
        if (member == nullptr || member->is_gone())
            absent.emplace_back(unlikeliness_of_return(host, now), id);
    }
    if (absent.size() <= kAbsentMax) return false;
    const auto surplus = absent.begin() + kAbsentMax;
    std::ranges::nth_element(absent, surplus);
    for (auto each = surplus; each != absent.end(); ++each) hosts_.erase(each->second);
    return true;
}

}  // namespace hearsay::gossip
