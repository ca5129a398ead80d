#include "tests/sim/bandwidth/scenario.h"

// A ban or an ACL keeps from a host exactly the messages that it names, however they were batched,
// and costs it at most one copy of each.
namespace hearsay::sim {
namespace {

using gossip::Counter;

// Node 0 has the admin key, node 1 publishes, node 2 only relays, and this one returns.
constexpr std::size_t kReturner = 3;

Options kept_ethernet(std::uint64_t seed = base_seed()) {
    Options options = ethernet(4, seed);
    options.keepers = {0};
    return options;
}

// It learns the decisions before it fetches messages.
void return_informed(Scenario& run) {
    run.network.run_for(1s);
    run.network.restart(kReturner);
}

void restrict_to_ops(Scenario& run, const std::string& pattern) {
    REQUIRE_FALSE(run.network.decide(0, gossip::LimitTopics{pattern, {"ops"}}));
}

// All such flows publish at the same moments, so their messages share batches.
std::size_t start_hundred(Scenario& run, const std::string& topic, std::size_t size = 200) {
    return run.workload.start({.publisher = 1,
                               .topic = topic,
                               .size = size,
                               .burst = 10,
                               .duration = 1s,
                               .lifetime = 5min});
}

std::size_t delivered(Scenario& run, std::size_t flow) {
    return run.workload.figures(flow, kReturner).delivered;
}

}  // namespace

TEST_CASE("an ACL on debug costs a returning host no orders", "[sim][forbidden]") {
    Scenario run(kept_ethernet());
    run.network.stop_and_wait(kReturner);
    const std::size_t debug = start_hundred(run, "debug");
    const std::size_t orders = start_hundred(run, "orders");
    run.network.run_for(2s);
    REQUIRE(run.network.snapshot(1).counters[Counter::batches_published] == 10);
    restrict_to_ops(run, "debug");
    return_informed(run);
    run.network.run_for(10s);
    CHECK(delivered(run, orders) == 100);
    CHECK(delivered(run, debug) == 0);
    CHECK(run.workload.gaps().empty());

    // Their batches have been delivered, so these can only be reported.
    REQUIRE_FALSE(run.network.decide(0, gossip::LimitTopics{"debug", {}}));
    run.network.run_for(2s);
    CHECK(run.workload.figures(debug, kReturner).silently_lost == 0);
    CHECK(run.workload.gaps().size() == 1);
}

TEST_CASE("a mixed batch that was forbidden altogether comes when it is allowed",
          "[sim][forbidden]") {
    Scenario run(kept_ethernet());
    run.network.stop_and_wait(kReturner);
    const std::size_t web = start_hundred(run, "deploy/web");
    const std::size_t mail = start_hundred(run, "deploy/mail");
    run.network.run_for(2s);
    restrict_to_ops(run, "deploy/*");
    return_informed(run);
    run.network.run_for(10s);
    CHECK(delivered(run, web) + delivered(run, mail) == 0);
    REQUIRE_FALSE(run.network.decide(0, gossip::SetRole{run.network.node(1).id, "ops"}));
    run.network.run_for(2s);
    CHECK(delivered(run, web) + delivered(run, mail) == 200);
    CHECK(run.workload.gaps().empty());
}

TEST_CASE("random ACLs keep away their own topics and no others", "[sim][forbidden]") {
    const std::uint64_t seeds = number_from_environment("HEARSAY_SIM_SEEDS", 25);
    for (std::uint64_t seed = base_seed(); seed < base_seed() + seeds; ++seed) {
        INFO(replay_hint(seed));
        crypto::Random random = plan_random("acl", seed);
        Scenario run(kept_ethernet(seed));
        run.network.stop_and_wait(kReturner);
        std::vector<std::string> topics;
        for (char name = 'a'; topics.size() < 2 + seed % 5; ++name) {
            topics.emplace_back(1, name);
            start_hundred(run, topics.back(), random.below(5) == 0 ? 2000 : 8 + random.below(100));
        }
        run.network.run_for(2s);
        std::vector<std::size_t> expected;
        for (const std::string& topic : topics) {
            expected.push_back(random.below(2) * 100);
            if (expected.back() == 0) restrict_to_ops(run, topic);
        }
        return_informed(run);
        run.network.run_for(8s);
        for (std::size_t flow = 0; flow < topics.size(); ++flow)
            REQUIRE(delivered(run, flow) == expected[flow]);
    }
}

TEST_CASE("a host that restarts refuses each forbidden batch at most once", "[sim][forbidden]") {
    const std::uint64_t seeds = number_from_environment("HEARSAY_SIM_SEEDS", 25);
    for (std::uint64_t seed = base_seed(); seed < base_seed() + seeds; ++seed) {
        INFO(replay_hint(seed));
        crypto::Random random = plan_random("ban", seed);
        const bool is_banned = seed % 2 == 1;
        const bool had_them = random.below(2) == 0;
        Scenario run(kept_ethernet(seed));
        if (!had_them) run.network.stop_and_wait(kReturner);
        Flow flow{.publisher = 1, .interval = 10ms, .duration = 2s, .lifetime = 5min};
        flow.size = random.below(2) == 0 ? 100 : 3000;
        const std::size_t logs = run.workload.start(flow);
        flow.publisher = is_banned ? 2 : 1;
        flow.topic = "orders";
        flow.after = 5ms;
        const std::size_t orders = run.workload.start(flow);
        run.network.run_for(3s);
        const crypto::NodeId id = run.network.node(1).id;
        if (is_banned)
            REQUIRE_FALSE(run.network.decide(0, gossip::BanHost{id}));
        else
            restrict_to_ops(run, "logs");
        run.network.run_for(1s);
        if (had_them) run.network.stop_and_wait(kReturner);
        return_informed(run);
        run.network.run_for(1s);
        CHECK(delivered(run, orders) == 200);
        // A decision about something else is no reason to try again.
        REQUIRE_FALSE(run.network.decide(0, gossip::SetRole{run.network.node(2).id, "web"}));
        run.network.run_for(4s);
        const gossip::Counters before = run.network.snapshot(kReturner).counters;
        run.network.run_for(10s);
        const gossip::Counters after = run.network.snapshot(kReturner).counters;
        REQUIRE(after[Counter::refused_not_in] + after[Counter::refused_no_role] <= 200);
        REQUIRE(after[Counter::chunks_wanted] == before[Counter::chunks_wanted]);
        REQUIRE(after[Counter::bytes_received] - before[Counter::bytes_received] < 20'000);
        run.network.run_for(60s);
        REQUIRE(run.workload.gaps(kReturner).empty());

        REQUIRE_FALSE(run.network.decide(
            0, is_banned ? gossip::Order(gossip::AcceptHost{id}) : gossip::SetRole{id, "ops"}));
        run.network.run_for(3s);
        REQUIRE(delivered(run, logs) == 200);
    }
}

}  // namespace hearsay::sim
