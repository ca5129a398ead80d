#include "addons/services/view/addresses.h"

#include <algorithm>

#include "config/text/endpoint.h"
#include "os/socket_address.h"

namespace hearsay::services {

Addresses parse_addresses(const std::vector<std::string>& texts, std::uint16_t port) {
    Addresses addresses;
    for (const std::string& text : texts) {
        const auto at = config::parse_endpoint(text, port);
        if (at && !at->is_link_local() && (at->is_dialable() || os::is_unspecified(*at)))
            addresses.push_back(at->with_port(port));
    }
    return addresses;
}

std::vector<std::string> address_texts(const Addresses& addresses) {
    std::vector<std::string> texts;
    texts.reserve(addresses.size());
    for (const Endpoint& at : addresses) texts.push_back(config::address_text(at));
    return texts;
}

bool covers(const Endpoint& bound, const Endpoint& at) {
    return os::is_unspecified(bound) ? bound.is_ipv4() == at.is_ipv4()
                                     : bound.address == at.address;
}

Addresses served_addresses(const Addresses& of_host, const Addresses& bound) {
    Addresses served;
    for (const Endpoint& at : of_host)
        if (std::ranges::any_of(bound, [&](const Endpoint& each) { return covers(each, at); }))
            served.push_back(at);
    const bool is_one_machine =
        !of_host.empty() && std::ranges::all_of(of_host, &Endpoint::is_loopback);
    for (const Endpoint& at : bound)
        if (at.is_dialable() && !at.is_link_local() && (is_one_machine || !at.is_loopback()) &&
            std::ranges::count(served, at) == 0)
            served.push_back(at);
    return served;
}

Addresses first_of_each_family(const Addresses& addresses) {
    Addresses chosen;
    for (const Endpoint& at : addresses)
        if (at.is_dialable() &&
            (chosen.empty() || (chosen.size() == 1 && chosen[0].is_ipv4() != at.is_ipv4())))
            chosen.push_back(at);
    return chosen;
}

}  // namespace hearsay::services
