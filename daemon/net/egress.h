#pragma once

#include <span>
#include <vector>

#include "daemon/gossip/types/inputs.h"
#include "daemon/net/udp/control.h"

namespace hearsay::host {

// Chooses the interface by which a datagram leaves. Linux routes by the destination alone, also
// over an interface that has lost its carrier. If a cable and Wi-Fi share a subnet, or a VPN has a
// route to the LAN, every source address would thus take the same interface, and a link could not
// move.
//
// 1. A datagram to an attached subnet leaves by the interface that has its source address (the
//    strong host model of RFC 1122), unless the peer's datagrams arrive from outside that subnet's
//    interfaces, as through a tunnel between the hosts of one LAN.
// 2. A datagram to the subnet of an unplugged interface leaves by the interface of its source, or
//    by any other in that subnet if it has no source.
//
// The routing table decides all else, and everything on a host with one interface.
class Egress {
public:
    // `unplugged`: the addresses of interfaces that are up without a carrier.
    void set_interfaces(std::span<const gossip::Interface> interfaces,
                        std::span<const gossip::Interface> unplugged);
    // `from.interface`: by which the peer's last datagram to that address arrived, or 0.
    LocalAddress choose(const Endpoint& to, const LocalAddress& from);

private:
    LocalAddress find(const Endpoint& to, const LocalAddress& from) const;
    bool is_source_implied(const gossip::Interface& interface, const Endpoint& to) const;

    std::vector<gossip::Interface> interfaces_;  // without loopback
    std::vector<gossip::Interface> unplugged_;
    bool has_choice_ = false;
    // Datagrams leave in runs, so the last choice is mostly the next.
    struct Choice {
        Endpoint to;
        LocalAddress from;
        LocalAddress result;
    } last_;
};

}  // namespace hearsay::host
