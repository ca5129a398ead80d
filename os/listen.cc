#include "os/listen.h"

#include <cerrno>
#include <cstring>
#include <stdexcept>

#include "config/text/endpoint.h"
#include "os/socket_address.h"

namespace hearsay::os {
namespace {

std::string listen_failure(int error, const Endpoint& address, const ListenOptions& options) {
    const std::string where = "cannot listen on " + config::to_text(address) + ": ";
    const std::string remedy = "; choose another " + options.setting;
    if (error == EADDRINUSE)
        return where + "another program is using it. To see which: sudo ss " +
               (options.type == SOCK_STREAM ? "-ltnp" : "-lunp") +
               " sport = :" + std::to_string(address.port) + remedy;
    if (error == EADDRNOTAVAIL)
        return where + "this host has no such address. To list its addresses: ip address";
    if (error == EACCES && address.port < IPPORT_RESERVED)
        return where + "ports below 1024 need root" + remedy;
    return where + std::strerror(error) + remedy;
}

bool configure(int fd, int family, const ListenOptions& options) {
    const auto set = [fd](int level, int name, int value = 1) {
        return setsockopt(fd, level, name, &value, sizeof value) == 0;
    };
    // Where this is not supported, bind() reports an address that is missing.
    if (options.may_appear_later) set(IPPROTO_IP, IP_FREEBIND);
    if (family == AF_INET6 && !set(IPPROTO_IPV6, IPV6_V6ONLY, options.is_dual_stack ? 0 : 1))
        return false;
    if (options.type == SOCK_STREAM) return set(SOL_SOCKET, SO_REUSEADDR);
    return family == AF_INET ? set(IPPROTO_IP, IP_PKTINFO) : set(IPPROTO_IPV6, IPV6_RECVPKTINFO);
}

}  // namespace

Listener listen_at(Endpoint address, const ListenOptions& options) {
    const int family = address.is_ipv4() ? AF_INET : AF_INET6;
    const int flags = SOCK_CLOEXEC | (options.is_blocking ? 0 : SOCK_NONBLOCK);
    FileDescriptor fd(socket(family, options.type | flags, 0));
    if (!fd.is_open() && family == AF_INET6 && options.is_dual_stack && is_unspecified(address))
        return listen_at(Endpoint::ipv4(0, 0, 0, 0, address.port), options);
    SocketAddress bound(address, family);
    if (!fd.is_open() || !configure(fd.get(), family, options) ||
        bind(fd.get(), bound.get(), bound.size) != 0 ||
        (options.type == SOCK_STREAM && listen(fd.get(), SOMAXCONN) != 0) ||
        getsockname(fd.get(), bound.get(), &bound.size) != 0)
        throw std::runtime_error(listen_failure(errno, address, options));
    address.port = endpoint_of(bound.get()).port;
    return {std::move(fd), address};
}

}  // namespace hearsay::os
