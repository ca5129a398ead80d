#pragma once

#include <set>

#include "daemon/gossip/neighbour/links.h"
#include "daemon/gossip/statements/membership.h"

namespace hearsay::gossip {

// Routing between sites (flood.site_tag, docs/decisions/0049). Every host works out the same plan
// from the member list, so nothing is negotiated:
//   - The kGateways full hosts with the lowest keys in a site are its gateways. Each keeps a link,
//     a trunk, to the gateway of the same rank in every other site. A site's messages are pushed
//     to other sites on trunks only, so kGateways copies reach each.
//   - In the order of their keys a site's full hosts form a binary tree of links, so the site is
//     connected in itself, whatever the random overlay is.
//   - A leaf prefers hubs of its site.
// While hosts disagree about the members, or cannot reach each other, Repair delivers over the
// other links between the sites.
//
// With more than kSitesMax sites the trunks would take too many links, and sites are ignored.
class Sites {
public:
    static constexpr std::size_t kGateways = 2;
    static constexpr std::size_t kSitesMax = 16;

    Sites(Core& core, const Links& links, const Membership& membership)
        : core_(core), links_(links), membership_(membership) {}

    bool is_on() const { return !core_.config.flood.site_tag.empty(); }
    // Sets Core::sites and partners(). Takes time in the number of members.
    void plan();
    // The part of that for a link that has come up.
    void mark_links();
    // The hosts that this one keeps links with.
    const std::set<crypto::NodeId>& partners() const { return partners_; }

private:
    using Hosts = std::vector<crypto::NodeId>;  // ascending

    std::string_view site_of(const Presence& presence) const;
    void choose_partners(const std::map<std::string_view, Hosts>& sites, const Hosts& local);

    Core& core_;
    const Links& links_;
    const Membership& membership_;
    std::set<crypto::NodeId> partners_;
};

}  // namespace hearsay::gossip
