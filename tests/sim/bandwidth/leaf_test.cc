#include "tests/sim/bandwidth/scenario.h"

// A leaf receives only what it wants, and slows nobody.
namespace hearsay::sim {
namespace {

Options with_leaf(std::size_t nodes, std::vector<std::string> topics,
                  const LinkShape& link = {2 * kMbit}) {
    Options options = with_slow_host(nodes, link);
    make_leaf(options, nodes - 1, std::move(topics));
    return options;
}

// Runs for `duration`, and returns the bytes sent towards the leaf meanwhile.
double bytes_to_leaf(Network& network, Duration duration) {
    const Bottleneck& link = network.bottlenecks().downlink(network.size() - 1);
    const std::uint64_t before = link.bytes_passed() + link.bytes_dropped();
    network.run_for(duration);
    return static_cast<double>(link.bytes_passed() + link.bytes_dropped() - before);
}

}  // namespace

TEST_CASE("a slow leaf gets alarms at once beside logs", "[sim][slow_links][leaf][alarms]") {
    const int delay_ms = GENERATE(0, 20);
    const int queue_ms = GENERATE(50, 400);
    CAPTURE(delay_ms, queue_ms);
    Scenario run(with_leaf(6, {"alarm/*"}, {2 * kMbit, delay_ms * 1ms, queue_ms * 1ms}));
    Scenario::show("delay, ms", delay_ms);
    Scenario::show("queue, ms", queue_ms);
    const std::size_t logs = run.workload.start(logs_at(1'000'000, load_time(3)));
    const std::size_t alarms = run.workload.start(alarms_for(load_time(3)));
    run.check_no_loss();
    const Figures leaf = Scenario::show("alarms on the leaf", run.workload.figures(alarms, 5));
    CHECK(leaf.held_back == 0);
    CHECK(leaf.p99_ms <= 50);
    CHECK(run.workload.figures(logs, 5).delivered == 0);
}

TEST_CASE("a slow leaf leaves a fast pair its rate", "[sim][slow_links][leaf][bystander]") {
    Scenario run(with_leaf(3, {}));
    const std::size_t logs = run.workload.start(logs_at(1'000'000, load_time(5)));
    run.check_no_loss();
    CHECK(run.workload.figures(logs, 1).rate >= 950'000);
    CHECK(run.workload.figures(logs, 1).max_ms <= 250);  // 5% of the run
}

TEST_CASE("a leaf is spared logs and others' letters", "[sim][slow_links][leaf][spared]") {
    const Flow letters{
        .topic = "images", .size = 1 << 20, .interval = 1s, .duration = 2s, .to = {1}};
    for (const Flow& flow : {logs_at(1'000'000, 2s), letters}) {
        CAPTURE(flow.topic);
        Scenario run(with_leaf(5, {"images"}, {}));
        const std::size_t number = run.workload.start(flow);
        const double bytes = bytes_to_leaf(run.network, 3s);
        const auto payload = static_cast<double>(run.workload.figures(number).accepted * flow.size);
        CHECK(Scenario::show("bytes for each payload byte", bytes / payload) <= 0.02);
        run.check_no_loss();
    }
}

TEST_CASE("a leaf is spared the answers to others", "[sim][slow_links][leaf][spared]") {
    Scenario run(with_leaf(5, {}, {}));
    gossip::Letter letter;
    letter.kind = gossip::Letter::Kind::question;
    letter.patience_ms = 10'000;
    const Published question = run.network.publish(0, "load", bytes_of("?"), {10s, letter});
    run.network.run_for(100ms);
    REQUIRE(run.network.ledger().is_accepted(question));
    letter.kind = gossip::Letter::Kind::answer;
    letter.asker = run.network.node(0).id;
    letter.question = run.network.ledger().id(question);
    const auto answer_of = [&](std::size_t node) {
        return run.network.publish(node, "", Bytes(150'000), {10s, letter});
    };
    const std::array answers{answer_of(1), answer_of(2), answer_of(3)};
    const double bytes = bytes_to_leaf(run.network, 2s);
    CHECK(Scenario::show("bytes for each payload byte", bytes / 450'000) <= 0.02);
    for (const Published answer : answers) CHECK(run.network.ledger().deliveries(answer, 0) == 1);
}

TEST_CASE("a leaf on 2 Mbit/s keeps up with 120 kB/s of logs", "[sim][slow_links][leaf]") {
    Scenario run(with_leaf(4, {"logs"}));
    const std::size_t logs = run.workload.start(logs_at(120'000, load_time(20)));
    run.check_no_loss();
    const Figures leaf = Scenario::show("on the leaf", run.workload.figures(logs, 3));
    CHECK(leaf.rate >= 0.95 * 120'000);
    CHECK(leaf.p50_ms <= 1000);  // no backlog grows, which a longer run would lose
}

TEST_CASE("a leaf loses nothing when its hub is killed under load", "[sim][slow_links][leaf]") {
    const std::size_t which = GENERATE(0U, 1U);  // only one of the two sends long batches
    Scenario run(with_leaf(5, {"logs"}));
    const auto hubs = run.network.snapshot(4).delivery.hubs;
    REQUIRE(hubs.size() == 2);
    const std::size_t hub = run.index_of(hubs[which]);
    const std::size_t publisher = (hub + 1) % 4;
    run.workload.start({.publisher = publisher, .burst = 10, .interval = 25ms, .duration = 8s});
    run.workload.start({.publisher = publisher, .topic = "unwanted", .duration = 8s});
    run.network.run_for(3s + 1ms);
    run.workload.kill(hub, Stop::crash_members_kept);
    run.check_no_loss();
    const auto hubs_after = run.network.snapshot(4).delivery.hubs;
    CHECK(hubs_after.size() == 2);
    CHECK(std::ranges::count(hubs_after, hubs[which]) == 0);
}

// Whatever a leaf knows to exist, it knows whether it was for it. Hubs that restart together keep
// no message, so they cannot tell it afterwards.
TEST_CASE("a leaf that got all it wanted has no gap when its hubs restart", "[sim][leaf][hubs]") {
    const std::uint64_t seeds = number_from_environment("HEARSAY_SIM_SEEDS", 25);
    for (std::uint64_t seed = base_seed(); seed < base_seed() + seeds; ++seed) {
        INFO(replay_hint(seed));
        crypto::Random random = plan_random("hubs", seed);
        const std::size_t leaf = 1 + random.below(2);  // the lower ones are hubs
        Options options = ethernet(leaf + 1, seed);
        make_leaf(options, leaf, {"alarm/*"});
        Scenario run(options);
        Flow unwanted{.publisher = random.below(leaf), .interval = 20ms, .duration = 20s};
        if (random.below(4) == 0) unwanted.to = {0};
        run.workload.start(unwanted);
        Flow alarm = alarms_for(20s);
        alarm.publisher = unwanted.publisher;
        alarm.interval = random.between(50ms, 3s);
        const std::size_t alarms = run.workload.start(alarm);
        run.network.run_for(random.between(1s, 7s));
        const Stop stop = seed % 2 == 0 ? Stop::crash_members_kept : Stop::clean;
        for (std::size_t hub = 0; hub < leaf; ++hub) run.workload.kill(hub, stop);
        run.network.run_for(random.between(2s, 8s));
        for (std::size_t hub = 0; hub < leaf; ++hub) run.network.restart(hub);
        run.network.run_for(20s);
        REQUIRE(run.workload.figures(alarms, leaf).delivered > 0);
        REQUIRE(run.workload.figures(alarms, leaf).lost == 0);
        REQUIRE(run.workload.gaps(leaf).empty());
    }
}

// Leaves publish too, and behind firewalls they are cut off meanwhile. What they do not want
// outlives that: of a message that has expired, nobody can tell them the topic.
TEST_CASE("hubs that restart in any order give no leaf a gap", "[sim][leaf][hubs]") {
    const std::uint64_t seeds = number_from_environment("HEARSAY_SIM_SEEDS", 25);
    for (std::uint64_t seed = base_seed(); seed < base_seed() + seeds; ++seed) {
        INFO(replay_hint(seed));
        crypto::Random random = plan_random("restarts", seed);
        const std::size_t hubs = 1 + random.below(3);
        Options options = ethernet(hubs + 1 + random.below(5), seed);
        const bool are_firewalled = random.below(3) == 0;
        const bool are_slow = random.below(3) == 0;
        for (std::size_t leaf = hubs; leaf < options.nodes; ++leaf) {
            make_leaf(options, leaf, {"alarm/*"});
            options.host(leaf).is_firewalled = are_firewalled;
            if (are_slow) options.bottlenecks.set_access(leaf, {2 * kMbit, 20ms});
        }
        Scenario run(options);
        const Stop stop = random.below(3) == 0 ? Stop::crash_members_kept : Stop::clean;
        // A publisher that crashes takes its last message with it, of which a leaf may have heard.
        const std::size_t lowest = stop == Stop::clean ? 0 : hubs;
        std::vector<std::size_t> alarms;
        for (int i = 0; i < 2; ++i) {
            Flow unwanted{.publisher = lowest + random.below(options.nodes - lowest),
                          .interval = random.between(20ms, 300ms),
                          .duration = random.between(3s, 15s)};
            if (random.below(4) == 0) unwanted.to = {0};
            run.workload.start(unwanted);
            alarms.push_back(run.workload.start({.publisher = unwanted.publisher,
                                                 .topic = "alarm/disk",
                                                 .interval = 330ms,
                                                 .after = 50ms,
                                                 .duration = unwanted.duration}));
        }
        run.network.run_for(random.between(3s, 4s));
        const std::size_t at_once = random.below(2) == 0 ? hubs : 1;
        for (std::size_t first = 0; first < hubs; first += at_once) {
            for (std::size_t i = 0; i < at_once; ++i) run.workload.kill(first + i, stop);
            REQUIRE(run.network.run_until(
                [&] { return run.network.running_count() == options.nodes - at_once; }, 5s));
            run.network.run_for(random.between(100ms, 12s));
            for (std::size_t i = 0; i < at_once; ++i) run.network.restart(first + i);
            run.network.run_for(random.between(300ms, 3s));
        }
        run.network.run_for(30s);
        for (std::size_t leaf = hubs; leaf < options.nodes; ++leaf) {
            CAPTURE(hubs, at_once, leaf, are_firewalled, are_slow);
            for (const std::size_t flow : alarms)
                REQUIRE(run.workload.figures(flow, leaf).lost == 0);
            REQUIRE(run.workload.gaps(leaf).empty());
        }
    }
}

TEST_CASE("a wider filter fetches what still lives", "[sim][slow_links][leaf]") {
    Scenario run(with_leaf(4, {"alarm/*"}));
    const std::size_t logs = run.workload.start(logs_at(20'000, 10s));
    run.workload.start(alarms_for(10s));
    run.network.run_for(7s);
    CHECK(run.workload.figures(logs, 3).delivered == 0);
    config::Gossip config = run.network.node(3).settings.config;
    config.flood.topics.emplace_back("logs");
    run.network.configure(3, config);
    run.check_no_loss();
    CHECK(run.workload.figures(logs, 3).delivered == 1000);
}

TEST_CASE("leaves whose only hub has died still reach each other", "[sim][slow_links][hubless]") {
    const std::size_t hosts = GENERATE(6U, 14U);
    Options options = ethernet(hosts);
    for (std::size_t node = 1; node < hosts; ++node)
        make_leaf(options, node, {node % 4 == 1 ? "logs" : "other"});
    Scenario run(options);
    run.workload.kill(0, Stop::crash_members_kept);
    run.network.run_for(10s);
    run.workload.start({.publisher = 2, .duration = 1s});
    run.workload.start({.publisher = 3, .duration = 1s, .to = {4, 5}});
    run.check_no_loss();
    run.network.restart(0);
    run.network.run_for(20s);
    for (std::size_t node = 1; node < hosts; ++node)
        CHECK(run.network.snapshot(node).delivery.hubs.size() == 1);
}

TEST_CASE("what only another leaf has after a crash is a gap", "[sim][slow_links][hubless]") {
    Options options = ethernet(3);
    for (const std::size_t node : {1U, 2U}) make_leaf(options, node, {"logs"});
    Scenario run(options);
    run.network.stop_and_wait(2);
    run.workload.start({.lifetime = 1h});
    run.network.run_for(1s);
    run.workload.kill(0, Stop::crash_members_kept);
    run.network.restart(0);
    run.network.run_for(10s);
    run.network.fabric().block(1, 2);
    run.network.restart(2);
    run.network.run_for(20s);
    CHECK(run.workload.gaps(2).size() == 1);
}

TEST_CASE("the only other full host is outrun for a fast leaf", "[sim][slow_links][hubless]") {
    Options options = with_slow_host(3, {128 * kKbit});
    make_leaf(options, 1, {"logs"});
    Scenario run(options);
    run.workload.start(logs_at(60'000, 30s, 10s));
    CHECK(run.run_and_watch(30s).outrun == std::set<std::size_t>{2});
}

}  // namespace hearsay::sim
