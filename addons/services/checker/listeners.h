#pragma once

#include <optional>
#include <string>

#include "addons/services/view/addresses.h"
#include "config/services/services.h"

// Where a service listens, by the kernel's table of sockets (sock_diag(7)). Trying each address
// would be simpler, but servers log a connection that says nothing, and MySQL blocks its sender.
namespace hearsay::services {

struct Listeners {
    // A socket on :: that also takes IPv4 stands for 0.0.0.0 too. Empty: unknown, as for a port
    // that the firewall forwards to a container.
    Addresses bound;
    bool has_tcp = true;
    bool has_udp = false;
    // Its only sockets are on loopback, and the firewall may forward to this one. `bound` is then
    // 0.0.0.0.
    std::optional<Endpoint> forwarded_to = {};
};

Listeners listeners_of(const config::Service& service);

// Why other hosts cannot reach the service at the addresses of this host, or at the one in its
// file. Empty: they can, or that is unknown.
std::string why_unreachable(const config::Service& service, const Addresses& bound,
                            const Addresses& of_host);

bool is_of_this_host(const Endpoint& at);
// On a bridge of this host that has no port but those of containers and virtual machines.
bool is_on_internal_bridge(const Endpoint& at);

}  // namespace hearsay::services
