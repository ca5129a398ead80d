// Single situations of a durable queue that need minutes or a partition, with their right values.
#include "daemon/messaging/queues/job_batch.h"
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/queue_hosts.h"

namespace hearsay::sim {
namespace {

TEST_CASE("holders that were all gone stay listed until one brings their jobs", "[sim]") {
    QueueHosts hosts(ethernet(6, base_seed()));
    Network& network = hosts.network();
    hosts.create(0);
    network.run_for(2s);
    const std::vector<std::size_t> holders = hosts.holders(0);
    hosts.publish(holders.at(0), {});
    network.run_for(2s);
    for (const std::size_t host : holders) network.kill(host);
    network.run_for(6min);
    const std::size_t other = network.running().front();
    const auto count_stranded = [&] {
        return std::ranges::count_if(
            hosts.describe(other).holders,
            [](const api::QueueHolder& one) { return !one.problem.empty(); });
    };
    CHECK(count_stranded() == 3);
    network.restart(holders.at(1));
    network.run_for(30s);
    CHECK(count_stranded() == 0);
    CHECK(hosts.stored(other).waiting == 1);
}

TEST_CASE("a holder that returns learns of failures, also if the flood brings the jobs", "[sim]") {
    QueueHosts hosts(ethernet(2, base_seed()));
    Network& network = hosts.network();
    hosts.create(0);
    hosts.add_worker({.host = 0, .attempts = 1, .habit = QueueHosts::Habit::fails});
    network.run_for(2s);
    network.stop_and_wait(1);
    for (int i = 0; i < 200; ++i) {
        hosts.publish(0, {.size = 10'000});
        network.run_for(20ms);
    }
    network.restart(1);
    network.run_for(20s);
    CHECK(hosts.stored(1).failed == 200);
}

TEST_CASE("done jobs stay done when all holders change at once", "[sim]") {
    QueueHosts hosts(ethernet(2, base_seed()));
    Network& network = hosts.network();
    hosts.create(
        0, {.name = QueueHosts::kQueue, .topics = {"jobs/*"}, .holders = {{network.node(0).id}}});
    QueueHosts::Worker& worker = hosts.add_worker({.host = 0});
    network.run_for(2s);
    hosts.publish(0, {});
    network.run_for(45s);
    worker.is_stopped = true;
    hosts.wake(0);
    hosts.add_worker({.host = 1});
    network.run_for(2s);
    network.pause(0);
    hosts.create(1, {.name = QueueHosts::kQueue, .holders = {{network.node(1).id}}});
    network.run_for(500ms);
    network.resume(0);
    network.run_for(5s);
    CHECK(hosts.jobs.at(0).starts.size() == 1);
}

TEST_CASE("new holders do not wait for a former one that is gone or banned", "[sim]") {
    const bool is_banned = GENERATE(false, true);
    CAPTURE(is_banned);
    Options options = ethernet(4, base_seed());
    options.keepers = {0};
    QueueHosts hosts(std::move(options));
    Network& network = hosts.network();
    const auto name_holders = [&](std::size_t other) {
        hosts.create(1, {.name = QueueHosts::kQueue,
                         .topics = {"jobs/*"},
                         .holders = {{network.node(1).id, network.node(other).id}}});
    };
    name_holders(2);
    hosts.add_worker({.host = 1});
    network.run_for(5s);
    network.kill(2);
    name_holders(3);
    if (is_banned) REQUIRE(!network.decide(0, gossip::BanHost{network.node(2).id}));
    hosts.publish(1, {});
    network.run_for(is_banned ? 1s : 4s);
    CHECK(hosts.jobs.at(0).starts.size() == 1);
}

TEST_CASE("a job that was started before a crash is flagged after any restarts", "[sim]") {
    // Each bit says whether one of four stops is a crash. The job is first started after `first`.
    for (unsigned crashes = 0; crashes < 16; ++crashes)
        for (unsigned first = 0; first < 2; ++first) {
            CAPTURE(crashes, first);
            QueueHosts hosts(ethernet(1, base_seed()));
            Network& network = hosts.network();
            hosts.create(0);
            QueueHosts::Worker& worker =
                hosts.add_worker({.habit = QueueHosts::Habit::hangs, .is_stopped = true});
            network.run_for(3s);
            hosts.publish(0, {});
            network.run_for(1s);
            for (unsigned stop = 0; stop < 4; ++stop) {
                const std::size_t starts = hosts.jobs.at(0).starts.size();
                worker.is_stopped = stop != first && stop != 3;
                hosts.wake(0);
                for (int ms = 0; ms < 5000 && hosts.jobs.at(0).starts.size() == starts; ++ms)
                    network.run_for(1ms);
                (crashes >> stop & 1) != 0 ? network.kill(0) : network.stop_and_wait(0);
                network.restart(0);
            }
            CHECK(hosts.jobs.at(0).starts.size() == 2);
            CHECK(hosts.jobs.at(0).unflagged_starts <= 1);
        }
}

TEST_CASE("a queue can be listed as soon as it is created", "[sim]") {
    QueueHosts hosts(ethernet(1, base_seed()));
    hosts.create(0);
    const auto result = hosts.command(0, {.verb = host::JobCommand::Verb::list});
    REQUIRE(result);
    CHECK(result->problem.empty());
}

TEST_CASE("large jobs that take turns on a slow link are all fetched", "[sim]") {
    // They need 20 s or 48 s. All tries of a list take 9 s, and mail expires after 30 s.
    const auto [count, mbit, is_small] = GENERATE(
        table<std::size_t, unsigned, bool>({{24, 10, false}, {24, 10, true}, {12, 2, false}}));
    CAPTURE(count, mbit, is_small);
    Options options = ethernet(2, base_seed());
    if (is_small) options.config.limits.store = 16 << 20;
    QueueHosts hosts(options);
    Network& network = hosts.network();
    hosts.create(
        0, {.name = QueueHosts::kQueue, .topics = {"jobs/*"}, .holders = {{network.node(0).id}}});
    network.run_for(2s);
    hosts.publish(0, {.size = 1'000'000});
    network.run_for(2s);
    REQUIRE(hosts.holders(1) == std::vector<std::size_t>{0});
    network.bottlenecks().set_access(0, {mbit * kMbit, 1ms}, {mbit * kMbit, 1ms});
    const std::uint64_t bytes_before = network.traffic().bytes;
    host::JobCommand fetch{.verb = host::JobCommand::Verb::list};
    fetch.query.ids = {hosts.jobs.at(0).id.value()};
    const auto are_fetched = std::make_shared<std::vector<bool>>();
    for (std::size_t i = 0; i < count; ++i)
        REQUIRE_FALSE(hosts.queues(1).ask(QueueHosts::kQueue, fetch, [are_fetched](auto result) {
            are_fetched->push_back(result && !result->batch.empty());
        }));
    network.settle(1);
    network.run_until([&, all = count] { return are_fetched->size() == all; }, 3min);
    CHECK(*are_fetched == std::vector(count, true));
    network.run_for(1min);
    // A job is not sent twice, unless it takes longer than one try.
    if (mbit == 10) CHECK(network.traffic().bytes - bytes_before < count * 1'500'000);
}

TEST_CASE("an old queue can be deleted after more newer ones than are remembered", "[.][many]") {
    QueueHosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    hosts.create(0);
    for (std::size_t i = 0; i <= host::DurableQueues::kDeletedMax; ++i) {
        const std::string name = "brief" + std::to_string(i);
        hosts.create(0, {name, {"other"}});
        network.run_for(300ms);
        REQUIRE_FALSE(hosts.queues(0).remove(name));
    }
    REQUIRE_FALSE(hosts.queues(0).remove(QueueHosts::kQueue));
    network.run_for(10s);
    for (const std::size_t host : network.running())
        CHECK_FALSE(hosts.queues(host).exists(QueueHosts::kQueue));
}

TEST_CASE("a purge on a holder that has just returned removes all jobs", "[sim]") {
    QueueHosts hosts(ethernet(2, base_seed()));
    Network& network = hosts.network();
    hosts.create(0);
    network.run_for(2s);
    network.stop_and_wait(1);
    for (int i = 0; i < 300; ++i) {
        hosts.publish(0, {});
        network.run_for(20ms);
    }
    network.run_for(2min);
    network.restart(1);
    network.run_for(100ms);
    CHECK(hosts.command(1, {.verb = host::JobCommand::Verb::cancel}).value().count == 300);
}

TEST_CASE("jobs are worked off while the disks of all holders are full", "[sim]") {
    QueueHosts hosts(ethernet(3, base_seed()));
    hosts.create(0, {.name = QueueHosts::kQueue,
                     .topics = {"jobs/*"},
                     .holders = {{hosts.network().node(1).id, hosts.network().node(2).id}}});
    for (const std::size_t host : {2U, 1U}) {
        hosts.network().run_for(3s);
        hosts.publish(0, {});
        hosts.network().run_for(3s);
        hosts.disk(host).has_room = false;
    }
    hosts.add_worker({.host = 2});
    hosts.network().run_for(20s);
    CHECK(std::ranges::count_if(hosts.jobs,
                                [](const auto& job) { return job.confirmed.has_value(); }) == 2);
}

TEST_CASE("a publisher that has not heard of a pattern calls none of its jobs done", "[sim]") {
    QueueHosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    hosts.create(0);
    hosts.add_worker({.host = 2});
    network.run_for(2s);
    network.partition({{0, 1}, {2}});
    hosts.create(0, {QueueHosts::kQueue, {"new/*"}});
    network.run_for(10s);
    hosts.publish(2, {});
    network.run_for(1s);
    const bool shares_stream = GENERATE(false, true);
    const auto stream_of = [](std::string_view topic) {
        return host::job_stream_of({}, 0, false, topic);
    };
    std::string topic = "new/a";
    for (int i = 0; shares_stream && stream_of(topic) != stream_of(QueueHosts::kTopic); ++i)
        topic = "new/" + std::to_string(i);
    network.publish(2, topic, bytes_of("no job here"));
    network.run_for(1s);
    hosts.publish(2, {});
    network.run_for(1s);
    network.heal();
    network.run_for(30s);
    for (std::size_t host = 0; host < 3; ++host) CHECK(hosts.stored(host).waiting == 1);
}

TEST_CASE("holders that hear of a pattern late find its jobs in batches that they have", "[sim]") {
    QueueHosts hosts(ethernet(4, base_seed()));
    Network& network = hosts.network();
    const std::size_t unaware = 3;
    network.run_for(30s);
    network.partition({{0, 1, 2}, {unaware}});
    hosts.create(0);
    network.run_for(10s);
    REQUIRE(hosts.holders(0).size() == 3);
    network.partition({{0}, {1, 2}, {unaware}});
    hosts.create(0, {QueueHosts::kQueue, {"new/*"}});
    network.run_for(1s);
    for (int i = 0; i < 10; ++i)
        for (const char* const topic : {"jobs/a", "new/a"})
            network.publish(unaware, topic, bytes_of(topic + std::to_string(i)));
    network.run_for(1s);
    network.partition({{0}, {1, 2, unaware}});
    REQUIRE(network.run_until(
        [&] { return hosts.stored(1).waiting == 10 && hosts.stored(2).waiting == 10; }, 30s));
    // After two minutes the messages have expired, and only the other holders can bring the other
    // jobs.
    const bool stays_away = GENERATE(false, true);
    if (stays_away) {
        network.partition({{0, 1, unaware}, {2}});
        network.run_for(2min);
    }
    network.heal();
    network.run_for(30s);
    for (std::size_t host = 0; host < 3; ++host) CHECK(hosts.stored(host).waiting == 20);
}

}  // namespace
}  // namespace hearsay::sim
