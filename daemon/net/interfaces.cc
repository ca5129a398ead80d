#include "daemon/net/interfaces.h"

#include <ifaddrs.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <tuple>
#include <utility>

#include "os/socket_address.h"

namespace hearsay::host {
namespace {

using namespace std::chrono_literals;

// An interface that comes up is told of in several messages, its addresses follow.
constexpr Duration kDebounce = 200ms;
constexpr Duration kPollInterval = 5s;

std::uint8_t prefix_size(const sockaddr* mask) {
    if (mask == nullptr) return 0;
    int bits = 0;
    if (mask->sa_family == AF_INET) {
        sockaddr_in v4{};
        std::memcpy(&v4, mask, sizeof v4);
        bits = std::popcount(v4.sin_addr.s_addr);
    } else {
        sockaddr_in6 v6{};
        std::memcpy(&v6, mask, sizeof v6);
        for (std::uint8_t byte : v6.sin6_addr.s6_addr) bits += std::popcount(byte);
    }
    return static_cast<std::uint8_t>(bits);
}

// Of sysfs, where each interface is a folder.
bool has_entry(const std::string& interface, const char* entry) {
    return access(("/sys/class/net/" + interface + "/" + entry).c_str(), F_OK) == 0;
}

// Modems have the device type wwan and get names that begin with ww, older ones speak PPP, and
// phones are tethered by one of two drivers.
bool is_mobile(const std::string& interface) {
    for (const char* prefix : {"ww", "rmnet", "ppp", "usb"})
        if (interface.starts_with(prefix)) return true;
    for (const char* file : {"/uevent", "/device/uevent"}) {
        std::ifstream lines("/sys/class/net/" + interface + file);
        for (std::string line; std::getline(lines, line);)
            if (line == "DEVTYPE=wwan" || line == "DRIVER=rndis_host" || line == "DRIVER=ipheth")
                return true;
    }
    return false;
}

InterfaceFlags flags_of(const std::string& name, unsigned flags) {
    return {.is_up = (flags & IFF_UP) != 0 && (flags & IFF_RUNNING) != 0,
            .is_loopback = (flags & IFF_LOOPBACK) != 0,
            .can_multicast = (flags & IFF_MULTICAST) != 0,
            .is_bridge_port = has_entry(name, "brport")};
}

// IFF_RUNNING follows the carrier up to a second late (Linux, net/core/link_watch.c), while
// datagrams already pass. Addresses count from the carrier on. Beacons wait for IFF_RUNNING, which
// also covers 802.1X and Wi-Fi authentication.
bool has_carrier(unsigned flags) {
    constexpr unsigned kLowerUp = 1U << 16;  // IFF_LOWER_UP, which glibc does not define
    return (flags & IFF_UP) != 0 && (flags & kLowerUp) != 0;
}

// getifaddrs() gives an IPv4 address's label where it has one: "eth0:1".
std::string without_label(std::string name) {
    return name.substr(0, name.find(':'));
}

bool has_ip_address(const ifaddrs& entry) {
    return entry.ifa_addr != nullptr &&
           (entry.ifa_addr->sa_family == AF_INET || entry.ifa_addr->sa_family == AF_INET6);
}

std::optional<gossip::Interface> interface_of(const ifaddrs& entry,
                                              const config::Discovery& discovery) {
    if (!has_ip_address(entry)) return std::nullopt;
    gossip::Interface interface;
    interface.name = without_label(entry.ifa_name);
    const InterfaceFlags flags = flags_of(interface.name, entry.ifa_flags);
    if (!flags.is_up && !has_carrier(entry.ifa_flags)) return std::nullopt;
    interface.index = if_nametoindex(interface.name.c_str());
    interface.address = os::endpoint_of(entry.ifa_addr);
    interface.prefix_size = prefix_size(entry.ifa_netmask);
    interface.is_multicast = carries_beacons(interface.name, flags, discovery);
    const bool leads_nowhere =
        flags.is_bridge_port && !interface.is_multicast && interface.address.is_link_local();
    if (interface.index == 0 || leads_nowhere) return std::nullopt;
    return interface;
}

void keep_the_best(std::vector<gossip::Interface>& interfaces) {
    if (interfaces.size() <= kInterfacesMax) return;
    std::stable_partition(interfaces.begin(), interfaces.end(), [](const auto& interface) {
        return interface.address.is_loopback() || has_entry(interface.name, "device");
    });
    interfaces.resize(kInterfacesMax);
}

bool is_less(const gossip::Interface& a, const gossip::Interface& b) {
    return std::tie(a.index, a.address) < std::tie(b.index, b.address);
}

os::FileDescriptor open_netlink() {
    os::FileDescriptor fd(
        socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE));
    if (!fd.is_open()) return fd;
    sockaddr_nl address{};
    address.nl_family = AF_NETLINK;
    address.nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR;
    if (bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
        fd.reset();
    return fd;
}

}  // namespace

bool carries_beacons(const std::string& name, const InterfaceFlags& flags,
                     const config::Discovery& discovery) {
    if (!discovery.beacon || !flags.is_up) return false;
    const auto& chosen = discovery.interfaces;
    if (!chosen.empty()) return std::find(chosen.begin(), chosen.end(), name) != chosen.end();
    return flags.can_multicast && !flags.is_loopback && !flags.is_bridge_port;
}

std::vector<gossip::Interface> read_interfaces(const config::Discovery& discovery) {
    std::vector<gossip::Interface> result;
    ifaddrs* list = nullptr;
    if (getifaddrs(&list) != 0) return result;
    for (const ifaddrs* i = list; i != nullptr; i = i->ifa_next)
        if (auto interface = interface_of(*i, discovery)) result.push_back(std::move(*interface));
    freeifaddrs(list);
    keep_the_best(result);
    for (gossip::Interface& interface : result) {
        interface.is_bridge = has_entry(interface.name, "bridge");
        interface.is_mobile = is_mobile(interface.name);
    }
    std::sort(result.begin(), result.end(), is_less);
    return result;
}

std::vector<gossip::Interface> read_unplugged_interfaces() {
    std::vector<gossip::Interface> result;
    ifaddrs* list = nullptr;
    if (getifaddrs(&list) != 0) return result;
    for (const ifaddrs* i = list; i != nullptr && result.size() < kInterfacesMax; i = i->ifa_next) {
        if ((i->ifa_flags & IFF_UP) == 0 || has_carrier(i->ifa_flags) || !has_ip_address(*i))
            continue;
        gossip::Interface& interface = result.emplace_back();
        interface.address = os::endpoint_of(i->ifa_addr);
        interface.prefix_size = prefix_size(i->ifa_netmask);
    }
    freeifaddrs(list);
    return result;
}

void note_gone(ByteView news, GoneInterfaces& gone) {
    nlmsghdr header{};
    ifinfomsg about{};
    while (news.size() >= sizeof header) {
        std::memcpy(&header, news.data(), sizeof header);
        const std::size_t size = NLMSG_ALIGN(header.nlmsg_len);
        if (header.nlmsg_len < sizeof header || header.nlmsg_len > news.size()) return;
        if (header.nlmsg_type == RTM_DELLINK && header.nlmsg_len >= sizeof header + sizeof about) {
            std::memcpy(&about, news.data() + sizeof header, sizeof about);
            // Of the family AF_BRIDGE it has only left a bridge.
            if (about.ifi_family == AF_UNSPEC)
                gone.indexes.insert(static_cast<std::uint32_t>(about.ifi_index));
        }
        news = news.subspan(std::min(size, news.size()));
    }
}

std::vector<std::string> missing_interfaces(const config::Discovery& discovery) {
    std::vector<std::string> missing;
    if (discovery.beacon)
        std::copy_if(discovery.interfaces.begin(), discovery.interfaces.end(),
                     std::back_inserter(missing),
                     [](const std::string& name) { return if_nametoindex(name.c_str()) == 0; });
    return missing;
}

InterfaceWatch::InterfaceWatch(Loop& loop, OnChange on_change)
    : on_change_(std::move(on_change)), fd_(open_netlink()), timer_(loop, [this] {
          if (!uses_netlink()) timer_.start_in(kPollInterval);
          on_change_(std::exchange(gone_, {}));
      }) {
    if (!fd_.is_open()) {
        timer_.start_in(kPollInterval);
        return;
    }
    poll_ = std::make_unique<Poll>(loop, fd_.get(), [this](Poll::Ready) { handle_news(); });
    poll_->watch(true, false);
}

// What the news says does not matter, but for what has gone: everything is read again.
void InterfaceWatch::handle_news() {
    std::array<std::uint8_t, 8192> news;
    while (true) {
        const ssize_t size = recv(fd_.get(), news.data(), news.size(), MSG_DONTWAIT);
        if (size > 0) {
            note_gone(ByteView(news).first(static_cast<std::size_t>(size)), gone_);
        } else if (size < 0 && errno == ENOBUFS) {
            gone_.may_be_any = true;  // a burst too large for its buffer
        } else {
            break;
        }
    }
    poll_->watch(true, false);  // watching ends with an error of the socket
    if (!timer_.due()) timer_.start_in(kDebounce);
}

}  // namespace hearsay::host
