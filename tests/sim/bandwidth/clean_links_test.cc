#include "daemon/gossip/neighbour/link.h"
#include "tests/sim/bandwidth/scenario.h"

// What hosts leave out while links lose nothing (docs/decisions/links.md#clean-links), and that it
// costs little when that ends.
namespace hearsay::sim {
namespace {

using gossip::Counter;

std::vector<std::size_t> chatter(Scenario& scenario, Duration duration, Duration interval = 100ms) {
    std::vector<std::size_t> flows;
    for (std::size_t node = 0; node < scenario.network.size(); ++node)
        flows.push_back(
            scenario.workload.start({.publisher = node,
                                     .size = 100,
                                     .interval = interval,
                                     .after = scenario.network.random().between(0ms, interval),
                                     .duration = duration}));
    return flows;
}

Options on_cables(std::size_t nodes, std::uint64_t seed) {
    Options options = ethernet(nodes, seed);
    for (std::size_t node = 0; node < nodes; ++node)
        options.bottlenecks.set_access(node, {.bits_per_second = 100 * kMbit});
    return options;
}

Duration time_for_mebibyte(Network& network) {
    Bytes payload(wire::kPayloadSizeMax);
    network.random().fill(payload);
    const Instant start = network.time();
    const Published message = network.publish(0, "large", payload);
    const auto has_arrived = [&] { return network.nodes_reached(message) >= network.size() - 1; };
    REQUIRE(network.run_until(has_arrived, 5s));
    return network.time() - start;
}

}  // namespace

TEST_CASE("a lone message takes one datagram from a neighbour, and two from afar", "[sim][clean]") {
    const std::size_t nodes = GENERATE(6U, 16U);
    CAPTURE(nodes);
    Scenario scenario(ethernet(nodes));
    Network& network = scenario.network;
    chatter(scenario, 15s);
    network.run_for(10s);
    const Traffic before = network.traffic();
    const std::uint64_t delivered = network.ledger().delivery_count();
    const std::uint64_t resent = network.counter_sum(Counter::packets_lost);
    network.run_for(5s);
    const auto each = [&](std::uint64_t count) {
        return static_cast<double>(count) /
               static_cast<double>(network.ledger().delivery_count() - delivered);
    };
    // With few messages on each link, many an ack finds no datagram to ride on.
    CHECK(Scenario::show("datagrams", each(network.traffic().datagrams - before.datagrams)) < 2.4);
    CHECK(Scenario::show("bytes", each(network.traffic().bytes - before.bytes)) <
          (nodes == 6 ? 620 : 1050));
    CHECK(network.counter_sum(Counter::packets_lost) == resent);
    scenario.check_no_loss();
}

TEST_CASE("the first fault on clean links delays messages a little and loses none",
          "[sim][clean]") {
    enum class Fault { loss, blocked_way, paused_relay, killed_relay };
    const Fault fault =
        GENERATE(Fault::loss, Fault::blocked_way, Fault::paused_relay, Fault::killed_relay);
    for (std::uint64_t i = 0; i < number_from_environment("HEARSAY_SIM_CLEAN", 2); ++i) {
        INFO(replay_hint(base_seed() + i) << ", fault " << static_cast<int>(fault));
        Scenario scenario(ethernet(i % 2 == 0 ? 16 : 5, base_seed() + i));
        Network& network = scenario.network;
        scenario.workload.start({.interval = 20ms, .duration = 2s});
        network.run_for(2s + network.random().between(20ms, 500ms));
        const std::size_t other = network.neighbours(0).front();
        if (fault == Fault::loss) network.faults().loss = 0.1;
        if (fault == Fault::blocked_way) network.fabric().block(0, other);
        if (fault == Fault::paused_relay) network.pause(other);
        if (fault == Fault::killed_relay) scenario.workload.kill(other, Stop::crash_members_kept);
        const std::size_t first = scenario.workload.start({.interval = 20ms, .duration = 2s});
        const std::size_t later =
            scenario.workload.start({.interval = 20ms, .after = 2s, .duration = 4s});
        network.run_for(7s);
        for (std::size_t node = 1; node < network.size(); ++node) {
            if (node == other && fault >= Fault::paused_relay) continue;
            CAPTURE(node);
            CHECK(scenario.workload.figures(first, node).lost == 0);
            CHECK(scenario.workload.figures(first, node).max_ms <
                  (fault == Fault::blocked_way && node == other ? 500
                   : fault == Fault::loss                       ? 300
                                                                : 30));
        }
        if (fault < Fault::paused_relay) CHECK(scenario.workload.figures(later).p99_ms < 30);
    }
}

// The link to that host has a second of the flood queued, and needs 180 ms for it.
TEST_CASE("a publisher does not wait for the backlog of a neighbour that was paused",
          "[sim][clean]") {
    constexpr std::size_t kPaused = 1;
    Scenario scenario(with_slow_host(kPaused + 1, {60 * kMbit}));
    Network& network = scenario.network;
    for (int i = 0; i < 2; ++i) network.add_node({0});
    network.run_for(10s);
    const std::size_t flood =
        scenario.workload.start({.size = 1000, .burst = 10, .interval = 10ms, .duration = 3s});
    network.run_for(500ms);
    network.pause(kPaused);
    network.run_for(900ms);
    network.resume(kPaused);
    network.run_for(5s);
    CHECK(Scenario::show("longest delay", scenario.workload.figures(flood, 2).max_ms) < 50);
    scenario.check_no_loss();
}

// Two neighbours may have the same relay and each other as parents.
TEST_CASE("whichever relay pauses, a lone message is half a second late at most", "[sim][clean]") {
    for (std::uint64_t i = 0; i < number_from_environment("HEARSAY_SIM_CLEAN", 1); ++i) {
        INFO(replay_hint(base_seed() + i));
        Scenario scenario(ethernet(24, base_seed() + i));
        Network& network = scenario.network;
        for (const std::size_t relay : network.neighbours(0)) {
            scenario.workload.start({.interval = 50ms, .duration = 4s});
            network.run_for(5s);
            network.pause(relay);
            const Published message = network.publish(0, "without " + std::to_string(relay));
            network.run_for(500ms);
            CHECK(network.nodes_reached(message) == network.size() - 1);
            network.resume(relay);
        }
    }
}

// With leaves there are more than nine members, and yet a full host may have dialled nobody.
TEST_CASE("what a publisher has told one neighbour only reaches all in half a second",
          "[sim][clean]") {
    const std::size_t leaves = GENERATE(0U, 8U);
    for (std::uint64_t i = 0; i < number_from_environment("HEARSAY_SIM_CLEAN", 2); ++i) {
        INFO(replay_hint(base_seed() + i) << ", leaves " << leaves);
        Options options = ethernet(12, base_seed() + i);
        for (std::size_t node = 12 - leaves; node < 12; ++node) make_leaf(options, node, {"*"});
        Scenario scenario(options);
        Network& network = scenario.network;
        for (const std::size_t told : network.neighbours(1)) {
            if (network.is_leaf(told)) continue;
            scenario.workload.start({.publisher = 1, .duration = 2s});
            network.run_for(3s);
            if (std::ranges::count(network.neighbours(1), told) == 0) continue;
            for (const std::size_t other : network.neighbours(1))
                if (other != told) network.fabric().block(1, other);
            const Published message = network.publish(1, "by " + std::to_string(told));
            network.run_for(500ms);
            CHECK(network.nodes_reached(message) == network.size());
            network.heal();
            network.run_for(gossip::Link::kCleanAfterLoss + 2s);
        }
    }
}

TEST_CASE("a publisher that turns busy does not go on feeding all its neighbours", "[sim][clean]") {
    Scenario scenario(on_cables(16, base_seed()));
    scenario.workload.start({.interval = 20ms, .duration = 1s});
    scenario.network.run_for(1s);
    const std::size_t flood = scenario.workload.start(logs_at(12'000'000, 2s));
    scenario.network.run_for(3s);
    // Seven neighbours would leave 1.5 MB/s.
    CHECK(Scenario::show("rate", scenario.workload.figures(flood).rate) > 2.2e6);
}

TEST_CASE("1 MiB takes the time of two or three copies", "[sim][clean][large]") {
    for (std::uint64_t i = 0; i < number_from_environment("HEARSAY_SIM_CLEAN", 2); ++i) {
        INFO(replay_hint(base_seed() + i));
        Scenario scenario(on_cables(16, base_seed() + i));
        Network& network = scenario.network;
        network.pause(15);  // so that both cases wait for the same hosts
        network.run_for(5s);
        CHECK(Scenario::show("ms", time_for_mebibyte(network) / 1ms) < 330);
        network.resume(15);
        network.run_for(5s);
        // A host that has begun to fetch it, and that others fetch from, freezes.
        network.at(40ms, [&] {
            const auto neighbours = network.neighbours(0);
            network.pause(*std::ranges::max_element(neighbours, {}, [&](std::size_t node) {
                return network.snapshot(node).counters[Counter::chunks_wanted];
            }));
        });
        CHECK(Scenario::show("ms, frozen", time_for_mebibyte(network) / 1ms) < 900);
    }
}

}  // namespace hearsay::sim
