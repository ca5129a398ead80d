#include "daemon/node/facts.h"

#include <algorithm>

namespace hearsay::host {

std::uint16_t port_of(const NodeStatus& status, const config::Config& config) {
    return status.bound.empty() ? config.listen.port : status.bound[0].port;
}

bool is_linked(const SeedFacts& seed, const gossip::Snapshot& snapshot) {
    const auto is_one = [&](const Endpoint& at) {
        return std::find(seed.addresses.begin(), seed.addresses.end(), at) != seed.addresses.end();
    };
    const auto& links = snapshot.links;
    if (std::any_of(links.begin(), links.end(), [&](const auto& link) { return is_one(link.at); }))
        return true;
    return std::any_of(snapshot.members.begin(), snapshot.members.end(), [&](const auto& member) {
        return member.is_linked &&
               std::any_of(member.addresses.begin(), member.addresses.end(), is_one);
    });
}

std::uint64_t failures_of(const SeedFacts& seed, const gossip::Snapshot& snapshot) {
    std::optional<std::uint32_t> least;
    for (const gossip::CandidateSnapshot& candidate : snapshot.candidates)
        if (std::find(seed.addresses.begin(), seed.addresses.end(), candidate.at) !=
            seed.addresses.end())
            least = std::min(least.value_or(candidate.failures), candidate.failures);
    return least.value_or(0);
}

}  // namespace hearsay::host
