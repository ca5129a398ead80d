#include "daemon/net/sockets.h"

#include <sys/socket.h>

#include <algorithm>

#include "base/insist.h"
#include "config/text/endpoint.h"
#include "daemon/loop/startup_error.h"
#include "daemon/net/interfaces.h"
#include "os/socket_address.h"

namespace hearsay::host {
namespace {

Endpoint listen_endpoint(const std::string& address, std::uint16_t port) {
    const auto endpoint = config::parse_address(address);
    if (!endpoint)
        throw StartupError(kExitConfig, "listen.addresses: " + address + " " +
                                            std::string(config::to_text(endpoint.error())));
    return endpoint->with_port(port);
}

}  // namespace

Sockets::Sockets(Loop& loop, const config::Listen& listen, const crypto::ShortHashKey& key,
                 std::function<void(const Endpoint&, ByteView)> on_datagram)
    : on_datagram_(std::move(on_datagram)),
      paths_(key),
      groups_(loop, [this](const Datagram& beacon) { on_datagram_(beacon.from, beacon.bytes); }) {
    std::uint16_t port = listen.port;
    for (const std::string& address : listen.addresses) {
        const std::size_t index = sockets_.size();
        sockets_.push_back(std::make_unique<UdpSocket>(
            loop,
            bind_udp(listen_endpoint(address, port), {listen.receive_buffer, listen.send_buffer}),
            [this, index](const Datagram& datagram) { handle_datagram(index, datagram); },
            UdpShape{.may_offload = listen.offload}));
        shares_.push_back(std::make_unique<SendShares>(loop, *sockets_.back()));
        sockets_.back()->on_unsendable = [this](const Endpoint& to) { paths_.forget(to); };
        sockets_.back()->on_too_large = [this](const Endpoint& to, std::size_t size) {
            if (on_too_large) on_too_large(to, size);
        };
        port = sockets_.back()->bound().port;  // with port 0 all share the first free one
    }
    INSIST(!sockets_.empty());
}

void Sockets::set_interfaces(std::span<const gossip::Interface> interfaces, bool with_beacons) {
    interfaces_.assign(interfaces.begin(), interfaces.end());
    paths_.clear();
    egress_.set_interfaces(interfaces, read_unplugged_interfaces());
    groups_.join(with_beacons ? std::span<const gossip::Interface>(interfaces_)
                              : std::span<const gossip::Interface>());
}

void Sockets::handle_datagram(std::size_t socket, const Datagram& datagram) {
    // Without MULTICAST_ALL (groups.cc) beacons come here too, and nobody can answer from a group.
    if (os::is_multicast(datagram.to.address)) return;
    const LocalAddress& local = datagram.to;
    const ReturnPaths::Path* known = paths_.find(datagram.from);
    if (known == nullptr || known->socket != socket || known->from != local)
        paths_.remember(datagram.from, {socket, local});
    shares_[socket]->note_heard(datagram.from);
    receiving_at_ = local.address;
    on_datagram_(datagram.from, datagram.bytes);
    receiving_at_ = {};
}

void Sockets::send(const gossip::Transmit& transmit) {
    if (os::is_multicast(transmit.to)) return send_to_group(transmit);
    if (const auto path = path_of(transmit))
        shares_[path->socket]->send(transmit.to, egress_.choose(transmit.to, path->from),
                                    transmit.datagram, transmit.is_alone);
    else
        ++unsendable_;
}

std::optional<ReturnPaths::Path> Sockets::path_of(const gossip::Transmit& transmit) const {
    const bool has_source = !os::is_unspecified(transmit.from);
    const ReturnPaths::Path* const known = paths_.find(transmit.to);
    if (known != nullptr && (!has_source || known->from.address == transmit.from)) return *known;
    std::optional<ReturnPaths::Path> first;
    for (std::size_t i = 0; i < sockets_.size(); ++i) {
        const Endpoint bound = sockets_[i]->bound().with_port(0);
        const bool is_ipv4 = sockets_[i]->family() == AF_INET;
        // An IPv6 socket that is bound to one address takes no IPv4.
        if (transmit.to.is_ipv4() ? !is_ipv4 && !os::is_unspecified(bound) : is_ipv4) continue;
        const ReturnPaths::Path path{i, {transmit.from}};
        const auto is_attached = [&](const gossip::Interface& interface) {
            return interface.address == bound && interface.contains(transmit.to);
        };
        if (os::is_unspecified(bound) ||
            (has_source ? bound == transmit.from : std::ranges::any_of(interfaces_, is_attached)))
            return path;
        if (!first && !has_source) first = path;
    }
    return first;
}

// From that interface's own address: for lo the kernel would take another interface's, and the
// receiver would find it off-link.
void Sockets::send_to_group(const gossip::Transmit& transmit) {
    LocalAddress from{{}, transmit.to.scope};
    if (transmit.to.is_ipv4()) {
        const auto own = std::find_if(interfaces_.begin(), interfaces_.end(), [&](const auto& i) {
            return i.index == transmit.to.scope && i.address.is_ipv4();
        });
        if (own != interfaces_.end()) from.address = own->address;
    }
    for (const auto& socket : sockets_) {
        const Endpoint bound = socket->bound();
        // A socket bound to one address beacons only where that address is.
        if (!os::is_unspecified(bound) &&
            std::none_of(interfaces_.begin(), interfaces_.end(), [&](const auto& i) {
                return i.index == transmit.to.scope && i.address.address == bound.address;
            }))
            continue;
        if (transmit.to.is_ipv4() ? socket->family() == AF_INET6 && !os::is_unspecified(bound)
                                  : socket->family() == AF_INET)
            continue;
        if (!os::is_unspecified(bound)) from.address = bound.with_port(0);
        socket->send(transmit.to, from, transmit.datagram);
        return;
    }
    ++unsendable_;
}

void Sockets::flush() {
    for (const auto& shares : shares_) shares->flush();
}

std::vector<Endpoint> Sockets::bound() const {
    std::vector<Endpoint> result;
    for (const auto& socket : sockets_) result.push_back(socket->bound());
    return result;
}

UdpSocketCounts Sockets::counts() const {
    UdpSocketCounts total;
    for (const auto& socket : sockets_) total += socket->counts();
    for (const auto& shares : shares_) total.send_dropped += shares->dropped();
    total.send_failed += unsendable_;
    return total;
}

bool Sockets::sends_together() const {
    return std::all_of(sockets_.begin(), sockets_.end(),
                       [](const auto& socket) { return socket->sends_together(); });
}

bool Sockets::receives_together() const {
    return std::all_of(sockets_.begin(), sockets_.end(),
                       [](const auto& socket) { return socket->receives_together(); });
}

void Sockets::stop_sending_together() {
    for (const auto& socket : sockets_) socket->stop_sending_together();
}

std::uint64_t Sockets::receive_buffer() const {
    std::uint64_t smallest = UINT64_MAX;
    for (const auto& socket : sockets_)
        smallest = std::min(smallest, receive_buffer_of(socket->fd()));
    return smallest;
}

// ---- return paths -------------------------------------------------------------------------------

std::size_t ReturnPaths::place_of(const Endpoint& peer) const {
    std::array<std::uint8_t, 22> key;
    std::copy(peer.address.begin(), peer.address.end(), key.begin());
    for (std::size_t i = 0; i < 2; ++i)
        key[16 + i] = static_cast<std::uint8_t>(peer.port >> (8 * i));
    for (std::size_t i = 0; i < 4; ++i)
        key[18 + i] = static_cast<std::uint8_t>(peer.scope >> (8 * i));
    return crypto::short_hash(key_, key) % kSlots;
}

void ReturnPaths::remember(const Endpoint& peer, const Path& path) {
    slots_[place_of(peer)] = {peer, path, true};
}

const ReturnPaths::Path* ReturnPaths::find(const Endpoint& peer) const {
    const Slot& slot = slots_[place_of(peer)];
    return slot.is_used && slot.peer == peer ? &slot.path : nullptr;
}

void ReturnPaths::forget(const Endpoint& peer) {
    Slot& slot = slots_[place_of(peer)];
    if (slot.is_used && slot.peer == peer) slot.is_used = false;
}

void ReturnPaths::clear() { slots_.assign(kSlots, {}); }

}  // namespace hearsay::host
