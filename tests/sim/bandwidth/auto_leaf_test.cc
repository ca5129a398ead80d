#include "daemon/gossip/messages/repair/auto_leaf.h"

#include "tests/sim/bandwidth/scenario.h"

// A slow host that reads little becomes a leaf by itself, and a full host again.
namespace hearsay::sim {
namespace {

using gossip::AutoLeaf;
using gossip::Counter;

// All read alarms, and the first two also logs. The last `slow_count` are behind the link.
Options with_bystanders(std::size_t nodes, std::size_t slow_count = 1,
                        const LinkShape& link = {2 * kMbit}, std::uint64_t seed = base_seed()) {
    Options options = ethernet(nodes, seed);
    for (std::size_t node = 2; node < nodes; ++node) options.host(node).readers = {"alarm/*"};
    for (std::size_t node = nodes - slow_count; node < nodes; ++node)
        options.bottlenecks.set_access(node, link);
    return options;
}

// In large messages, which cost the simulator less.
Flow bulk_at(std::size_t rate, Duration duration) {
    return {.size = rate / 100, .interval = 10ms, .duration = duration};
}

std::size_t leaf_count(const Network& network) {
    return static_cast<std::size_t>(std::ranges::count_if(
        network.running(), [&](std::size_t node) { return network.is_leaf(node); }));
}

void await_mode(Network& network, std::size_t node, bool is_leaf, Duration limit) {
    REQUIRE(network.run_until([&] { return network.is_leaf(node) == is_leaf; }, limit));
}

}  // namespace

TEST_CASE("slow bystanders give a publisher its rate back", "[sim][slow_links][auto_leaf]") {
    struct Row {
        std::size_t nodes;
        std::size_t slow;
        LinkShape link;
        std::size_t rate;
    };
    const auto [nodes, slow, link, rate] =
        GENERATE(Row{3, 1, {2 * kMbit}, 1'000'000}, Row{6, 1, {2 * kMbit, 20ms, 400ms}, 500'000},
                 Row{12, 3, {2 * kMbit}, 400'000}, Row{4, 1, {20 * kMbit}, 4'000'000});
    CAPTURE(nodes, slow, rate);
    Scenario run(with_bystanders(nodes, slow, link));
    // Slow hosts are found one after the other: three take 9 to 24 s.
    const Duration recovery = slow == 1 ? 15s : 25s;
    run.workload.start(bulk_at(rate, recovery));
    run.network.run_for(recovery);
    CHECK(leaf_count(run.network) == slow);
    const std::size_t logs = run.workload.start(bulk_at(rate, load_time(5)));
    const std::size_t alarms = run.workload.start(alarms_for(load_time(5)));
    run.check_no_loss();
    CHECK(run.workload.figures(logs, 1).rate >= 0.95 * static_cast<double>(rate));
    CHECK(run.workload.figures(alarms, nodes - 1).p99_ms <= 50);
    CHECK(run.network.counter_total(Counter::became_leaf) == slow);
}

// One of them relays to the others, so those are never ahead of it.
TEST_CASE("bystanders on one shared line give a publisher its rate back",
          "[sim][slow_links][auto_leaf][shared_line]") {
    const std::uint64_t seeds = number_from_environment("HEARSAY_SIM_SEEDS", 3);
    for (std::uint64_t seed = base_seed(); seed < base_seed() + seeds; ++seed) {
        INFO(replay_hint(seed));
        crypto::Random random = plan_random("line", seed);
        const std::size_t servers = 2 + random.below(9);
        const std::size_t idle = seed % 3 == 1 ? 3 : 2 + random.below(4);
        CAPTURE(servers, idle);
        Options options = with_bystanders(servers + idle, 0, {}, seed);
        for (std::size_t node = servers; node < options.nodes; ++node)
            options.bottlenecks.set_site(node, 1);
        options.bottlenecks.link_sites(0, 1, {2 * kMbit, random.between(0ms, 20ms)});
        Scenario run(options);
        run.workload.start(bulk_at(600'000, 25s));
        run.network.run_for(25s);
        const std::size_t logs = run.workload.start(bulk_at(600'000, load_time(5)));
        run.workload.start(alarms_for(load_time(5)));
        run.network.run_for(load_time(5));
        CHECK(leaf_count(run.network) == idle);
        CHECK(run.workload.figures(logs, 1).rate >= 0.95 * 600'000);
        run.check_no_loss();
    }
}

TEST_CASE("a bystander tries ever more rarely, and returns when it can",
          "[sim][slow_links][auto_leaf]") {
    Scenario run(with_bystanders(3, 1, {kMbit}));
    run.workload.start(bulk_at(200'000, 270s));
    await_mode(run.network, 2, true, 15s);
    run.network.run_for(100s);
    CHECK(run.network.counter_total(Counter::leaf_tries) == 2);  // after 30 and 90 s
    run.network.bottlenecks().set_access(2, {100 * kMbit});
    await_mode(run.network, 2, false, 120s);
    run.check_no_loss();
    CHECK(run.network.counter_total(Counter::became_leaf) == 1);
    CHECK(run.workload.figures(0, 2).delivered >= 10'000);  // with what still lived
}

TEST_CASE("a new reader on a bystander loses nothing", "[sim][slow_links][auto_leaf]") {
    const std::size_t rate = GENERATE(500'000U, 5'000'000U);
    Scenario run(with_bystanders(3));
    run.workload.start(bulk_at(rate, 70s));
    await_mode(run.network, 2, true, 15s);
    run.network.run_for(4s);
    run.workload.set_readers(2, {"logs"});
    await_mode(run.network, 2, false, 15s);
    CHECK(run.run_and_watch(5s).slow == std::set<std::size_t>{2});
    run.network.run_for(35s);
    CHECK(run.workload.figures(0, 2).lost < 500);  // those that are on their way
    CHECK_FALSE(run.network.is_leaf(2));
    run.check_no_loss();
}

TEST_CASE("a new reader gets what a bystander has filtered out", "[sim][slow_links][auto_leaf]") {
    Scenario run(with_bystanders(3));
    run.workload.start(bulk_at(500'000, 25s));
    await_mode(run.network, 2, true, 15s);
    run.network.run_for(1s);  // until its hubs have its filter
    const std::size_t orders = run.workload.start({.topic = "orders", .duration = 3s});
    run.network.run_for(5s);
    CHECK(run.workload.figures(orders, 2).delivered == 0);
    run.workload.set_readers(2, {"orders"});
    run.network.run_for(3s);
    CHECK(run.workload.figures(orders, 2).delivered == 30);
    CHECK(run.network.is_leaf(2));
    run.check_no_loss();
}

TEST_CASE("readers that come and go cause no gap and delay no return",
          "[sim][slow_links][auto_leaf]") {
    Scenario run(with_bystanders(3));
    Flow logs = bulk_at(400'000, 60s);
    logs.lifetime = 2s;
    run.workload.start(logs);
    run.workload.start(alarms_for(60s));
    await_mode(run.network, 2, true, 15s);
    run.network.run_for(15s);
    const std::size_t gaps = run.workload.gaps().size();  // of the time when it was too slow
    for (int round = 0; round < 15; ++round) {
        if (round == 5) run.network.bottlenecks().set_access(2, {});
        run.workload.set_readers(2, {"alarm/*", "silent"});
        run.network.run_for(530ms);
        run.workload.set_readers(2, {"alarm/*"});
        run.network.run_for(1s);
    }
    CHECK_FALSE(run.network.is_leaf(2));
    run.check_no_silent_loss();
    CHECK(run.workload.gaps().size() == gaps);
}

TEST_CASE("a host becomes a leaf soon after its reader has stopped",
          "[sim][slow_links][auto_leaf]") {
    Options options = with_bystanders(3);
    options.host(2).readers = {"logs"};
    Scenario run(options);
    run.workload.start(bulk_at(400'000, 200s));
    run.network.run_for(150s);
    run.workload.set_readers(2, {});
    await_mode(run.network, 2, true, 8s);
}

TEST_CASE("an old letter for a tag that a bystander takes later is not delivered",
          "[sim][slow_links][auto_leaf]") {
    Scenario run(with_bystanders(3));
    run.workload.start(bulk_at(400'000, 15s));
    await_mode(run.network, 2, true, 15s);
    const std::size_t order =
        run.workload.start({.topic = "order", .lifetime = 1h, .words = {"wave=1"}});
    run.network.run_for(3s);
    run.network.set_tags(2, {{"wave", "1"}});
    await_mode(run.network, 2, false, 40s);
    run.network.run_for(60s);
    CHECK(run.workload.figures(order, 2).delivered == 0);
    CHECK(run.network.snapshot(2).batches_stored == run.network.snapshot(1).batches_stored);
}

TEST_CASE("hosts stay full that are not slow bystanders", "[sim][slow_links][auto_leaf]") {
    Options options = with_bystanders(6, 0);
    Flow flow = bulk_at(1'000'000, 20s);
    SECTION("one reads the stream") {
        options = with_bystanders(6);
        options.host(5).readers = {"lo?s"};
    }
    SECTION("one is told to") {
        options = with_bystanders(6);
        options.host(5).config.flood.auto_leaf = false;
    }
    SECTION("one is busy for a moment") {
        options = with_bystanders(6);
        // Until the tree is pruned it gets three to six copies, which take up to 3 s of its link.
        flow = {.size = 5000, .burst = 25, .interval = 10s, .duration = 40s};
    }
    SECTION("the publisher's uplink is slow") { options.bottlenecks.set_access(0, {2 * kMbit}); }
    SECTION("only one hub would be left") {
        options = with_slow_host(2, {2 * kMbit});
        options.host(1).readers = {};
    }
    Scenario run(options);
    run.workload.start(flow);
    run.check_no_loss();
    CHECK(run.network.counter_total(Counter::became_leaf) == 0);
}

TEST_CASE("equally slow links do not empty the overlay", "[sim][slow_links][auto_leaf]") {
    Options options = with_bystanders(GENERATE(6U, 14U), 0);
    const LinkShape link{GENERATE(2U, 10U) * kMbit};
    for (std::size_t node = 0; node < options.nodes; ++node)
        options.bottlenecks.set_access(node, link);
    Scenario run(options);
    run.workload.start(bulk_at(1'000'000, 90s));
    const std::size_t alarms = run.workload.start(alarms_for(90s));
    CHECK_FALSE(run.network.run_until(
        [&] { return leaf_count(run.network) > options.nodes * 2 / 3; }, 90s));
    run.check_no_silent_loss();
    CHECK(run.workload.figures(alarms).lost == 0);
    CHECK_FALSE(run.workload.flapping());
}

TEST_CASE("the only path between two parts stays a relay", "[sim][slow_links][auto_leaf]") {
    // Hosts 0 to 2 and 3 to 5 reach each other only through 6 and 7.
    const bool is_other_slow = GENERATE(false, true);
    const bool is_killed_first = GENERATE(false, true);
    CAPTURE(is_other_slow, is_killed_first);
    Options options = with_bystanders(8, is_other_slow ? 2 : 1);
    options.host(4).readers = {"*"};
    Scenario run(options);
    for (std::size_t one = 0; one < 3; ++one)
        for (std::size_t other = 3; other < 6; ++other) {
            run.network.fabric().block(one, other);
            run.network.fabric().block(other, one);
        }
    if (is_killed_first) run.workload.kill(6, Stop::crash_members_kept);
    run.network.run_for(20s);
    run.workload.start(bulk_at(300'000, 50s));
    const std::size_t alarms = run.workload.start(alarms_for(50s));
    const std::size_t letters =
        run.workload.start({.topic = "order", .interval = 500ms, .duration = 50s, .to = {4}});
    run.network.run_for(25s);
    if (is_killed_first) {
        CHECK(run.network.counter_total(Counter::became_leaf) == 0);
    } else {
        CHECK((is_other_slow || run.network.is_leaf(7)));
        run.workload.kill(run.network.is_leaf(7) ? 6 : 7, Stop::crash_members_kept);
        CHECK(run.network.run_until([&] { return leaf_count(run.network) == 0; }, 15s));
    }
    run.check_no_silent_loss();
    CHECK(run.workload.figures(alarms).lost == 0);
    CHECK(run.workload.figures(letters).lost == 0);
}

TEST_CASE("a bystander relays for a newcomer that reaches only it",
          "[sim][slow_links][auto_leaf]") {
    Scenario run(with_bystanders(3));
    run.workload.start(bulk_at(300'000, 40s));
    await_mode(run.network, 2, true, 15s);
    for (const std::size_t node : {0U, 1U}) run.network.fabric().block(3, node);
    Newcomer newcomer{.seeds = {2}};
    newcomer.settings.config.flood.leaf = GENERATE(false, true);
    newcomer.settings.config.flood.topics = {"alarm/*"};
    newcomer.settings.readers = {"alarm/*"};
    run.network.add_host(newcomer);
    await_mode(run.network, 2, false, AutoLeaf::kDoubtTime + 2s);
    const std::size_t alarms = run.workload.start(alarms_for(30s));
    run.check_no_silent_loss();
    CHECK(run.workload.figures(alarms, 3).delivered == 240);
    CHECK(run.network.engine(2).counters()[Counter::became_leaf] == 1);
}

}  // namespace hearsay::sim
