#include <algorithm>

#include "config/text/endpoint.h"
#include "config/text/hint.h"
#include "daemon/messaging/hosts/labels.h"
#include "daemon/node/findings.h"

namespace hearsay::host {
namespace {

// Every address of a member has been dialled several times by then.
constexpr Duration kLinkedWithin = std::chrono::seconds(10);

Finding path_advice(std::string_view code, std::string text, std::vector<std::string> commands) {
    return {code, Severity::notice, std::move(text), std::move(commands), true};
}

std::string neighbour_text(const gossip::LinkSnapshot& link) {
    return (link.name.empty() ? crypto::short_text(link.id) : link.name) + " at " +
           config::to_text(link.at);
}

Finding narrow_path_finding(const gossip::LinkSnapshot& link, std::size_t size) {
    const std::string over = link.interface.empty() ? "" : " over " + link.interface;
    const std::size_t headers = (link.at.is_ipv4() ? 20 : 40) + 8;
    return path_advice(
        "path_mtu",
        "the path to " + neighbour_text(link) + over + " has an MTU of " +
            std::to_string(size + headers) + " bytes: it carries datagrams of up to " +
            std::to_string(size) + " bytes, but hearsay needs " +
            std::to_string(wire::kDatagramSizeDefault) + ", so messages on it are lost",
        {"ip link   # on both hosts and on each router or tunnel between them: the MTU must be " +
         std::to_string(wire::kDatagramSizeDefault + headers) + " or more"});
}

bool is_link_to_seed(const gossip::LinkSnapshot& link, const NodeFacts& facts) {
    const auto member =
        std::ranges::find(facts.snapshot.members, link.id, &gossip::MemberSnapshot::id);
    std::vector<Endpoint> addresses{link.at};
    if (member != facts.snapshot.members.end()) addresses = member->addresses;
    return std::ranges::any_of(facts.seeds, [&](const SeedFacts& seed) {
        return std::ranges::find_first_of(seed.addresses, addresses) != seed.addresses.end();
    });
}

// A leaf wants no more links than its hubs, and nobody dials a leaf.
void find_seed_dependence(const NodeFacts& facts, const config::Config& config,
                          std::vector<Finding>& findings) {
    const gossip::Snapshot& snapshot = facts.snapshot;
    if (snapshot.links.empty() || snapshot.links.size() >= config.limits.links ||
        snapshot.members.empty() || snapshot.members.front().is_leaf)
        return;
    std::vector<std::string> seeds;
    for (const gossip::LinkSnapshot& link : snapshot.links) {
        if (link.age < kLinkedWithin || !is_link_to_seed(link, facts)) return;
        seeds.push_back(neighbour_text(link));
    }
    const auto labels = labels_of(snapshot);
    std::vector<std::string> unreached;
    for (const gossip::MemberSnapshot& member : snapshot.members)
        if (!member.is_self && !member.is_linked && !member.is_leaf &&
            member.state == gossip::MemberState::alive && member.age >= kLinkedWithin)
            unreached.push_back(labels.at(member.id));
    if (unreached.empty()) return;
    findings.push_back(path_advice(
        "only_seed",
        "this host, " + facts.status.name + ", can link only to its seed " + some_of(seeds) +
            ", and is cut off when that stops: it reaches no announced address of " +
            some_of(unreached),
        {config::hint::sudo() + "hearsay links   # the addresses that were tried",
         config::hint::sudo() + "hearsay doctor   # on the other hosts: it checks their firewalls",
         config::hint::edit_config() + "   # discovery.seeds: add a host that this one reaches"}));
}

}  // namespace

void find_path_problems(const NodeFacts& facts, const config::Config& config,
                        std::vector<Finding>& findings) {
    for (const gossip::LinkSnapshot& link : facts.snapshot.links)
        if (link.size_limit) findings.push_back(narrow_path_finding(link, *link.size_limit));
    if (facts.offload_lost_to) findings.push_back(offload_finding(*facts.offload_lost_to));
    find_seed_dependence(facts, config, findings);
}

Finding offload_finding(const Endpoint& lost_to) {
    return path_advice("offload",
                       "a driver or tunnel on the path to " + config::to_text(lost_to) +
                           " loses segmented datagrams, so this daemon has stopped using UDP "
                           "segmentation offload",
                       {config::hint::edit_config() +
                        "   # listen.offload = false avoids the delay after each start"});
}

}  // namespace hearsay::host
