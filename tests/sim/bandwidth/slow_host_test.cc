#include "tests/sim/bandwidth/scenario.h"

// A full host behind a slow link slows the publisher, down to DeliverySnapshot::kRateMin.
namespace hearsay::sim {

TEST_CASE("alarms overtake logs on the way to a slow full host", "[sim][slow_links][alarms]") {
    const int delay_ms = GENERATE(0, 20);
    const int queue_ms = GENERATE(50, 400);
    CAPTURE(delay_ms, queue_ms);
    Scenario run(with_slow_host(6, {2 * kMbit, delay_ms * 1ms, queue_ms * 1ms}));
    Scenario::show("delay, ms", delay_ms);
    Scenario::show("queue, ms", queue_ms);
    const std::size_t logs = run.workload.start(logs_at(1'000'000, load_time(15)));
    const std::size_t alarms = run.workload.start(alarms_for(load_time(15)));
    run.check_no_loss();
    const Figures slow = Scenario::show("alarms on the slow host", run.workload.figures(alarms, 5));
    CHECK(slow.held_back == 0);
    CHECK(slow.max_ms <= 1000);
    CHECK(run.workload.figures(logs).rate >= gossip::DeliverySnapshot::kRateMin);
}

TEST_CASE("a full host that slows a fast pair is named", "[sim][slow_links][bystander]") {
    Scenario run(with_slow_host(3, {2 * kMbit}));
    run.workload.start(logs_at(1'000'000, load_time(15)));
    const auto named = run.run_and_watch(load_time(15));
    CHECK(named.waited_for.contains(2));
    CHECK(named.slow == std::set<std::size_t>{2});
    CHECK(named.outrun.empty());
    CHECK(in_seconds(run.network.snapshot(2).delivery.congested_for) > 0);
    run.check_no_loss();
}

TEST_CASE("a host below the minimum rate is outrun but gets alarms", "[sim][slow_links][outrun]") {
    Scenario run(with_slow_host(4, {256 * kKbit}));
    Flow alarm = alarms_for(45s);
    alarm.interval = 1s;
    const std::size_t alarms = run.workload.start(alarm);
    run.workload.start(logs_at(200'000, 30s, 10s));
    run.network.run_for(30s);
    const std::size_t later_logs = run.workload.start(logs_at(200'000, 15s, 10s));
    CHECK(run.run_and_watch(15s).outrun == std::set<std::size_t>{3});
    run.check_no_silent_loss(alarm.lifetime);
    CHECK(run.workload.figures(later_logs).rate >= 190'000);
    CHECK(Scenario::show("alarms on the slow host", run.workload.figures(alarms, 3)).delivered ==
          45);
    CHECK_FALSE(run.workload.gaps(3).empty());
    CHECK(run.workload.gaps().size() == run.workload.gaps(3).size());
}

TEST_CASE("a publisher waits for its own slow uplink", "[sim][slow_links][uplink]") {
    Options options = ethernet(5);
    options.bottlenecks.set_access(0, {512 * kKbit});
    Scenario run(options);
    const std::size_t logs = run.workload.start(logs_at(1'000'000, load_time(30)));
    run.check_no_loss();
    CHECK(run.workload.figures(logs).held_back > 0);
}

TEST_CASE("a megabyte each second reaches a slow host", "[sim][slow_links][megabytes]") {
    Scenario run(with_slow_host(4, {5 * kMbit}));
    // As short-lived as the run, so that a growing backlog shows as loss.
    const Duration time = load_time(20);
    const std::size_t images = run.workload.start(
        {.topic = "images", .size = 1 << 20, .interval = 1s, .duration = time, .lifetime = time});
    run.check_no_loss();
    CHECK(run.workload.figures(images).rate >= 625'000 / 4.0);  // a quarter of the link
}

// Its own queue is the kernel's, of 1,000 packets, and the switch has a short one.
TEST_CASE("a host that joins over a slow line keeps its links while it gets the values",
          "[sim][slow_links][join]") {
    constexpr std::size_t kHosts = 8;
    const std::size_t values = GENERATE(10U, 100U);  // of each
    const std::uint64_t rate = GENERATE(512 * kKbit, kMbit, 4 * kMbit);
    CAPTURE(values, rate);
    Scenario run(ethernet(kHosts, base_seed()));
    Network& network = run.network;
    for (std::size_t i = 0; i < kHosts * values; ++i) {
        REQUIRE_FALSE(network.set_value(i % kHosts, {"stock/" + std::to_string(i), "many"}));
        network.run_for(5ms);
    }
    network.run_for(5s);
    network.bottlenecks().set_access(kHosts, {rate, 40ms, 10s}, {rate, 40ms, 20ms});
    const std::size_t laptop = network.add_node({0});
    Duration slowest{};
    for (int step = 0; step < 400; ++step) {
        network.run_for(100ms);
        for (const gossip::LinkSnapshot& link : network.snapshot(laptop).links)
            slowest = std::max(slowest, link.rtt.value_or(0s));
    }
    // The line, the queue that the windows tolerate, and twice their least size on every link.
    const double windows = 2.0 * kHosts * 8 * (8 << 10) / static_cast<double>(rate);
    CHECK(Scenario::show("slowest round trip, s", in_seconds(slowest)) < 0.08 + 0.15 + windows);
    CHECK(network.counter_total(gossip::Counter::links_lost) == 0);
    CHECK(network.engine(laptop).values(network.now_of(network.node(laptop))).size() ==
          kHosts * values);
    Scenario::show("kB sent", network.bottlenecks().uplink(laptop).bytes_passed() / 1000);
    Scenario::show("kB received", network.bottlenecks().downlink(laptop).bytes_passed() / 1000);
}

TEST_CASE("three publishers share a slow host", "[sim][slow_links][publishers]") {
    Scenario run(with_slow_host(6, {2 * kMbit}));
    Flow logs = logs_at(300'000, load_time(20));
    for (; logs.publisher < 3; ++logs.publisher) run.workload.start(logs);
    run.check_no_loss();
    CHECK(run.network.counter_total(gossip::Counter::hosts_outrun) == 0);
    for (std::size_t flow = 0; flow < 3; ++flow)
        CHECK(run.workload.figures(flow).rate >= gossip::DeliverySnapshot::kRateMin / 3.0);
}

}  // namespace hearsay::sim
