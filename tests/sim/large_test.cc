#include "tests/catch.h"
#include "tests/sim/world/network.h"

// Messages of many chunks: the first floods, the rest is asked for (Fetch).
namespace hearsay::sim {
namespace {

constexpr std::size_t kMebibyte = wire::kPayloadSizeMax;
constexpr double kChunksOfMebibyte = 1'932;  // on a topic of 5 bytes

Published publish_large(Network& network, std::size_t node, std::size_t size) {
    Bytes payload(size);
    network.random().fill(payload);
    return network.publish(node, "large", payload);
}

// Not by designated initialisers: g++ 12 sees phantoms in the temporary.
Options options_of(std::size_t nodes) {
    Options options;
    options.nodes = nodes;
    options.seed = base_seed();
    options.invariants_every = 1'024;
    // Chunks that overtake each other would be taken for lost ones, and sent again.
    options.faults.delay_min = options.faults.delay_mean;
    return options;
}

std::unique_ptr<Network> network_of(Options options) {
    auto network = std::make_unique<Network>(std::move(options));
    REQUIRE(network->run_until([&] { return network->members_agree(); }, 10s));
    return network;
}

// Chunks that reached each node but the publisher in vain, for each it needed.
double needless_copies(const Network& network, std::uint64_t duplicates_before) {
    const std::uint64_t duplicates =
        network.counter_sum(gossip::Counter::duplicates) - duplicates_before;
    return static_cast<double>(duplicates) /
           (kChunksOfMebibyte * static_cast<double>(network.size() - 1));
}

}  // namespace

TEST_CASE("1 MiB reaches each of 20 nodes in one copy", "[sim][large]") {
    INFO(replay_hint(base_seed()));
    const auto network = network_of(options_of(20));
    const std::uint64_t before = network->counter_sum(gossip::Counter::duplicates);
    const Published message = publish_large(*network, 3, kMebibyte);
    CHECK(network->run_until([&] { return network->is_complete(message); }, 2s));
    network->run_for(2s);
    CHECK(needless_copies(*network, before) < 0.02);
    CHECK(network->deliveries_max_per_node(message) == 1);
}

TEST_CASE("1 MiB crosses five hops at 10 percent loss, close to one copy to each",
          "[sim][large]") {
    INFO(replay_hint(base_seed()));
    constexpr std::size_t kNodes = 6;
    const auto network = network_of(options_of(kNodes));
    for (std::size_t a = 0; a < kNodes; ++a)
        for (std::size_t b = 0; b < kNodes; ++b)
            if (a + 1 < b || b + 1 < a) network->fabric().block(a, b);
    network->run_for(10s);
    REQUIRE(network->neighbours(0) == std::vector<std::size_t>{1});
    network->faults().loss = 0.10;
    const std::uint64_t before = network->counter_sum(gossip::Counter::duplicates);
    const Published message = publish_large(*network, 0, kMebibyte);
    CHECK(network->run_until([&] { return network->is_complete(message); }, 10s));
    CHECK(network->ledger().hops_max(message) == kNodes - 1);
    CHECK(needless_copies(*network, before) < 0.10);
    network->run_for(5s);
    CHECK(network->deliveries_max_per_node(message) == 1);
}

TEST_CASE("neighbours that announce a large message and send nothing of it delay it a little",
          "[sim][large][liars]") {
    INFO(replay_hint(base_seed()));
    Options options = options_of(12);
    for (const std::size_t liar : {4U, 7U, 9U, 11U}) options.liars[liar] = Lie::hoarder;
    const auto network = network_of(std::move(options));
    for (const std::size_t publisher : {0U, 1U, 2U, 3U}) {
        const Published message = publish_large(*network, publisher, kMebibyte / 4);
        CHECK(network->run_until([&] { return network->is_complete(message); }, 3s));
    }
}

TEST_CASE("large messages from everywhere at once arrive everywhere", "[sim][large]") {
    INFO(replay_hint(base_seed()));
    Options options = options_of(12);
    options.faults.loss = 0.02;
    const auto network = network_of(std::move(options));
    for (std::size_t node = 0; node < network->size(); ++node)
        publish_large(*network, node, 100'000);
    CHECK(network->run_until([&] { return network->all_complete(); }, 10s));
}

// More than a node fetches of one publisher at a time.
TEST_CASE("who comes late gets all large messages of a publisher", "[sim][large]") {
    INFO(replay_hint(base_seed()));
    const auto network = network_of(options_of(4));
    for (std::size_t i = 0; i < 40; ++i) {
        publish_large(*network, 1, 50'000);
        network->run_for(20ms);
    }
    REQUIRE(network->run_until([&] { return network->all_complete(); }, 10s));
    network->add_node({0});
    CHECK(network->run_until([&] { return network->all_complete(); }, 5s));
}

}  // namespace hearsay::sim
