#include "daemon/gossip/statements/access/seen_hosts.h"

#include <algorithm>

namespace hearsay::gossip {
namespace {

constexpr std::uint64_t kSeenDayMs = 86'400'000;

// Higher is evicted first.
using Rank = std::pair<bool, double>;

// Of hosts without a last day, the earliest have founded the network and the latest may have been
// here yesterday, so those in between go first. `first_ms`: when the earliest host was seen.
Rank unlikeliness_of_return(const SeenHosts::Host& host, std::uint64_t first_ms, WallTime now) {
    if (host.last_ms == 0) {
        const std::uint64_t ago = now.ms - std::min(now.ms, host.since_ms);
        return {true, static_cast<double>(std::min(host.since_ms - first_ms, ago))};
    }
    const std::uint64_t away = now.ms - std::min(now.ms, host.last_ms);
    const std::uint64_t known = host.last_ms - std::min(host.last_ms, host.since_ms);
    return {false, static_cast<double>(away) / (static_cast<double>(known) + kSeenDayMs)};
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
    std::uint64_t first_ms = UINT64_MAX;
    for (const auto& [id, host] : hosts_) first_ms = std::min(first_ms, host.since_ms);
    std::vector<std::pair<Rank, crypto::NodeId>> absent;
    for (const auto& [id, host] : hosts_) {
        const Member* const member = membership.find(id);
        if (member == nullptr || member->is_gone())
            absent.emplace_back(unlikeliness_of_return(host, first_ms, now), id);
    }
    if (absent.size() <= kAbsentMax) return false;
    const auto surplus = absent.begin() + kAbsentMax;
    std::ranges::nth_element(absent, surplus);
    for (auto each = surplus; each != absent.end(); ++each) hosts_.erase(each->second);
    return true;
}

}  // namespace hearsay::gossip
