#include "tests/catch.h"
#include "tests/sim/world/network.h"

// What a network does while nothing happens.
namespace hearsay::sim {

// Each host logs a line when a link comes and one when it goes.
TEST_CASE("at rest links stay, though beacons go on naming everybody", "[sim][long]") {
    const std::size_t nodes = GENERATE(100U, 150U);
    INFO(replay_hint(base_seed()) << ", " << nodes << " nodes");
    Options options;
    options.nodes = nodes;
    options.seed = base_seed();
    options.topology = Topology::beacons;
    options.invariants_every = 0;
    Network network(std::move(options));
    network.run_for(45s);
    CHECK(network.is_connected());
    constexpr double kSeconds = 30;
    const std::uint64_t before = network.counter_sum(gossip::Counter::links_lost);
    network.run_for(30s);
    const std::uint64_t lost = network.counter_sum(gossip::Counter::links_lost) - before;
    CHECK(static_cast<double>(lost) / kSeconds <= 5);
}

}  // namespace hearsay::sim
