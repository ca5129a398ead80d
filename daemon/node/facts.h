#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "daemon/gossip/types/discovery_snapshot.h"
#include "daemon/gossip/types/inputs.h"
#include "daemon/gossip/types/keeping.h"
#include "daemon/gossip/types/snapshot.h"
#include "daemon/messaging/port/node_port.h"
#include "daemon/net/seeds.h"
#include "daemon/net/udp/socket.h"
#include "daemon/state/network_trust.h"

namespace hearsay::host {

struct NodeStatus : NodeIdentity {
    std::string name;
    std::string version;
    std::vector<Endpoint> bound;
    std::optional<std::string> network;  // its name; nullopt: none yet
    std::string network_id;              // as strangers are told it: crypto::network_tag
    crypto::NetworkId whole_network_id;
    bool network_is_open = false;
    std::uint32_t network_secrets = 0;
    bool is_leaving = false;  // a network: saying goodbye, and not ready for another
    bool is_clock_skewed = false;
    bool was_alone = false;             // see Roll::is_alone()
    std::uint64_t receive_buffer = 0;   // as the kernel granted it
    std::uint64_t receive_dropped = 0;  // by the kernel: SO_RXQ_OVFL
    Duration loop_lag_max{};            // in the last minute
    UdpSocketCounts sockets;            // of all of them
    bool sends_together = false;        // by the kernel: UdpSocket
    bool receives_together = false;
};

// All that the node knows of its own state: find_problems() judges it, `hearsay doctor` is told it.
struct NodeFacts {
    NodeStatus status;
    gossip::Snapshot snapshot;
    gossip::DiscoverySnapshot discovery;
    gossip::KeepingSnapshot keeping;
    std::map<crypto::NodeId, std::string> remembered_names;  // from the Roll
    // Those known since before an upgrade (see Roll), with whether they had been replaced by then.
    std::map<crypto::NodeId, bool> inherited_hosts;
    std::vector<gossip::Interface> interfaces;  // that are up, one for each address
    std::vector<SeedFacts> seeds;
    std::optional<Duration> alone_for;     // no other member is alive
    bool is_sole_member = false;           // it has the admin key, and knows of no other host
    bool has_duplicate = false;            // of our identity, seen in the last minutes
    std::optional<Endpoint> duplicate_at;  // where, when that is known
    Duration duplicate_ago{};
    std::uint64_t dropped_lately = 0;  // datagrams, by the kernel, in the last minute
    std::uint64_t send_failed = 0;
    bool has_evicted_streams = false;  // in the last ten minutes
    bool has_refused_kept = false;     // likewise
    std::string their_codecs;          // of discovery.no_common_codec, by name
    std::string our_codecs;
    // Segmented datagrams to this address were lost, so the daemon has stopped sending any.
    std::optional<Endpoint> offload_lost_to;
    std::string beacon_problem;
    std::vector<std::string> missing_interfaces;  // that beacons are to use
    std::string disk_problem;
    bool is_config_refused = false;          // by the last reload, and the files are still wrong
    std::vector<std::string> needs_restart;  // keys that the last reload could not apply
    NetworkTrust trust;
    std::string exposed_network_file;  // whose secrets other users can read; empty: none
};

// That others can reach this node at.
std::uint16_t port_of(const NodeStatus& status, const config::Config& config);
// By one of the seed's addresses, or by another of the same member.
bool is_linked(const SeedFacts& seed, const gossip::Snapshot& snapshot);
// Of the address that failed least: a name may have one of a family that leads nowhere.
std::uint64_t failures_of(const SeedFacts& seed, const gossip::Snapshot& snapshot);

}  // namespace hearsay::host
