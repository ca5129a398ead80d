#include "daemon/net/resolver.h"

#include <netdb.h>

#include <algorithm>
#include <string>

#include "os/socket_address.h"

namespace hearsay::host {
namespace {

addrinfo hints(int flags) {
    addrinfo result{};
    result.ai_family = AF_UNSPEC;
    result.ai_socktype = SOCK_DGRAM;
    result.ai_flags = flags;
    return result;
}

std::vector<Endpoint> endpoints_in(const addrinfo* list, std::uint16_t port) {
    std::vector<Endpoint> result;
    for (; list != nullptr; list = list->ai_next) {
        const Endpoint endpoint = os::endpoint_of(list->ai_addr).with_port(port);
        if (endpoint.is_dialable() &&
            std::find(result.begin(), result.end(), endpoint) == result.end())
            result.push_back(endpoint);
    }
    return result;
}

// Takes as long as the name servers do.
std::vector<Endpoint> look_up(const config::HostPort& host) {
    const addrinfo wanted = hints(AI_ADDRCONFIG);
    addrinfo* list = nullptr;
    if (getaddrinfo(host.host.c_str(), nullptr, &wanted, &list) != 0) return {};
    std::vector<Endpoint> found = endpoints_in(list, host.port);
    freeaddrinfo(list);
    return found;
}

}  // namespace

std::optional<Endpoint> parse_numeric(const config::HostPort& host) {
    const addrinfo numeric = hints(AI_NUMERICHOST);
    addrinfo* list = nullptr;
    if (getaddrinfo(host.host.c_str(), nullptr, &numeric, &list) != 0) return std::nullopt;
    const Endpoint endpoint = os::endpoint_of(list->ai_addr).with_port(host.port);
    freeaddrinfo(list);
    return endpoint;
}

bool Resolver::resolve(const config::HostPort& host, Callback on_done) {
    if (pending_ >= kPendingMax) return false;
    const bool is_under_way =
        background_.run([this, host, on_done = std::move(on_done)]() -> Background::Finish {
            return [this, on_done, found = look_up(host)] {
                --pending_;
                on_done(found);
            };
        });
    if (is_under_way) ++pending_;
    return is_under_way;
}

}  // namespace hearsay::host
