#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "config/settings/config.h"
#include "crypto/short_hash.h"
#include "daemon/gossip/types/inputs.h"
#include "daemon/gossip/types/outputs.h"
#include "daemon/net/egress.h"
#include "daemon/net/groups.h"
#include "daemon/net/send_shares.h"
#include "daemon/net/udp/socket.h"

namespace hearsay::host {

// By which socket and from which of our addresses each peer is answered: the ones it last spoke
// to. A table of fixed size in which every endpoint has one place, found by a keyed hash; of two
// with the same place the later one has it. So a stranger with many forged addresses can only
// make us forget, and then the routing table chooses, as for any program that does not care.
class ReturnPaths {
public:
    // Twice the links of a daemon at its bound times the handshakes that may be under way: rarely
    // full, 64 KiB.
    static constexpr std::size_t kSlots = 1024;

    struct Path {
        std::size_t socket = 0;
        LocalAddress from;  // with the interface by which the peer's datagram arrived
    };

    explicit ReturnPaths(const crypto::ShortHashKey& key) : key_(key), slots_(kSlots) {}

    void remember(const Endpoint& peer, const Path& path);
    const Path* find(const Endpoint& peer) const;
    void forget(const Endpoint& peer);
    // This host's addresses have changed.
    void clear();

private:
    struct Slot {
        Endpoint peer;
        Path path;
        bool is_used = false;
    };
    std::size_t place_of(const Endpoint& peer) const;

    crypto::ShortHashKey key_;
    std::vector<Slot> slots_;
};

// All the sockets of a daemon as one: chooses by which, and from which address, a datagram goes.
class Sockets {
public:
    // Binds; throws StartupError.
    Sockets(Loop& loop, const config::Listen& listen, const crypto::ShortHashKey& key,
            std::function<void(const Endpoint& from, ByteView datagram)> on_datagram);

    // During `on_datagram`: the address of this host to which that datagram was sent.
    const Endpoint& receiving_at() const { return receiving_at_; }
    // Called on flush() with destination and size of what is larger than its interface carries.
    std::function<void(const Endpoint&, std::size_t)> on_too_large;

    // This host's interfaces, to be told of every change. Those with is_multicast receive beacons
    // if `with_beacons`.
    void set_interfaces(std::span<const gossip::Interface> interfaces, bool with_beacons);

    void forget_interfaces(const GoneInterfaces& gone) { groups_.forget(gone); }

    // Queues it; a destination that no socket can reach is counted as failed.
    void send(const gossip::Transmit& transmit);
    void flush();

    std::uint16_t port() const { return sockets_.front()->bound().port; }
    std::vector<Endpoint> bound() const;
    UdpSocketCounts counts() const;
    // Whether all do.
    bool sends_together() const;
    bool receives_together() const;
    void stop_sending_together();
    // The smallest granted.
    std::uint64_t receive_buffer() const;
    const std::string& beacon_problem() const { return groups_.problem(); }

private:
    void handle_datagram(std::size_t socket, const Datagram& datagram);
    // Returns nullopt if no socket can send it.
    std::optional<ReturnPaths::Path> path_of(const gossip::Transmit& transmit) const;
    void send_to_group(const gossip::Transmit& transmit);

    std::function<void(const Endpoint&, ByteView)> on_datagram_;
    ReturnPaths paths_;
    Egress egress_;
    std::vector<gossip::Interface> interfaces_;
    std::vector<std::unique_ptr<UdpSocket>> sockets_;
    std::vector<std::unique_ptr<SendShares>> shares_;  // of each socket
    Endpoint receiving_at_;
    Groups groups_;
    std::uint64_t unsendable_ = 0;
};

}  // namespace hearsay::host
