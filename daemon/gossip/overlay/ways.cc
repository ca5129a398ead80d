#include "daemon/gossip/overlay/ways.h"

#include <algorithm>
#include <cstring>

namespace hearsay::gossip {
namespace {

// Those of `sorted` that begin with the same `bytes` as `at`.
auto with_prefix_of(const Endpoint& at, std::size_t bytes, const std::vector<Endpoint>& sorted) {
    // Not std::ranges::equal_range: clang 14 cannot compile the subrange of libstdc++ 12.
    const auto [first, last] = std::equal_range(
        sorted.begin(), sorted.end(), at, [bytes](const Endpoint& a, const Endpoint& b) {
            return std::memcmp(a.address.data(), b.address.data(), bytes) < 0;
        });
    return std::span(first, last);
}

// Nobody tells the size of its subnets, so the usual ones are a guess. 0: in a /24 with one of
// `sorted`; 1: in a /16, or a /64 of IPv6; 2: elsewhere.
int subnet_distance(const Endpoint& at, const std::vector<Endpoint>& sorted) {
    if (at.is_ipv4() && !with_prefix_of(at, 15, sorted).empty()) return 0;
    return with_prefix_of(at, at.is_ipv4() ? 14 : 8, sorted).empty() ? 2 : 1;
}

}  // namespace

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
        const bool is_shared =
            std::ranges::count(with_prefix_of(at, 16, claimed_), at) > own_claims;
        return std::tuple(is_shared, subnet_distance(at, linked_), subnet_distance(at, reached_),
                          reached_.empty() && is_alone_in_subnet(at, named),
                          std::ranges::find(named, at) - named.begin());
    });
}

bool Ways::is_alone_in_subnet(const Endpoint& at, const std::vector<Endpoint>& named) const {
    return std::ranges::all_of(
        with_prefix_of(at, at.is_ipv4() ? 15 : 8, claimed_),
        [&](const Endpoint& other) { return std::ranges::count(named, other) > 0; });
}

void Ways::survey() {
    claimed_ = membership_.own().says().addresses;
    for (const auto& [id, member] : membership_.all()) {
        if (member.reached_at.port != 0) reached_.push_back(member.reached_at);
        if (member.is_gone()) continue;
        const std::vector<Endpoint>& named = member.presence().addresses;
        claimed_.insert(claimed_.end(), named.begin(), named.end());
        if (member.is_linked) linked_.push_back(member.reached_at);
    }
    std::ranges::sort(claimed_);
    std::ranges::sort(linked_);
    std::ranges::sort(reached_);
}

}  // namespace hearsay::gossip
