#include "tests/catch.h"
#include "tests/sim/years/witness.h"
#include "tests/sim/years/workers.h"

// Tables that time alone fills: the living go on working when they are full.
namespace hearsay::sim {
namespace {

void check_that_all_work(Network& network, const std::string& text, std::size_t first = 0) {
    for (const std::size_t node : network.running()) {
        if (node < first) continue;
        const Published message = network.publish(node, text);
        CHECK(network.run_until([&] { return network.is_complete(message); }, 15s));
    }
}

}  // namespace

TEST_CASE("members and streams that the dead have filled make room for the living",
          "[sim][years][tables]") {
    INFO(replay_hint(base_seed()));
    Options options{.nodes = 3, .seed = base_seed()};
    options.config.limits.members = 16;
    options.config.limits.streams = 16;
    Network network(options);
    Witness witness(network);
    for (std::size_t round = 0; round < 15; ++round) {
        const std::size_t first = network.size();
        for (int i = 0; i < 3; ++i) network.add_node({0});
        REQUIRE(witness.settle());
        // The servers are silent for longer than the table of streams lasts.
        check_that_all_work(network, std::to_string(round), round % 7 == 0 ? 0 : first);
        for (std::size_t node = first; node < network.size(); ++node)
            node % 2 == 0 ? witness.crash(node) : witness.stop(node);
        REQUIRE(witness.settle());
        network.skip(10min);  // their messages expire
        network.run_for(10s);
    }
    CHECK_THAT(witness.take_false_events(), Catch::Equals(std::vector<std::string>()));
    CHECK(network.snapshot(0).members.size() == 16);
    CHECK(network.counter_sum(gossip::Counter::batches_missed) == 0);
    const std::uint64_t evicted = network.counter_sum(gossip::Counter::members_evicted);
    CHECK(evicted > 0);
    network.run_for(1min);
    CHECK(network.counter_sum(gossip::Counter::members_evicted) == evicted);
}

TEST_CASE("kept messages of the dead are not lost to newer ones, and make room as they end",
          "[sim][years][tables]") {
    INFO(replay_hint(base_seed()));
    constexpr Duration kMonth = 24h * 30;
    Options options{.nodes = 3, .seed = base_seed()};
    options.config.limits.store = 1 << 20;  // the room for kept messages too
    Workers hosts(options);
    Network& network = hosts.network();
    Witness witness(network);
    const auto is_taken = [&](std::size_t node, Duration lifetime) {
        const Workers::Message& message = hosts.publish(node, "news", lifetime, 60'000);
        if (message.refusal)
            CHECK(*message.refusal == gossip::refusals::kKeptFull);
        else
            CHECK(network.run_until([&] { return hosts.is_heard_by_all(message); }, 15s));
        return !message.refusal;
    };
    std::size_t count = 0;
    for (bool has_room = true; has_room; count += has_room ? 1 : 0) {
        REQUIRE(count < 20);
        network.skip(24h);
        network.run_for(10s);
        const std::size_t pod = network.add_node({0});
        REQUIRE(witness.settle());
        network.run_for(5s);
        has_room = is_taken(pod, kMonth);
        witness.crash(pod);
        REQUIRE(witness.settle());
    }
    for (const std::size_t node : network.running()) {
        CHECK(network.engine(node).kept(network.now_of(network.node(node))).size() == count);
        CHECK(is_taken(node, 60s));
    }
    CHECK_FALSE(is_taken(0, kMonth));
    network.skip(kMonth - 24h * static_cast<int>(count) + 1h);  // the first has ended
    network.run_for(2min);
    CHECK(is_taken(0, kMonth));
}

TEST_CASE("after thousands of forgotten hosts and invitations the next of each works",
          "[sim][years][tables]") {
    INFO(replay_hint(base_seed()));
    Network network({.nodes = 2, .seed = base_seed(), .keepers = {0}, .invariants_every = 0});
    Witness witness(network);
    REQUIRE(witness.settle());
    const auto forget = [&](const crypto::NodeId& host) {
        return network.engine(0).forget(host, {network.time(), {network.wall_ms(0)}});
    };
    for (int night = 0; night < 1100; ++night) {
        REQUIRE_FALSE(network.invite(0, false));
        for (int i = 0; i < 4; ++i) {
            crypto::NodeId host;
            network.random().fill(host.bytes);
            REQUIRE(forget(host));
        }
        network.run_for(20ms);
    }
    const std::size_t newcomer = network.add_node({1});
    REQUIRE(witness.settle());
    network.run_for(10s);
    check_that_all_work(network, "admitted");
    witness.crash(newcomer);
    REQUIRE(witness.settle());
    network.run_for(5s);
    REQUIRE(forget(network.node(newcomer).id));
    network.run_for(2s);
    CHECK(network.engine(1).is_unlisted(network.node(newcomer).id));
}

}  // namespace hearsay::sim
