#include "daemon/gossip/paths/announced_addresses.h"

#include <algorithm>
#include <tuple>

#include "daemon/gossip/statements/presence.h"

namespace hearsay::gossip {

bool AnnouncedAddresses::note_used(const Endpoint& local) {
    if (used_.size() >= kUsedMax && !used_.contains(local)) used_.erase(used_.begin());
    return used_.insert(local).second;
}

std::vector<Endpoint> AnnouncedAddresses::choose(std::span<const Interface> interfaces,
                                                 std::uint16_t port) const {
    std::set<std::uint32_t> used_interfaces;
    std::set<std::pair<std::uint32_t, bool>> represented;  // by interface and family
    std::vector<const Interface*> dialable;
    for (const Interface& each : interfaces) {
        const bool is_used = used_.contains(each.address);
        if (is_used) used_interfaces.insert(each.index);
        if (!each.address.with_port(port).is_dialable() || each.address.is_link_local()) continue;
        if (is_used) represented.emplace(each.index, each.address.is_ipv4());
        dialable.push_back(&each);
    }
    // A link-local address cannot be named, but its link speaks for the interface's other
    // addresses.
    using Rank = std::tuple<int, bool, bool>;
    std::vector<std::pair<Rank, Endpoint>> ranked;
    for (const Interface* each : dialable) {
        const bool is_first = represented.emplace(each->index, each->address.is_ipv4()).second;
        const int group = used_.contains(each->address) ? 1 : is_first ? 2 : 3;
        ranked.emplace_back(Rank{group, !used_interfaces.contains(each->index), each->is_bridge},
                            each->address.with_port(port));
    }
    if (ranked.size() > kOwnAddressesMax) {
        std::ranges::stable_sort(ranked, {}, &std::pair<Rank, Endpoint>::first);
        ranked.resize(kOwnAddressesMax);
    }
    std::vector<Endpoint> addresses;
    addresses.reserve(ranked.size());
    for (const auto& [rank, at] : ranked) addresses.push_back(at);
    return addresses;
}

}  // namespace hearsay::gossip
