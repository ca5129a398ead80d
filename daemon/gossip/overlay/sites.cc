#include "daemon/gossip/overlay/sites.h"

#include "base/byte_io.h"
#include "crypto/hash.h"

namespace hearsay::gossip {

std::string_view Sites::site_of(const Presence& presence) const {
    for (const config::Tag& tag : presence.tags)
        if (tag.key == core_.config.flood.site_tag) return tag.value;
    return {};
}

std::string_view Sites::site_of(const Member& member) const {
    return member.has_flag(wire::kFlagHasSite) ? site_of(member.presence()) : std::string_view();
}

void Sites::plan() {
    core_.sites = {};
    partners_.clear();
    own_site_.reset();
    std::map<crypto::NodeId, std::string_view> homes;
    std::map<std::string_view, Hosts> sites;  // their full hosts
    const auto add = [&](const crypto::NodeId& id, std::string_view site, bool is_leaf) {
        if (site.empty()) return;
        homes[id] = site;
        if (!is_leaf) sites[site].push_back(id);
    };
    const std::string_view own = site_of(membership_.own().says());
    add(core_.self_id, own, core_.is_leaf());
    for (const auto& [id, member] : membership_.all())
        if (!member.is_gone()) add(id, site_of(member), member.has_flag(wire::kFlagLeaf));
    if (!sites.contains(own) || sites.size() > kSitesMax) return;

    for (auto& [site, hosts] : sites) std::ranges::sort(hosts);
    choose_partners(sites, sites[own]);
    for (const auto& [id, site] : homes)
        if (const auto found = sites.find(site); found != sites.end())
            core_.sites.site_of[id] = static_cast<std::size_t>(std::distance(sites.begin(), found));
    own_site_ = core_.sites.site_of.at(core_.self_id);
    mark_links();
    std::vector<std::uint64_t> hashes;
    hashes.reserve(sites.size());
    for (const auto& [site, hosts] : sites)
        hashes.push_back(ByteReader(crypto::blake2b({bytes_of(site)}).view()).u64());
    plan_routes(hashes);
}

void Sites::choose_partners(const std::map<std::string_view, Hosts>& sites, const Hosts& local) {
    const auto place =
        static_cast<std::size_t>(std::ranges::lower_bound(local, core_.self_id) - local.begin());
    if (core_.is_leaf()) {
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
    if (!own_site_) return;
    SiteRoutes& routes = core_.sites;
    links_.for_each([&](const Link& link) {
        if (link.is_leaf()) return;
        const auto found = routes.site_of.find(link.id());
        if (found == routes.site_of.end()) {
            const Member* const member = membership_.find(link.id());
            if (member == nullptr || !site_of(*member).empty()) routes.unplaced |= link.mask();
            return;
        }
        if (found->second == *own_site_) return;
        routes.outside |= link.mask();
        if (partners_.contains(link.id())) routes.trunks |= link.mask();
    });
}

// ---- sites that cannot reach each other ---------------------------------------------------------

bool Sites::handle_routes(const Link& from, ByteView bytes) {
    ByteReader reader(bytes);
    const std::uint32_t version = reader.u32();
    std::vector<Route> routes;
    while (reader.ok() && !reader.rest().empty() && routes.size() < kSitesMax)
        routes.push_back({reader.u64(), reader.u8(), reader.u8() != 0});
    if (!reader.at_end()) return false;
    Peer& peer = peers_[from.slot()];
    if (version > peer.version) {
        peer.version = version;
        peer.routes = std::move(routes);
    }
    return true;
}

// A neighbour that wants a site's messages from here is no way to it (split horizon). Longer loops
// end at kSitesMax.
std::optional<std::uint8_t> Sites::distance_by(const Link& trunk, std::size_t site,
                                               const Route* told) const {
    if (core_.sites.site_of.at(trunk.id()) == site) return 1;
    if (told == nullptr || told->is_wanted || told->distance >= kSitesMax) return std::nullopt;
    return static_cast<std::uint8_t>(std::max<int>(told->distance, 1) + 1);
}

void Sites::plan_routes(const std::vector<std::uint64_t>& sites) {
    std::vector<Link*> trunks;
    links_.for_each([&](Link& link) {
        if ((core_.sites.trunks & link.mask()) != 0) trunks.push_back(&link);
    });
    core_.sites.open.assign(sites.size(), 0);
    core_.sites.open[*own_site_] = ~LinkMask{0};
    std::map<const Link*, std::vector<Route>> to_tell;
    for (std::size_t site = 0; site < sites.size(); ++site) {
        if (site == *own_site_) continue;
        const Link* nearest = nullptr;
        std::uint8_t least = UINT8_MAX;
        for (const Link* trunk : trunks) {
            const std::vector<Route>& routes = peers_[trunk->slot()].routes;
            const auto found = std::ranges::find(routes, sites[site], &Route::site);
            const Route* const told = found == routes.end() ? nullptr : &*found;
            if (told != nullptr && told->is_wanted) core_.sites.open[site] |= trunk->mask();
            const auto distance = distance_by(*trunk, site, told);
            if (!distance || *distance >= least) continue;
            nearest = trunk;
            least = *distance;
        }
        if (nearest == nullptr) continue;
        for (const Link* trunk : trunks)
            to_tell[trunk].push_back({sites[site], least, trunk == nearest && least > 1});
    }
    for (Link* trunk : trunks) tell_routes(*trunk, std::move(to_tell[trunk]));
}

void Sites::tell_routes(Link& trunk, std::vector<Route> routes) {
    Peer& peer = peers_[trunk.slot()];
    if (routes == peer.told) return;
    Bytes frame;
    ByteWriter writer(frame);
    writer.u32(++version_);
    for (const Route& route : routes) {
        writer.u64(route.site);
        writer.u8(route.distance);
        writer.u8(route.is_wanted ? 1 : 0);
    }
    if (trunk.queue_extra(wire::Extra::routes, std::move(frame))) peer.told = std::move(routes);
}

}  // namespace hearsay::gossip
