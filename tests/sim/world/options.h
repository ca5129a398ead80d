#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "config/settings/config.h"
#include "tests/sim/world/bottleneck.h"
#include "tests/sim/world/fabric.h"
#include "tests/sim/world/liar.h"
#include "tests/sim/world/segments.h"
#include "tests/sim/world/tenant.h"

namespace hearsay::sim {

// How nodes hear of each other at first.
enum class Topology {
    star,     // everyone has node 0 as its seed
    chain,    // node i has node i - 1 as its seed
    beacons,  // nobody has a seed; beacons reach everyone in the same LAN
    none,
};

// What may differ from node to node.
struct HostSettings {
    config::Gossip config{};
    std::vector<config::Tag> tags{};
    // It cannot be dialled: it hears only addresses that it has lately sent to, and, as behind NAT,
    // never another such host.
    bool is_firewalled = false;
    std::set<std::string> readers{"*"};  // the patterns that its programs subscribe to
    // Its addresses, of which the first on a segment is the one that seeds name. Empty: it has one
    // address, which reaches all other such hosts.
    std::vector<Attachment> attachments{};
    std::uint64_t receive_buffer = 4 << 20;  // bytes, as its engine is told
};

struct Options {
    std::size_t nodes = 5;
    std::uint64_t seed = 1;
    Topology topology = Topology::star;
    std::size_t lans = 1;  // nodes are dealt out to them in turn
    bool is_ipv6 = false;
    Faults faults{};
    // Ed25519 and ChaCha20-Poly1305 instead of the cheap stand-ins.
    bool real_crypto = false;
    config::Gossip config{};
    Duration start_spread = 200ms;    // nodes start at random moments within it
    Duration verify_cost = 45us;      // Ed25519, measured
    std::size_t receive_queue = 500;  // datagrams a paused node's socket holds
    std::map<std::size_t, Lie> liars{};  // nodes that lie, and how
    // Nodes that have the keeper key; none: the network has no keeper.
    std::set<std::size_t> keepers{};
    // Each record once for all nodes: the same run in less memory, for thousands of nodes.
    bool shares_records = false;
    // Unless zero, a node wakes only once in so long, takes everything that has come since,
    // verifies it in no time and answers. What a run of thousands of nodes costs is visits to
    // nodes whose memory is cold, and these are fewer. At least a microsecond for each node.
    Duration turn{};
    // check_invariants() of the engine just used, after every so many events; 0: never.
    std::size_t invariants_every = 64;
    Bottlenecks bottlenecks{};
    std::map<std::size_t, HostSettings> hosts{};  // the others have `config` and no tags
    Tenant* tenant = nullptr;                     // outlives the network
    Segments segments{};

    // The node's own settings, which begin as a copy of `config`.
    HostSettings& host(std::size_t node) {
        return hosts.try_emplace(node, HostSettings{config}).first->second;
    }
};

// The test-wide seed: HEARSAY_SIM_SEED, or 1. `./dev sim --seed S` sets it.
std::uint64_t base_seed();
// The number in the environment variable `name`, or `otherwise`.
std::uint64_t number_from_environment(const char* name, std::uint64_t otherwise);
// "replay with ./dev sim --seed S"
std::string replay_hint(std::uint64_t seed);

}  // namespace hearsay::sim
