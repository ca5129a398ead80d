#pragma once

#include <set>

#include "daemon/gossip/neighbour/links.h"
#include "daemon/gossip/statements/membership/membership.h"

namespace hearsay::gossip {

// Routing between sites (flood.site_tag, docs/decisions/routing.md#sites). Every host works out the
// same plan from the member list:
//   - The kGateways full hosts with the lowest keys in a site are its gateways. Each keeps a link,
//     a trunk, to the gateway of the same rank in every other site. A site's messages are pushed
//     to other sites on trunks only, so kGateways copies reach each.
//   - In the order of their keys a site's full hosts form a binary tree of links, so the site is
//     connected in itself, whatever the random overlay is.
//   - Where two sites cannot reach each other, a third carries their messages. Gateways tell on
//     their trunks how many trunks away each site is (distance vector routing), and each asks
//     the nearest neighbour for the messages of the sites that it has no trunk to.
//   - A leaf prefers hubs of its site.
// While hosts disagree about the members, or no gateway reaches another, Repair delivers over the
// other links between the sites.
//
//     routes: version u32 | up to kSitesMax x (site u64 | distance u8 | is_wanted u8)
//
// With more than kSitesMax sites the trunks would take too many links, and sites are ignored.
class Sites {
public:
    static constexpr std::size_t kGateways = 2;
    static constexpr std::size_t kSitesMax = 16;

    Sites(Core& core, Links& links, const Membership& membership)
        : core_(core), links_(links), membership_(membership) {}

    bool is_on() const { return !core_.config.flood.site_tag.empty(); }
    // Sets Core::sites and partners(). Takes time in the number of members.
    void plan();
    // The part of that for a link that has come up.
    void mark_links();
    // False: the frame is malformed. It takes effect with the next plan().
    bool handle_routes(const Link& from, ByteView bytes);
    void handle_link_down(std::size_t slot) { peers_.erase(slot); }
    // The hosts that this one keeps links with.
    const std::set<crypto::NodeId>& partners() const { return partners_; }

private:
    using Hosts = std::vector<crypto::NodeId>;  // ascending
    struct Route {
        std::uint64_t site = 0;  // the first 8 bytes of the hash of its name
        std::uint8_t distance = 0;
        bool is_wanted = false;  // from the neighbour that is told
        bool operator==(const Route&) const = default;
    };
    struct Peer {
        std::uint32_t version = 0;  // extras may overtake each other
        std::vector<Route> routes;
        std::vector<Route> told;
    };

    std::string_view site_of(const Presence& presence) const;
    std::string_view site_of(const Member& member) const;  // empty: it does not route by sites
    void choose_partners(const std::map<std::string_view, Hosts>& sites, const Hosts& local);
    void plan_routes(const std::vector<std::uint64_t>& sites);
    // How many trunks away that site is by this one; nullopt: there is no way.
    std::optional<std::uint8_t> distance_by(const Link& trunk, std::size_t site,
                                            const Route* told) const;
    void tell_routes(Link& trunk, std::vector<Route> routes);

    Core& core_;
    Links& links_;
    const Membership& membership_;
    std::set<crypto::NodeId> partners_;
    std::optional<std::size_t> own_site_;
    std::map<std::size_t, Peer> peers_;  // by the slot of their link
    std::uint32_t version_ = 0;
};

}  // namespace hearsay::gossip
