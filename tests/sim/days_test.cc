#include "tests/catch.h"
#include "tests/sim/world/network.h"

// Days that networks have.
namespace hearsay::sim {
namespace {

constexpr Duration kPause = 5ms;  // between messages: 200 a second

// Publishes at `node` until `is_done`, asked after each.
std::vector<Published> publish_until(Network& network, std::size_t node,
                                     const std::function<bool()>& is_done) {
    std::vector<Published> messages;
    while (!is_done() && messages.size() < 10'000) {
        messages.push_back(network.publish(node, std::to_string(network.ledger().size())));
        network.run_for(kPause);
    }
    return messages;
}

}  // namespace

TEST_CASE("a rolling restart at 200 messages a second misses and repeats nothing", "[sim][days]") {
    INFO(replay_hint(base_seed()));
    const std::size_t nodes = number_from_environment("HEARSAY_SIM_DAY_NODES", 20);
    Network network({.nodes = nodes, .seed = base_seed()});
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 10s));
    std::vector<Published> messages;
    const auto publish = [&](std::size_t node, const std::function<bool()>& is_done) {
        for (const Published each : publish_until(network, node, is_done)) messages.push_back(each);
    };
    for (std::size_t node = 0; node < nodes; ++node) {
        const std::size_t other = (node + nodes / 2) % nodes;
        network.kill(node, Stop::clean);
        publish(other, [&] { return !network.is_running(node); });
        network.restart(node);
        publish(other, [&] { return network.members_agree(); });
    }
    CHECK(messages.size() > 100);
    CHECK(network.run_until([&] { return network.all_complete(); }, 10s));
    for (const Published message : messages) CHECK(network.deliveries_max_per_node(message) == 1);
}

TEST_CASE("on a bad radio a host sleeps for an hour and wakes with its clock behind",
          "[sim][days]") {
    INFO(replay_hint(base_seed()));
    const Faults radio{.burst_loss = 0.05, .delay_min = 2ms, .delay_mean = 30ms};
    const std::size_t nodes = number_from_environment("HEARSAY_SIM_DAY_NODES", 12);
    Network network({.nodes = nodes, .seed = base_seed(), .faults = radio});
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 20s));
    constexpr std::size_t kSleeper = 3;
    const Instant fell_asleep = network.time();
    network.pause(kSleeper);
    network.run_for(1h);
    const Published meanwhile =
        network.publish(0, "test", bytes_of("while it slept"), {.lifetime = 10min});
    network.run_for(10s);
    network.set_clock_offset(kSleeper, -3600 * std::int64_t{1000});
    network.resume(kSleeper);
    network.run_for(30s);
    CHECK_FALSE(network.try_publish(kSleeper, "test", bytes_of("from the past"), {}));
    CHECK(network.try_publish(1, "test", bytes_of("the others go on"), {}));
    network.set_clock_offset(kSleeper, 0);  // as a time service does
    CHECK(network.run_until([&] { return network.is_complete(meanwhile); }, 30s));
    CHECK(network.run_until([&] { return network.members_agree(); }, 30s));
    CHECK(network.run_until(
        [&] { return bool(network.try_publish(kSleeper, "test", bytes_of("again"), {})); }, 10s));
    for (const Noticed& noticed : network.noticed())
        if (noticed.at >= fell_asleep &&
            noticed.event.kind == gossip::EventKind::member_failed)
            CHECK(noticed.event.member == network.node(kSleeper).id);
}

}  // namespace hearsay::sim
