#include "tests/sim/bandwidth/scenario.h"

// A host that was away gets what still lives, a gap for what does not, and no other gap.
namespace hearsay::sim {

TEST_CASE("a long-lived message outlasts 70,000 short-lived ones", "[sim][slow_links][offline]") {
    Options options = ethernet(3);
    options.config.flood.batch_delay = 0ms;  // a batch for each message
    Scenario run(options);
    run.network.stop_and_wait(2);
    const std::size_t order = run.workload.start({.topic = "deploy", .lifetime = 1h});
    const std::size_t many =
        run.workload.start({.size = 8, .interval = 200us, .duration = 14s, .lifetime = 1s});
    run.workload.start({.interval = 10ms, .after = 14s, .duration = 10s, .lifetime = 1s});
    run.network.run_for(17s);
    run.network.restart(2);
    run.check_no_silent_loss(1h);
    CHECK(run.workload.figures(many, 1).batches > 65'536);
    CHECK(run.workload.figures(order, 2).delivered == 1);
}

TEST_CASE("in a full store logs evict logs", "[sim][slow_links][offline]") {
    Options options = ethernet(3);
    options.config.limits.store = 2 << 20;
    Scenario run(options);
    run.network.stop_and_wait(2);
    const std::size_t order = run.workload.start({.topic = "deploy", .lifetime = 1h});
    const std::size_t logs = run.workload.start(logs_at(1'000'000, 3s));
    run.network.run_for(4s);
    run.network.restart(2);
    run.check_no_silent_loss(1h);
    CHECK(run.workload.figures(logs, 2).lost > 0);
    CHECK(run.workload.figures(order, 2).delivered == 1);
}

// Names without digits, so that no two are of one family.
std::string log_topic(std::size_t number) {
    return {'t', '/', static_cast<char>('a' + number / 26), static_cast<char>('a' + number % 26)};
}

// 50 orders, and logs of twice the store's size, all of one lifetime. The orders come steadily or
// in a burst, and take up to a sixth of a topic's fair share. Returns how many of them a host gets
// that was away meanwhile.
std::size_t orders_that_outlast(const std::vector<std::string>& logs, std::size_t store,
                                std::size_t flood, std::uint64_t seed) {
    Options options = ethernet(3, seed);
    options.config.limits.store = store;
    Scenario run(options);
    crypto::Random random = plan_random("store", seed);
    run.network.stop_and_wait(2);
    const std::size_t first_log = random.below(logs.size());  // the orders come in between
    Flow order{.topic = "orders", .burst = seed % 3 == 0 ? 10U : 1U, .interval = 40ms};
    order.duration = 2000ms / order.burst;
    order.size = 8 + random.below(store / (logs.size() + 1) / 6 / 50 - 8);
    std::size_t orders = 0;
    for (std::size_t i = 0; i < logs.size(); ++i) {
        if (i == first_log) orders = run.workload.start(order);
        const std::size_t bytes = 2 * store / 100 / logs.size();
        run.workload.start({.topic = logs[i], .size = bytes, .interval = 20ms, .duration = 2s});
    }
    if (flood > 0) run.workload.start({.size = flood / 100, .interval = 20ms, .duration = 2s});
    run.network.run_for(3s);
    REQUIRE(run.network.snapshot(1).counters[gossip::Counter::store_evicted] > 0);
    run.network.restart(2);
    run.network.run_for(3s);
    return run.workload.figures(orders, 2).delivered;
}

TEST_CASE("40 log topics evict no orders of the same lifetime", "[sim][offline][eviction]") {
    std::vector<std::string> logs;
    while (logs.size() < 40) logs.push_back(log_topic(logs.size()));
    CHECK(orders_that_outlast(logs, 4 << 20, 0, base_seed()) == 50);
}

TEST_CASE("a quiet topic outlasts any number of busy ones",
          "[sim][slow_links][offline][eviction]") {
    const std::uint64_t seeds = number_from_environment("HEARSAY_SIM_SEEDS", 8);
    for (std::uint64_t seed = base_seed(); seed < base_seed() + seeds; ++seed) {
        INFO(replay_hint(seed));
        crypto::Random random = plan_random("topics", seed);
        const bool are_numbered = random.below(3) == 0;
        std::vector<std::string> logs(1 + random.below(seed % 2 == 0 ? 10 : 150));
        for (std::size_t i = 0; i < logs.size(); ++i)
            logs[i] = are_numbered ? "logs/" + std::to_string(i) : log_topic(i);
        const std::size_t flood = random.below(2) * (4 << 20);
        CAPTURE(logs.size(), are_numbered, flood);
        CHECK(orders_that_outlast(logs, 2 << 20, flood, seed) == 50);
    }
}

TEST_CASE("1,000 alarms between expired logs wait for offline hosts",
          "[sim][slow_links][offline]") {
    Options options = ethernet(4);
    make_leaf(options, 3, {"alarm/*"});
    Scenario run(options);
    for (const std::size_t node : {2U, 3U}) run.network.stop_and_wait(node);
    run.workload.start(logs_at(20'000, 10s, 2s));
    const std::size_t alarms = run.workload.start(
        {.topic = "alarm/disk", .interval = 10ms, .after = 5ms, .duration = 10s, .lifetime = 1h});
    run.network.run_for(20s);
    for (const std::size_t node : {2U, 3U}) run.network.restart(node);
    run.check_no_silent_loss(1h);
    for (const std::size_t node : {2U, 3U})
        CHECK(run.workload.figures(alarms, node).delivered == 1000);
    CHECK(std::ranges::all_of(run.workload.gaps(), &gossip::MissedBatches::was_offline));
    CHECK(run.network.snapshot(2).delivery.losses.empty());
}

TEST_CASE("a crashed host warns of each gap that its readers get", "[sim][offline]") {
    Scenario run(ethernet(3));
    run.workload.start({.duration = 10s});
    run.network.run_for(12s);
    run.workload.kill(2, Stop::crash_members_kept);
    for (const std::size_t node : {0U, 1U}) run.network.stop_and_wait(node);
    run.network.run_for(100s);
    run.network.restart(2);
    run.network.run_for(GENERATE(1s, 40s));
    for (const std::size_t node : {0U, 1U}) run.network.restart(node);
    run.network.run_for(30s);
    CHECK(!run.workload.gaps(2).empty());  // no neighbour can rule a loss out
    CHECK(!run.network.snapshot(2).delivery.losses.empty());
}

TEST_CASE("a crashed host warns of what it has missed since its start", "[sim][offline]") {
    const auto [has_met_publisher, has_publisher_stopped, until_loss] =
        GENERATE(table<bool, bool, Duration>(
            {{false, false, 20s}, {true, true, 20s}, {false, true, 20s}, {false, true, 11min}}));
    CAPTURE(has_met_publisher, has_publisher_stopped);
    Scenario run(ethernet(3));
    run.workload.kill(2, Stop::crash_members_kept);
    if (!has_met_publisher) run.network.partition({{2}});
    run.network.restart(2);
    run.network.run_for(until_loss);
    run.network.partition({{2}});
    run.workload.start({.duration = 1s, .lifetime = 2s});
    run.network.run_for(20s);
    if (has_publisher_stopped) run.network.stop_and_wait(0);
    run.network.heal();
    run.network.run_for(60s);
    CHECK(run.network.snapshot(2).delivery.losses.size() == 1);
}

TEST_CASE("the end of a stream that expires in a partition is a gap", "[sim][slow_links][gaps]") {
    Scenario run(ethernet(4));
    run.workload.start({.duration = 1s});
    run.network.run_for(2s);
    run.network.partition({{3}});
    const std::size_t last = run.workload.start({.duration = 1s, .lifetime = 2s});
    run.network.run_for(20s);
    run.network.heal();
    run.check_no_silent_loss(60s);
    const Figures figures = run.workload.figures(last, 3);
    CHECK(figures.lost == 10);
    CHECK(run.network.counter_total(gossip::Counter::batches_missed) == figures.batches);
    CHECK(run.network.snapshot(3).delivery.losses.size() == 1);
}

TEST_CASE("a late joiner gets no gap", "[sim][slow_links][gaps]") {
    Scenario run(ethernet(3));
    const std::size_t order = run.workload.start({.topic = "deploy", .lifetime = 1h});
    run.workload.start({.duration = 30s, .lifetime = 3s});
    run.network.run_for(15s);
    const std::size_t late = run.network.add_node({0});
    run.check_no_loss();
    CHECK(run.workload.figures(order, late).delivered == 1);
}

TEST_CASE("a publisher that resumes after 80 minutes causes no gap", "[sim][slow_links][gaps]") {
    Options options = ethernet(3);
    make_leaf(options, 2, {"logs"});
    Scenario run(options);
    run.workload.start({.duration = 1s});
    const std::size_t resumed = run.workload.start({.after = 80min, .duration = 1s});
    run.check_no_loss();
    CHECK(run.workload.figures(resumed).delivered == 20);
}

}  // namespace hearsay::sim
