#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/gossip/types/inputs.h"
#include "daemon/net/interfaces.h"
#include "daemon/net/udp/socket.h"

namespace hearsay::host {

// Where beacons go: 239.255.43.27 (RFC 2365, local scope) and ff12::4327 (RFC 4291 2.7,
// transient, link-local), port 4327 whatever port the daemon itself listens on.
Endpoint beacon_group_ipv4();
Endpoint beacon_group_ipv6();

// Receives beacons: sockets bound to the group itself so that they get nothing else, sharing the
// port with the other daemons of this host. Joined on exactly the interfaces given, on each address
// family they have. For IPv4 one socket takes as many interfaces as the system allows it (20 by
// default, net.ipv4.igmp_max_memberships), and the next one the rest; for IPv6 each interface has
// one, as that group is link-local and can only be bound together with its interface (RFC 4007 6).
class Groups {
public:
    Groups(Loop& loop, std::function<void(const Datagram&)> on_datagram);

    // Those with is_multicast count. May be called again with others.
    void join(std::span<const gossip::Interface> interfaces);
    // Those have been taken away, and with them their memberships, though the sockets still show
    // them: join() joins anew what has come back with its old index.
    void forget(const GoneInterfaces& interfaces);
    // Why beacons cannot be received, in words; empty: they can.
    const std::string& problem() const { return problem_; }

private:
    using Indexes = std::set<std::uint32_t>;
    struct Ipv4 {
        std::unique_ptr<UdpSocket> socket;
        Indexes joined;
    };
    void update_ipv4(const Indexes& wanted);
    void join_ipv4(std::uint32_t index);
    void leave_ipv4(const std::function<bool(std::uint32_t)>& is_left);
    void update_ipv6(const Indexes& wanted);
    void note_problem(std::uint32_t index, int error);
    std::unique_ptr<UdpSocket> open(const Endpoint& group);

    Loop& loop_;
    std::function<void(const Datagram&)> on_datagram_;
    std::vector<Ipv4> ipv4_;
    std::map<std::uint32_t, std::unique_ptr<UdpSocket>> ipv6_;  // by interface
    std::string problem_;
};

}  // namespace hearsay::host
