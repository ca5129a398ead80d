#include "tests/catch.h"
#include "tests/sim/world/network.h"

// What a start costs a host among many, and hosts that lack processor time.
namespace hearsay::sim {
namespace {

// Every host runs for a moment, and then waits for up to `wait_max`, until `end`.
void starve(Network& network, std::size_t node, Duration wait_max, Instant end) {
    if (network.time() >= end) return;
    network.pause(node);
    network.at(network.random().between(0ms, wait_max), [&network, node, wait_max, end] {
        network.resume(node);
        network.at(5ms, [&network, node, wait_max, end] { starve(network, node, wait_max, end); });
    });
}

// Until every running host lists the killed one as failed.
Duration time_to_detect(Network& network, std::size_t node) {
    const Instant killed = network.time();
    network.kill(node);
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 60s));
    return network.time() - killed;
}

}  // namespace

TEST_CASE("hosts that find each other by beacon open few links, however many start together",
          "[sim][liveness][start]") {
    const std::size_t nodes = GENERATE(40U, 120U);
    const Duration spread = GENERATE(Duration(10ms), Duration(3s));
    CAPTURE(nodes, spread / 1ms);
    Network network({.nodes = nodes,
                     .seed = base_seed(),
                     .topology = Topology::beacons,
                     .start_spread = spread,
                     .invariants_every = 10'007});
    CHECK(network.run_until([&] { return network.members_agree(); }, 2s));
    network.run_for(10s);
    std::size_t beacons = 0;
    for (std::size_t node = 0; node < nodes; ++node)
        beacons += network.engine(node).discovery(network.now_of(network.node(node))).ears[0].sent;
    CHECK(network.counter_sum(gossip::Counter::links_opened) <= 16 * nodes);
    CHECK(network.counter_sum(gossip::Counter::batches_verified) <= nodes * nodes);
    CHECK(beacons <= 2 * nodes);
    CHECK(network.false_failures({}) == 0);
}

// On a shared machine beacons arrive long before the news of their senders does.
TEST_CASE("late hosts that start together open few links", "[sim][liveness][start]") {
    constexpr std::size_t kNodes = 100;
    Network network({.nodes = kNodes,
                     .seed = base_seed(),
                     .topology = Topology::beacons,
                     .start_spread = 1ms,
                     .invariants_every = 10'007});
    for (std::size_t node = 0; node < kNodes; ++node) network.kill(node, Stop::crash_state_lost);
    const Instant end = network.time() + 20s;
    for (std::size_t node = 0; node < kNodes; ++node)
        network.at(1s + static_cast<int>(node) * 30ms, [&, node] {
            network.restart(node);
            network.at(5ms, [&, node] { starve(network, node, 1500ms, end); });
        });
    network.run_for(20s);
    CHECK(network.run_until([&] { return network.members_agree(); }, 5s));
    CHECK(network.counter_sum(gossip::Counter::links_opened) <= 16 * kNodes);
    CHECK(network.false_failures({}) == 0);
}

TEST_CASE("hosts that are all late fail nobody, and find a crash as quickly once they are not",
          "[sim][liveness][start]") {
    constexpr std::size_t kNodes = 64;
    Network network({.nodes = kNodes, .seed = base_seed(), .invariants_every = 10'007});
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 10s));
    network.run_for(10s);
    const Instant since = network.time();
    const std::uint64_t verified = network.counter_sum(gossip::Counter::batches_verified);
    const std::uint64_t opened = network.counter_sum(gossip::Counter::links_opened);
    for (std::size_t node = 0; node < kNodes; ++node) {
        starve(network, node, 400ms, since + 2s);
        network.at(2500ms, [&, node] { starve(network, node, 2s, since + 40s); });
    }
    network.run_for(60s);
    CHECK(network.false_failures(since) == 0);
    CHECK(network.counter_sum(gossip::Counter::batches_verified) - verified <= kNodes * kNodes);
    CHECK(network.counter_sum(gossip::Counter::links_opened) - opened <= 4 * kNodes);  // 2 at rest
    CHECK(time_to_detect(network, 5) <= 2100ms);
}

// On a shared machine the host with the most work starves, while those that sleep stay punctual.
TEST_CASE("a host that starves while a crowd starts is not failed by punctual ones",
          "[sim][liveness][start]") {
    Network network({.nodes = 120,
                     .seed = base_seed(),
                     .topology = Topology::beacons,
                     .start_spread = 3s,
                     .invariants_every = 10'007});
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 2s));
    network.pause(7);
    network.run_for(4s);
    network.resume(7);
    network.run_for(15s);
    CHECK(network.false_failures({}) == 0);
    CHECK(time_to_detect(network, 5) <= 2100ms);
}

TEST_CASE("hosts that stay late still find a crash", "[sim][liveness][start]") {
    Network network({.nodes = 12, .seed = base_seed()});
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 10s));
    for (std::size_t node = 1; node < 12; ++node) starve(network, node, 400ms, Instant::max());
    network.run_for(20s);
    CHECK(time_to_detect(network, 0) <= 25s);
    CHECK(network.false_failures({}) == 0);
}

}  // namespace hearsay::sim
