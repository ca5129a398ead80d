#include "daemon/net/groups.h"

#include <net/if.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "config/text/endpoint.h"
#include "daemon/loop/startup_error.h"
#include "os/socket_address.h"

namespace hearsay::host {
namespace {

// Beacons are few, and a host of containers has many interfaces.
constexpr std::size_t kBatch = 4;

bool set_option(int fd, int level, int name, const void* value, std::size_t size) {
    return setsockopt(fd, level, name, value, static_cast<socklen_t>(size)) == 0;
}

// Already joined counts as joined.
bool change_membership(int fd, int family, std::uint32_t index, bool is_joining) {
    if (family == AF_INET) {
        ip_mreqn request{};
        request.imr_multiaddr = os::ipv4_of(beacon_group_ipv4());
        request.imr_ifindex = static_cast<int>(index);
        const int name = is_joining ? IP_ADD_MEMBERSHIP : IP_DROP_MEMBERSHIP;
        return set_option(fd, IPPROTO_IP, name, &request, sizeof request) || errno == EADDRINUSE;
    }
    ipv6_mreq request{};
    request.ipv6mr_multiaddr = os::ipv6_of(beacon_group_ipv6());
    request.ipv6mr_interface = index;
    const int name = is_joining ? IPV6_JOIN_GROUP : IPV6_LEAVE_GROUP;
    return set_option(fd, IPPROTO_IPV6, name, &request, sizeof request) || errno == EADDRINUSE;
}

}  // namespace

Endpoint beacon_group_ipv4() { return Endpoint::ipv4(239, 255, 43, 27, config::kDefaultPort); }

Endpoint beacon_group_ipv6() {
    Endpoint group;
    group.address = {0xff, 0x12, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x43, 0x27};
    group.port = config::kDefaultPort;
    return group;
}

Groups::Groups(Loop& loop, std::function<void(const Datagram&)> on_datagram)
    : loop_(loop), on_datagram_(std::move(on_datagram)) {}

void Groups::join(std::span<const gossip::Interface> interfaces) {
    Indexes ipv4;
    Indexes ipv6;
    for (const auto& interface : interfaces) {
        if (!interface.is_multicast) continue;
        (interface.address.is_ipv4() ? ipv4 : ipv6).insert(interface.index);
    }
    problem_.clear();
    update_ipv4(ipv4);
    update_ipv6(ipv6);
}

void Groups::forget(const GoneInterfaces& interfaces) {
    leave_ipv4([&](std::uint32_t index) { return interfaces.contains(index); });
    std::erase_if(ipv6_, [&](const auto& entry) { return interfaces.contains(entry.first); });
}

void Groups::leave_ipv4(const std::function<bool(std::uint32_t)>& is_left) {
    for (Ipv4& some : ipv4_)
        std::erase_if(some.joined, [&](std::uint32_t index) {
            if (!is_left(index)) return false;
            change_membership(some.socket->fd(), AF_INET, index, false);
            return true;
        });
    std::erase_if(ipv4_, [](const Ipv4& some) { return some.joined.empty(); });
}

void Groups::update_ipv4(const Indexes& wanted) {
    leave_ipv4([&](std::uint32_t index) { return !wanted.contains(index); });
    for (const std::uint32_t index : wanted)
        if (std::none_of(ipv4_.begin(), ipv4_.end(),
                         [&](const Ipv4& some) { return some.joined.contains(index); }))
            join_ipv4(index);
}

void Groups::join_ipv4(std::uint32_t index) {
    for (Ipv4& some : ipv4_) {
        if (change_membership(some.socket->fd(), AF_INET, index, true)) {
            some.joined.insert(index);
            return;
        }
        if (errno != ENOBUFS) return note_problem(index, errno);
    }
    auto socket = open(beacon_group_ipv4());
    if (!socket) return;
    if (!change_membership(socket->fd(), AF_INET, index, true)) return note_problem(index, errno);
    ipv4_.push_back({std::move(socket), {index}});
}

void Groups::update_ipv6(const Indexes& wanted) {
    std::erase_if(ipv6_, [&](const auto& entry) { return !wanted.contains(entry.first); });
    for (const std::uint32_t index : wanted) {
        if (ipv6_.contains(index)) continue;
        Endpoint group = beacon_group_ipv6();
        group.scope = index;
        auto socket = open(group);
        if (!socket) continue;
        if (change_membership(socket->fd(), AF_INET6, index, true)) {
            ipv6_.emplace(index, std::move(socket));
        } else {
            note_problem(index, errno);
        }
    }
}

// One that has just gone is none: the news of it is on its way.
void Groups::note_problem(std::uint32_t index, int error) {
    std::array<char, IF_NAMESIZE> name{};
    if (error == ENODEV || if_indextoname(index, name.data()) == nullptr) return;
    problem_ =
        std::string("cannot receive beacons on ") + name.data() + ": " + std::strerror(error);
}

std::unique_ptr<UdpSocket> Groups::open(const Endpoint& group) {
    const int family = group.is_ipv4() ? AF_INET : AF_INET6;
    os::FileDescriptor fd(socket(family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    const int on = 1;
    const int off = 0;
    const os::SocketAddress address(group, family);
    // The memberships of other sockets of this host are none of ours (MULTICAST_ALL). Linux before
    // 4.20 has no such option for IPv6, qemu-user none at all: there a beacon may come twice.
    const auto hears_only_own = [&](int level, int name) {
        return set_option(fd.get(), level, name, &off, sizeof off) || errno == ENOPROTOOPT;
    };
    const bool is_open =
        fd.is_open() && set_option(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) &&
        (family == AF_INET ? hears_only_own(IPPROTO_IP, IP_MULTICAST_ALL) &&
                                 set_option(fd.get(), IPPROTO_IP, IP_PKTINFO, &on, sizeof on)
                           : hears_only_own(IPPROTO_IPV6, IPV6_MULTICAST_ALL) &&
                                 set_option(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on)) &&
        bind(fd.get(), address.get(), address.size) == 0;
    if (!is_open) {
        if (errno != ENODEV)
            problem_ =
                "cannot receive beacons at " + config::to_text(group) + ": " + std::strerror(errno);
        return nullptr;
    }
    try {
        return std::make_unique<UdpSocket>(loop_, std::move(fd), on_datagram_,
                                           UdpShape{kBatch, false});
    } catch (const StartupError& error) {  // a limit of the system: the daemon has started long ago
        problem_ = std::string("cannot receive beacons: ") + error.what();
        return nullptr;
    }
}

}  // namespace hearsay::host
