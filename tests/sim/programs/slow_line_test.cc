// Routed topics for a host behind a slow line, as in the last step of the ordinary week.
#include <iostream>

#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/programs/hosts.h"

namespace hearsay::sim {
namespace {

constexpr std::size_t kServerCount = 8;
constexpr std::size_t kLaptop = kServerCount;

Options with_routed_logs(std::uint64_t seed) {
    Options options = ethernet(kServerCount + 1, seed);
    options.config.flood.routed = {"logs/*"};
    return options;
}

// Each running host logs ten lines a second, and every two seconds changes one of its values.
class BusyNetwork {
public:
    explicit BusyNetwork(std::uint64_t seed)
        : hosts(with_routed_logs(seed), Hosts::Start::with_daemons) {
        network.kill(kLaptop);
        network.run_for(3s);
        read_logs(0);
        for (std::size_t i = 0; i < 20 * kServerCount; ++i)
            REQUIRE_FALSE(network.set_value(i % kServerCount, {"stock/" + std::to_string(i), "1"}));
        // Each run leaves streams and routes behind, of which a newcomer hears.
        for (std::size_t i = 0; i < 3 * kServerCount; ++i) {
            network.stop_and_wait(i % kServerCount);
            network.restart(i % kServerCount);
            work_for(1s);
        }
    }

    const ReaderHistory& read_logs(std::size_t host) {
        return hosts
            .add<ReadingProgram>(
                ReaderHistory{ReaderHistory::Kind::durable, host, {"logs/*"}, true})
            .reader();
    }

    void work_for(Duration duration) {
        for (const Instant end = network.time() + duration; network.time() < end; ++step_) {
            const std::size_t host = step_ % 10;
            network.run_for(10ms);
            if (host >= network.size() || !network.is_running(host)) continue;
            if (host != kLaptop || is_laptop_logging)
                hosts.publish({host, "logs/" + std::to_string(host), 60s, 1, {}, 100});
            if (step_ / 10 % 20 == 2 * host)
                (void)network.set_value(host, {"open", std::to_string(step_)});
        }
    }

    Hosts hosts;
    Network& network = hosts.network();
    bool is_laptop_logging = false;

private:
    std::size_t step_ = 0;
};

void join_over_slow_line(std::uint64_t seed) {
    CAPTURE(seed);
    BusyNetwork busy(seed);
    Network& network = busy.network;
    // Its own queue is the kernel's, of 1,000 packets, and the switch has a short one.
    network.bottlenecks().set_access(kLaptop, {kMbit, 40ms, 10s}, {kMbit, 40ms, 20ms});
    network.restart(kLaptop);
    const Instant began = network.time();
    do {
        busy.work_for(100ms);
    } while (network.engine(kLaptop).sync().overall() != gossip::SyncStage::current &&
             network.time() < began + 30s);
    const Duration sync_time = network.time() - began;

    const ReaderHistory& viewer = busy.read_logs(kLaptop);
    busy.is_laptop_logging = true;
    Duration slowest{};
    for (int step = 0; step < 100; ++step) {
        busy.work_for(200ms);
        for (const gossip::LinkSnapshot& link : network.snapshot(kLaptop).links)
            slowest = std::max(slowest, link.rtt.value_or(0s));
    }
    network.run_for(10s);
    std::cout << "Current after " << sync_time / 1ms << " ms, then round trips of up to "
              << slowest / 1ms << " ms\n";
    CHECK(sync_time < 8s);
    CHECK(slowest < 1s);
    CHECK(viewer.gaps.empty());
    CHECK(std::ranges::count(viewer.receipts, true, &ReaderHistory::Receipt::is_out_of_order) == 0);
    CHECK(viewer.seen.size() >= network.size() * 200);
}

TEST_CASE("a laptop that joins over a slow line reads routed topics, whole and in order",
          "[sim][slow_links][join]") {
    const std::uint64_t count = number_from_environment("HEARSAY_SIM_SEEDS", 2);
    for (std::uint64_t i = 0; i < count; ++i) join_over_slow_line(base_seed() + i);
}

TEST_CASE("a page of history stays out once a quicker reply has dated it as too old",
          "[sim][slow_links][join]") {
    // With the last two seeds the page travels for longer than any link's queue.
    join_over_slow_line(GENERATE(109U, 128U, 149U, 159U));
}

// The others keep the values of a host that is out, for an hour, and one that restarts refuses
// them.
TEST_CASE("values that a host refuses leave most of its slow line free while others change",
          "[sim][slow_links][join]") {
    constexpr std::size_t kSlow = 1;
    constexpr std::size_t kBanned = kServerCount - 1;
    constexpr std::size_t kRefusedCount = 60;
    Options options = ethernet(kServerCount, base_seed());
    options.keepers = {0};
    Network network(options);
    network.run_for(5s);
    for (std::size_t i = 0; i < kRefusedCount; ++i)
        REQUIRE_FALSE(network.set_value(kBanned, {"stock/" + std::to_string(i), "1"}));
    network.run_for(2s);
    REQUIRE_FALSE(network.decide(0, gossip::BanHost{network.node(kBanned).id}));
    network.run_for(2s);
    network.stop_and_wait(kSlow);
    network.restart(kSlow);
    network.bottlenecks().set_access(kSlow, {kMbit, 40ms}, {kMbit, 40ms});
    const auto bytes_after_20s = [&] {
        for (std::size_t step = 0; step < 100; ++step) {
            REQUIRE_FALSE(network.set_value(2 + step % 5, {"open", std::to_string(step)}));
            network.run_for(200ms);
        }
        return network.snapshot(kSlow).counters[gossip::Counter::bytes_received];
    };
    const std::uint64_t at_first = bytes_after_20s();
    REQUIRE(network.counter_total(gossip::Counter::refused_not_in) >= kRefusedCount);
    const std::uint64_t bits_per_second = (bytes_after_20s() - at_first) * 8 / 20;
    CHECK(bits_per_second < 500'000);
}

TEST_CASE("a reader that looks back gets a route in order although packets of the fetch are lost",
          "[sim][slow_links][join]") {
    constexpr std::size_t kCount = 60;
    const std::uint64_t seed = base_seed() + GENERATE(range(0U, 6U));
    CAPTURE(seed);
    Hosts hosts(with_routed_logs(seed));
    Network& network = hosts.network();
    hosts.publish({0, "logs/first", 60s});
    network.run_for(3s);
    for (std::size_t i = 0; i < kCount; ++i) {
        hosts.publish({0, "logs/0", 60s, 1, {}, 800});
        network.run_for(20ms);
    }
    network.run_for(2s);
    std::size_t late = 0;
    while (hosts.history().messages.back().delivered.contains(late)) ++late;
    network.bottlenecks().set_access(late, {}, {kMbit, 40ms, 20ms});
    const ReaderHistory& reader =
        hosts
            .add<ReadingProgram>(
                ReaderHistory{ReaderHistory::Kind::durable, late, {"logs/0"}, true, 30s})
            .reader();
    network.run_for(20s);
    CHECK(reader.receipts.size() == kCount);
    CHECK(std::ranges::is_sorted(reader.receipts, {}, &ReaderHistory::Receipt::message));
}

// The publisher's clock is an hour ahead for one batch, which all others refuse.
TEST_CASE("a refused batch delays a fetch only once, and hides no earlier one",
          "[sim][slow_links][join]") {
    constexpr std::size_t kCount = 200;  // 16 pages
    Hosts hosts(with_routed_logs(base_seed()));
    Network& network = hosts.network();
    hosts.publish({0, "logs/0", 600s});
    network.run_for(3s);
    network.set_clock_offset(0, 3'600'000);
    hosts.publish({0, "logs/0", 600s});
    network.run_for(20ms);
    network.set_clock_offset(0, 0);
    network.run_for(10s);
    for (std::size_t i = 0; i < kCount; ++i) {
        hosts.publish({0, "logs/0", 600s, 1, {}, 20'000});
        network.run_for(20ms);
    }
    network.run_for(2s);
    std::size_t late = 0;
    while (hosts.history().messages.back().delivered.contains(late)) ++late;
    const ReaderHistory& reader =
        hosts
            .add<ReadingProgram>(
                ReaderHistory{ReaderHistory::Kind::durable, late, {"logs/0"}, false, 300s})
            .reader();
    network.run_for(6s);
    REQUIRE_FALSE(reader.seen.contains(1));
    CHECK(reader.seen.size() == kCount + 1);
}

TEST_CASE("a route has its direct link although a round trip takes over a second",
          "[sim][slow_links][join]") {
    Options options = with_routed_logs(base_seed());
    options.config.link.dead_after = 10s;
    Hosts hosts(options);
    Network& network = hosts.network();
    network.bottlenecks().set_access(kLaptop, {100 * kMbit, 550ms});
    const ReaderHistory& reader =
        hosts.add<ReadingProgram>(ReaderHistory{ReaderHistory::Kind::plain, kLaptop, {"logs/*"}})
            .reader();
    const auto publish_for_a_while = [&] {
        for (int i = 0; i < 20; ++i) {
            hosts.publish({0, "logs/0", 60s});
            network.run_for(500ms);
        }
    };
    publish_for_a_while();
    const std::uint64_t opened = network.counter_total(gossip::Counter::direct_links_opened);
    const std::uint64_t flooded = network.counter_total(gossip::Counter::routed_flooded);
    publish_for_a_while();
    network.run_for(2s);
    CHECK(reader.seen.size() == 40);
    CHECK(hosts.history().messages.back().is_routed);
    CHECK(network.counter_total(gossip::Counter::direct_links_opened) == opened);
    CHECK(network.counter_total(gossip::Counter::routed_flooded) == flooded);
}

}  // namespace
}  // namespace hearsay::sim
