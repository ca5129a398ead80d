#include "daemon/net/egress.h"

#include <algorithm>

#include "os/socket_address.h"

namespace hearsay::host {

void Egress::set_interfaces(std::span<const gossip::Interface> interfaces,
                            std::span<const gossip::Interface> unplugged) {
    interfaces_.assign(interfaces.begin(), interfaces.end());
    std::erase_if(interfaces_, [](const auto& each) { return each.address.is_loopback(); });
    unplugged_.assign(unplugged.begin(), unplugged.end());
    has_choice_ = !unplugged_.empty() || std::ranges::any_of(interfaces_, [&](const auto& each) {
        return each.index != interfaces_.front().index;
    });
    last_ = {};
}

LocalAddress Egress::choose(const Endpoint& to, const LocalAddress& from) {
    if (!has_choice_ || to.is_link_local() || from.address.is_link_local())
        return {from.address, from.address.scope};
    if (to != last_.to || from != last_.from) last_ = {to, from, find(to, from)};
    return last_.result;
}

LocalAddress Egress::find(const Endpoint& to, const LocalAddress& from) const {
    const auto is_attached = [&](const gossip::Interface& each) { return each.contains(to); };
    const auto has = [&](const Endpoint& address) {
        return std::ranges::find(interfaces_, address, &gossip::Interface::address);
    };
    const bool is_route_dead = std::ranges::any_of(unplugged_, is_attached);
    const auto own = os::is_unspecified(from.address) && is_route_dead
                         ? std::ranges::find_if(interfaces_, is_attached)
                         : has(from.address);
    if (own == interfaces_.end() || has(to.with_port(0)) != interfaces_.end())
        return {from.address};
    const bool is_tunnelled =
        from.interface != 0 && std::ranges::none_of(interfaces_, [&](const auto& each) {
            return each.index == from.interface && is_attached(each);
        });
    if (!is_route_dead && (!is_attached(*own) || is_tunnelled)) return {from.address};
    const bool is_shared = is_route_dead || std::ranges::any_of(interfaces_, [&](const auto& each) {
                               return each.index != own->index && is_attached(each);
                           });
    return {is_shared && is_source_implied(*own, to) ? Endpoint{} : from.address, own->index};
}

// With a source address, Linux prefers an IPv6 route of a lower metric to the named interface
// (ip6_route_output_flags). So the source is left out where the kernel can only choose that one.
bool Egress::is_source_implied(const gossip::Interface& interface, const Endpoint& to) const {
    return !to.is_ipv4() && std::ranges::none_of(interfaces_, [&](const auto& each) {
        return each.index == interface.index && each.address != interface.address &&
               !each.address.is_ipv4() && !each.address.is_link_local();
    });
}

}  // namespace hearsay::host
