#include "daemon/gossip/overlay/sites.h"

namespace hearsay::gossip {

std::string_view Sites::site_of(const Presence& presence) const {
    for (const config::Tag& tag : presence.tags)
        if (tag.key == core_.config.flood.site_tag) return tag.value;
    return {};
}

void Sites::plan() {
    core_.sites = {};
    partners_.clear();
    std::map<crypto::NodeId, std::string_view> homes;
    std::map<std::string_view, Hosts> sites;  // their full hosts
    const auto add = [&](const crypto::NodeId& id, std::string_view site, bool is_leaf) {
        if (site.empty()) return;
        homes[id] = site;
        if (!is_leaf) sites[site].push_back(id);
    };
    const std::string_view own = site_of(membership_.own().says());
    add(core_.self_id, own, core_.config.flood.leaf);
    for (const auto& [id, member] : membership_.all())
        if (!member.is_gone() && member.has_flag(wire::kFlagHasSite))
            add(id, site_of(member.presence()), member.has_flag(wire::kFlagLeaf));
    if (!sites.contains(own) || sites.size() > kSitesMax) return;

    for (auto& [site, hosts] : sites) std::ranges::sort(hosts);
    choose_partners(sites, sites[own]);
    if (core_.config.flood.leaf) return;
    for (const auto& [id, site] : homes)
        if (sites.contains(site)) core_.sites.is_local[id] = site == own;
    mark_links();
}

void Sites::choose_partners(const std::map<std::string_view, Hosts>& sites, const Hosts& local) {
    const auto place =
        static_cast<std::size_t>(std::ranges::lower_bound(local, core_.self_id) - local.begin());
    if (core_.config.flood.leaf) {
        partners_ = {local[place % local.size()], local[(place + 1) % local.size()]};
        return;
    }
    if (place > 0) partners_.insert(local[(place - 1) / 2]);
    for (const std::size_t child : {2 * place + 1, 2 * place + 2})
        if (child < local.size()) partners_.insert(local[child]);
    for (std::size_t rank = 0; rank < kGateways; ++rank) {
        if (rank % local.size() != place) continue;
        for (const auto& [site, hosts] : sites)
            if (&hosts != &local) partners_.insert(hosts[rank % hosts.size()]);
    }
}

void Sites::mark_links() {
    SiteRoutes& routes = core_.sites;
    links_.for_each([&](const Link& link) {
        const auto found = routes.is_local.find(link.id());
        if (link.is_leaf() || found == routes.is_local.end() || found->second) return;
        routes.outside |= link.mask();
        if (partners_.contains(link.id())) routes.trunks |= link.mask();
    });
}

}  // namespace hearsay::gossip
