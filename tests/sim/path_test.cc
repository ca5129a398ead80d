#include "tests/catch.h"
#include "tests/sim/world/network.h"

// Wires that carry only so much of a datagram, and say nothing of what they drop.
namespace hearsay::sim {
namespace {

constexpr std::size_t kNodes = 5;

// Datagrams that overtake each other would be taken for lost ones.
Options in_order(std::size_t datagram_max) {
    Options options;
    options.nodes = kNodes;
    options.seed = base_seed();
    options.faults.delay_min = options.faults.delay_mean;
    options.faults.datagram_max = datagram_max;
    return options;
}

struct Path {
    explicit Path(std::size_t datagram_max = 0) : network(in_order(datagram_max)) {
        REQUIRE(network.run_until([&] { return network.members_agree(); }, 10s));
    }
    // A burst each 20 ms: datagrams are full.
    void publish_for(Duration duration) {
        for (Duration spent{}; spent < duration; spent += 20ms) {
            for (std::size_t i = 0; i < 4; ++i) {
                Bytes payload(3000);
                network.random().fill(payload);
                network.publish(++published % kNodes, "path", payload);
            }
            network.run_for(20ms);
        }
    }
    std::set<std::size_t> sizes() {
        std::set<std::size_t> result;
        for (std::size_t node = 0; node < kNodes; ++node)
            for (const auto& link : network.snapshot(node).links) result.insert(link.datagram_size);
        return result;
    }
    std::uint64_t probes() { return network.counter_sum(gossip::Counter::path_probes_sent); }

    Network network;
    std::size_t published = 0;
};

using Sizes = std::set<std::size_t>;

}  // namespace

TEST_CASE("datagrams grow to what the wires carry, and nothing is lost by finding out", "[sim]") {
    INFO(replay_hint(base_seed()));
    for (const auto& [carried, found] :
         {std::pair<std::size_t, std::size_t>{0, 8192}, {2000, 1452}, {1300, 1200}}) {
        Path path(carried);
        path.publish_for(5s);
        REQUIRE(path.network.run_until([&] { return path.network.all_complete(); }, 1s));
        CHECK(path.sizes() == Sizes{found});
        CHECK(path.network.counter_sum(gossip::Counter::packets_lost) == 0);
        const std::uint64_t tried = path.probes();
        path.network.run_for(5min);
        CHECK(path.probes() == tried);  // idle links try nothing
    }
}

TEST_CASE("wires that come to carry less while messages run lose none", "[sim]") {
    INFO(replay_hint(base_seed()));
    Path path;
    path.publish_for(2s);
    REQUIRE(path.sizes() == Sizes{8192});
    path.network.faults().datagram_max = 1400;
    path.publish_for(2s);
    REQUIRE(path.network.run_until([&] { return path.network.all_complete(); }, 2s));
    CHECK(path.network.counter_sum(gossip::Counter::paths_narrowed) > 0);
    CHECK(*path.sizes().begin() == 1200);
    CHECK(path.network.counter_sum(gossip::Counter::links_lost) == 0);
    // And more again.
    path.network.faults().datagram_max = 0;
    path.network.run_for(11min);
    path.publish_for(2s);
    CHECK(path.sizes() == Sizes{8192});
}

TEST_CASE("over a long way a large message leaves evenly, and no buffer on it runs over", "[sim]") {
    INFO(replay_hint(base_seed()));
    Options options{.nodes = 2, .seed = base_seed()};
    options.faults.delay_min = options.faults.delay_mean = 20ms;
    options.config.wire.datagram_size = 1200;
    Network network(options);
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 10s));
    network.faults().receive_buffer = 90;  // in a millisecond
    Bytes payload(wire::kPayloadSizeMax);
    network.random().fill(payload);
    const Published message = network.publish(0, "large", payload);
    REQUIRE(network.run_until([&] { return network.is_complete(message); }, 2s));
    CHECK(network.fabric().count(Mishap::receive_buffer_full) == 0);
}

}  // namespace hearsay::sim
