#include "addons/web/listen.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <stdexcept>

#include "config/text/endpoint.h"

namespace hearsay::web {
namespace {

constexpr int kBacklog = 128;

int bind_to(int fd, const Endpoint& at) {
    if (at.is_ipv4()) {
        sockaddr_in to{};
        to.sin_family = AF_INET;
        to.sin_port = htons(at.port);
        std::memcpy(&to.sin_addr, at.address.data() + 12, 4);
        return bind(fd, reinterpret_cast<const sockaddr*>(&to), sizeof to);
    }
    sockaddr_in6 to{};
    to.sin6_family = AF_INET6;
    to.sin6_port = htons(at.port);
    to.sin6_scope_id = at.scope;
    std::memcpy(&to.sin6_addr, at.address.data(), at.address.size());
    return bind(fd, reinterpret_cast<const sockaddr*>(&to), sizeof to);
}

std::string reason(int error, const Endpoint& at) {
    const std::string where = "cannot listen on " + config::to_text(at) + ": ";
    const std::string port = std::to_string(at.port);
    if (error == EADDRINUSE)
        return where + "another program does. See which: sudo ss -ltnp sport = :" + port +
               ", or choose another port with --listen";
    if (error == EADDRNOTAVAIL)
        return where + "this host has no such address. See its own: ip address";
    if (error == EACCES) return where + "ports below 1024 are for root; choose one above";
    return where + std::strerror(error);
}

}  // namespace

int listen_at(const Endpoint& at) {
    const int fd = socket(at.is_ipv4() ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const int on = 1;
    if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
        bind_to(fd, at) == 0 && listen(fd, kBacklog) == 0)
        return fd;
    const int error = errno;
    if (fd >= 0) close(fd);
    throw std::runtime_error(reason(error, at));
}

std::uint16_t port_of(int socket) {
    sockaddr_in6 at{};  // sin_port is at the same place
    socklen_t size = sizeof at;
    getsockname(socket, reinterpret_cast<sockaddr*>(&at), &size);
    return ntohs(at.sin6_port);
}

}  // namespace hearsay::web
