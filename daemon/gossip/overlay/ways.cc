#include "daemon/gossip/overlay/ways.h"

#include <algorithm>

namespace hearsay::gossip {

std::vector<Endpoint> Ways::to(const Member& member) {
    const std::vector<Endpoint>& own = membership_.own().says().addresses;
    std::vector<Endpoint> addresses = member.presence().addresses;
    std::erase_if(addresses, [&](const Endpoint& at) {
        return at == member.reached_at || (!member.is_gone() && std::ranges::count(own, at) > 0);
    });
    order(addresses, !member.is_gone());
    if (member.reached_at.port != 0) addresses.insert(addresses.begin(), member.reached_at);
    return addresses;
}

std::vector<Endpoint> Ways::to_self() {
    std::vector<Endpoint> addresses = membership_.own().says().addresses;
    order(addresses, true);
    return addresses;
}

void Ways::order(std::vector<Endpoint>& addresses, bool is_counted) {
    if (addresses.size() < 2) return;
    if (!std::exchange(is_surveyed_, true)) survey();
    const std::vector<Endpoint> named = addresses;
    std::ranges::sort(addresses, {}, [&](const Endpoint& at) {
        const auto own_claims = is_counted ? std::ranges::count(named, at) : 0;
        const bool is_shared = std::ssize(std::ranges::equal_range(claimed_, at)) > own_claims;
        return std::tuple(is_shared, distance_of(at), std::ranges::find(named, at) - named.begin());
    });
}

void Ways::survey() {
    claimed_ = membership_.own().says().addresses;
    for (const auto& [id, member] : membership_.all()) {
        if (member.is_gone()) continue;
        const std::vector<Endpoint>& named = member.presence().addresses;
        claimed_.insert(claimed_.end(), named.begin(), named.end());
        if (member.is_linked) reached_.push_back(member.reached_at);
    }
    std::ranges::sort(claimed_);
}

// Nobody tells the size of its subnets, so the usual ones are a guess. 0: in a /24 with a
// neighbour; 1: in a /16, or a /64 of IPv6; 2: elsewhere.
int Ways::distance_of(const Endpoint& at) const {
    const auto is_near = [&](std::ptrdiff_t bytes) {
        return std::ranges::any_of(reached_, [&](const Endpoint& other) {
            return std::equal(at.address.begin(), at.address.begin() + bytes,
                              other.address.begin());
        });
    };
    if (at.is_ipv4() && is_near(15)) return 0;
    return is_near(at.is_ipv4() ? 14 : 8) ? 1 : 2;
}

}  // namespace hearsay::gossip
