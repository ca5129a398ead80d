#pragma once

#include <string>
#include <vector>

#include "base/endpoint.h"

// Which addresses of a host lead to a service. The host that checks it and those that look it up
// apply the same rules. All endpoints here have the service's port.
namespace hearsay::services {

using Addresses = std::vector<Endpoint>;

// Without what is no address, and without link-local ones, which lead nowhere without an interface.
Addresses parse_addresses(const std::vector<std::string>& texts, std::uint16_t port);
std::vector<std::string> address_texts(const Addresses& addresses);

// Whether a socket bound to `bound` gets what is sent to `at`. 0.0.0.0 and :: cover their family.
bool covers(const Endpoint& bound, const Endpoint& at);

// Those of the host that a socket covers, in their order; then those that sockets are bound to and
// the daemon does not name. Loopback counts only for a network within one machine.
Addresses served_addresses(const Addresses& of_host, const Addresses& bound);

// The daemon names first where it reaches a host, and behind that also its bridges for containers.
Addresses first_of_each_family(const Addresses& addresses);

}  // namespace hearsay::services
