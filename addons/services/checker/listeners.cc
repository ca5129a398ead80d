#include "addons/services/checker/listeners.h"

#include <ifaddrs.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "config/text/endpoint.h"
#include "os/file_descriptor.h"
#include "os/socket_address.h"

namespace hearsay::services {
namespace {

constexpr std::size_t kDumpPartMax = 32768;  // the most that the kernel sends at once
constexpr std::size_t kAddressesInReasonMax = 2;
constexpr std::uint32_t kLoopbackIndex = 1;  // in every network namespace

// Netlink aligns messages and attributes to 4 bytes.
ByteView behind(ByteView bytes, std::size_t size) {
    return bytes.subspan(std::min((size + 3) / 4 * 4, bytes.size()));
}

template <typename Header>
bool read_header(ByteView bytes, Header& header) {
    if (bytes.size() < sizeof header) return false;
    std::memcpy(&header, bytes.data(), sizeof header);
    return true;
}

bool is_ipv6_only(ByteView attributes) {
    for (nlattr each{}; read_header(attributes, each) && each.nla_len >= sizeof each;
         attributes = behind(attributes, each.nla_len))
        if (each.nla_type == INET_DIAG_SKV6ONLY && attributes.size() > sizeof each)
            return attributes[sizeof each] != 0;
    return false;
}

void add_socket(ByteView message, std::uint16_t port, Addresses& bound) {
    inet_diag_msg about{};
    if (!read_header(message, about) || ntohs(about.id.idiag_sport) != port) return;
    // With SO_BINDTODEVICE, as by BindToDevice=lo of systemd, the address does not matter.
    if (about.id.idiag_if == kLoopbackIndex)
        return bound.push_back(about.idiag_family == AF_INET
                                   ? Endpoint::ipv4(127, 0, 0, 1, port)
                                   : os::endpoint_of(in6addr_loopback, port, 0));
    if (about.idiag_family == AF_INET)
        return bound.push_back(os::endpoint_of(in_addr{about.id.idiag_src[0]}, port));
    in6_addr address{};
    std::memcpy(&address, about.id.idiag_src, sizeof address);
    bound.push_back(os::endpoint_of(address, port, 0));
    if (bound.back().address == Endpoint().address && !is_ipv6_only(behind(message, sizeof about)))
        bound.push_back(Endpoint::ipv4(0, 0, 0, 0, port));
}

// False: the kernel does not tell.
bool add_sockets(std::uint8_t family, std::uint8_t protocol, std::uint16_t port, Addresses& bound) {
    const os::FileDescriptor fd(socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
    struct {
        nlmsghdr header;
        inet_diag_req_v2 wanted;
    } request{};
    request.header = {sizeof request, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | NLM_F_DUMP, 0, 0};
    request.wanted.sdiag_family = family;
    request.wanted.sdiag_protocol = protocol;
    // A UDP socket without a peer counts as closed.
    request.wanted.idiag_states = 1U << (protocol == IPPROTO_TCP ? TCP_LISTEN : TCP_CLOSE);
    request.wanted.id.idiag_sport = htons(port);
    if (!fd.is_open() || send(fd.get(), &request, sizeof request, 0) < 0) return false;
    // The kernel writes each part during the call before, so nothing is waited for.
    std::array<std::uint8_t, kDumpPartMax> part;
    for (ssize_t size = 0; (size = recv(fd.get(), part.data(), part.size(), MSG_DONTWAIT)) > 0;) {
        ByteView rest(part.data(), static_cast<std::size_t>(size));
        for (nlmsghdr header{}; read_header(rest, header); rest = behind(rest, header.nlmsg_len)) {
            if (header.nlmsg_type != SOCK_DIAG_BY_FAMILY) return header.nlmsg_type == NLMSG_DONE;
            if (header.nlmsg_len < sizeof header || header.nlmsg_len > rest.size()) return false;
            add_socket(behind(rest.first(header.nlmsg_len), sizeof header), port, bound);
        }
    }
    return false;
}

Addresses bound_addresses(std::uint8_t protocol, std::uint16_t port) {
    Addresses bound;
    if (!add_sockets(AF_INET, protocol, port, bound) ||
        !add_sockets(AF_INET6, protocol, port, bound))
        return {};
    std::ranges::sort(bound);
    bound.erase(std::unique(bound.begin(), bound.end()), bound.end());  // as with SO_REUSEPORT
    return bound;
}

// DNAT to a loopback address works only with this setting (ip-sysctl in Linux's documentation).
bool routes_to_loopback() {
    std::error_code error;
    for (const auto& each : std::filesystem::directory_iterator("/proc/sys/net/ipv4/conf", error))
        if (int is_on = 0; each.path().filename() != "lo" &&
                           std::ifstream(each.path() / "route_localnet") >> is_on && is_on != 0)
            return true;
    return false;
}

// Empty: no interface has that address.
std::string interface_with(const Endpoint& at) {
    ifaddrs* first = nullptr;
    if (os::is_unspecified(at) || getifaddrs(&first) != 0) return "";
    std::string name;
    for (const ifaddrs* own = first; own != nullptr; own = own->ifa_next)
        if (own->ifa_addr != nullptr && os::endpoint_of(own->ifa_addr).address == at.address)
            name = own->ifa_name;
    freeifaddrs(first);
    return name;
}

Listeners sockets_of(const config::Service& service) {
    if (service.has_tcp || service.has_udp)
        return {bound_addresses(service.has_tcp ? IPPROTO_TCP : IPPROTO_UDP, service.port),
                service.has_tcp, service.has_udp};
    const Addresses tcp = bound_addresses(IPPROTO_TCP, service.port);
    const Addresses udp = bound_addresses(IPPROTO_UDP, service.port);
    // The default check is one of TCP.
    if (tcp.empty() && !udp.empty() && !service.has_default_check()) return {udp, false, true};
    return {tcp, true, !std::ranges::all_of(udp, &Endpoint::is_loopback)};
}

}  // namespace

Listeners listeners_of(const config::Service& service) {
    Listeners found = sockets_of(service);
    const auto socket = std::ranges::find_if(found.bound, &Endpoint::is_ipv4);
    if (socket != found.bound.end() && std::ranges::all_of(found.bound, &Endpoint::is_loopback) &&
        routes_to_loopback()) {
        found.forwarded_to = *socket;
        found.bound = {Endpoint::ipv4(0, 0, 0, 0, service.port)};
    }
    return found;
}

std::string why_unreachable(const config::Service& service, const Addresses& bound,
                            const Addresses& of_host) {
    if (bound.empty()) return "";
    std::string places;
    for (std::size_t i = 0; i < std::min(bound.size(), kAddressesInReasonMax); ++i)
        places += (i == 0 ? "" : " and ") + config::to_text(bound[i]);
    const auto own = config::parse_endpoint(service.address, service.port);
    if (!own) {
        if (!served_addresses(of_host, bound).empty()) return "";
        return "it listens only on " + places + ", which other hosts cannot reach";
    }
    // An address of another machine, as of a load balancer, cannot be judged here.
    const auto leads_there = [&](const Endpoint& at) { return covers(at, *own); };
    if (std::ranges::any_of(bound, leads_there) || !is_of_this_host(*own)) return "";
    return "it listens on " + places + ", not on its address " + service.address;
}

bool is_of_this_host(const Endpoint& at) { return at.is_loopback() || !interface_with(at).empty(); }

bool is_on_internal_bridge(const Endpoint& at) {
    namespace fs = std::filesystem;
    const fs::path net = "/sys/class/net";
    std::error_code error;
    fs::directory_iterator ports(net / interface_with(at) / "brif", error);
    if (error) return false;
    // A network card has a device, and a bond or a VLAN stands on a lower interface.
    for (const auto& port : ports)
        for (const auto& entry : fs::directory_iterator(net / port.path().filename(), error))
            if (const std::string name = entry.path().filename();
                name == "device" || name.starts_with("lower_"))
                return false;
    return true;
}

}  // namespace hearsay::services
