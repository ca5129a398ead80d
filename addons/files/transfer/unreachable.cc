#include "addons/files/transfer/unreachable.h"

#include "config/text/endpoint.h"

namespace hearsay::files {

std::string why_unreachable(const Peer& peer, const Endpoint& address,
                            const Stream::Broken& error) {
    using enum Stream::Broken::Cause;
    const std::string port = "TCP port " + std::to_string(address.port);
    const std::string start = "cannot reach " + peer.label + ": ";
    if (error.cause == tls)
        return "TLS with " + peer.label + " has failed (" + error.what() +
               "): the OpenSSL policy of both hosts has to allow TLS 1.3 with Ed25519 and a common "
               "cipher";
    if (peer.is_behind_nat && error.cause != ended)
        return start + "it is behind NAT (" + config::address_text(peer.addresses.front()) +
               "); forward " + port + " to it, or share from a host that others can connect to";
    if (error.cause == dropped)
        return start + "its firewall must allow " + port +
               (peer.is_linked ? "" : ", or it is behind NAT");
    if (error.cause == refused)
        return start + port + " refuses connections; its hearsay-files has stopped, or a " +
               "firewall rejects them";
    if (error.cause == no_route)
        return start + error.what() + " (" + config::to_text(address) +
               "); check the route, and any firewall on the way";
    if (error.cause == other_peer)
        return start + "another hearsay-files answers at " + config::to_text(address);
    return start + "its " + port + " is open, but " + error.what() +
           "; see the log of its hearsay-files";
}

}  // namespace hearsay::files
