#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "base/bytes.h"
#include "config/settings/config.h"
#include "daemon/gossip/types/inputs.h"
#include "daemon/loop/loop.h"
#include "os/file_descriptor.h"

namespace hearsay::host {

// What of the operating system's view of an interface decides whether beacons use it.
struct InterfaceFlags {
    bool is_up = false;  // and has a carrier
    bool is_loopback = false;
    bool can_multicast = false;
    // Part of a bridge, which hears all that comes in by it: a container's end, usually.
    bool is_bridge_port = false;
};
// With discovery.interfaces set exactly those, lo included; else all that can, but never lo.
bool carries_beacons(const std::string& name, const InterfaceFlags& flags,
                     const config::Discovery& discovery);

// The addresses of every interface that is up, by index and address. At most kInterfacesMax, those
// of real devices first: a host of containers may have thousands, and each would carry a beacon of
// its own.
inline constexpr std::size_t kInterfacesMax = 256;
std::vector<gossip::Interface> read_interfaces(const config::Discovery& discovery);
// The addresses of interfaces that are up but have no carrier. The kernel keeps their routes.
std::vector<gossip::Interface> read_unplugged_interfaces();
// Those of discovery.interfaces, where beacons are on, that do not exist.
std::vector<std::string> missing_interfaces(const config::Discovery& discovery);

// Interfaces that were taken away. Another may have come with the same index since.
struct GoneInterfaces {
    std::set<std::uint32_t> indexes;
    bool may_be_any = false;  // news was lost

    bool contains(std::uint32_t index) const { return may_be_any || indexes.contains(index); }
};
// Adds those of which a message of rtnetlink(7) tells.
void note_gone(ByteView news, GoneInterfaces& gone);

// Tells that interfaces or their addresses may have changed: by netlink (rtnetlink(7)), a moment
// after the first of a burst of news; every 5 s where netlink is not to be had.
class InterfaceWatch {
public:
    using OnChange = std::function<void(const GoneInterfaces&)>;

    InterfaceWatch(Loop& loop, OnChange on_change);

    bool uses_netlink() const { return poll_ != nullptr; }

private:
    void handle_news();

    OnChange on_change_;
    GoneInterfaces gone_;
    os::FileDescriptor fd_;
    Timer timer_;
    std::unique_ptr<Poll> poll_;
};

}  // namespace hearsay::host
