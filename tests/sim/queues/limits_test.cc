// The limits of a whole queue: that they are reached, and shared. routine_test.cc checks that they
// are never exceeded.
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/lease_workers.h"

namespace hearsay::sim {
namespace {

host::QueueOrder limited_queue(std::uint64_t max_running, double per_second) {
    return {.name = QueueHosts::kQueue,
            .topics = {"jobs/*"},
            .settings = {{"max_running", max_running},
                         {"max_rate", api::JobRate::from_per_second(per_second).per_day}}};
}

TEST_CASE("a backlog runs at the rate, and the hosts take turns", "[sim][limits]") {
    const double rate = GENERATE(2.0, 50.0, 400.0);
    QueueHosts hosts(ethernet(3, base_seed()));
    LeaseWorkers workers(hosts);
    hosts.create(0, limited_queue(0, rate));
    for (std::size_t host = 0; host < 3; ++host) workers.add({.host = host, .limit = 16});
    hosts.network().run_for(5s);
    for (int job = 0; job < 5 * rate; ++job) workers.publish(0, 1ms);
    hosts.network().run_for(1s);
    const std::size_t before = workers.count_starts();
    hosts.network().run_for(3s);
    const auto started = static_cast<double>(workers.count_starts() - before);
    CHECK(started >= 3 * rate * 0.97);
    CHECK(started <= 3.01 * rate + 1);
    for (const LeaseWorkers::Worker& worker : workers.all)
        CHECK(worker.starts >= workers.count_starts() / 5);
}

TEST_CASE("workers of other patterns on one host share a limit", "[sim][limits]") {
    QueueHosts hosts(ethernet(1, base_seed()));
    LeaseWorkers workers(hosts);
    hosts.create(0, limited_queue(1, 0));
    for (const char* const topic : {"jobs/a", "jobs/b"}) {
        workers.add({.limit = 8, .topics = {topic}});
        for (int job = 0; job < 50; ++job) workers.publish(0, 100ms, {.topic = topic});
    }
    hosts.network().run_for(3s);
    for (const LeaseWorkers::Worker& worker : workers.all) CHECK(worker.starts >= 10);
}

TEST_CASE("hosts that wait for a place seldom ask again", "[sim][limits]") {
    QueueHosts hosts(ethernet(3, base_seed()));
    LeaseWorkers workers(hosts);
    hosts.create(0, limited_queue(1, 0));
    for (std::size_t host = 0; host < 3; ++host) workers.add({.host = host});
    for (int job = 0; job < 10; ++job) workers.publish(0, 1h);
    hosts.network().run_for(5s);
    std::size_t turns = 0;
    hosts.on_turn = [&, work = hosts.on_turn](std::size_t host, Daemon& daemon) {
        ++turns;
        work(host, daemon);
    };
    hosts.network().run_for(10s);
    hosts.on_turn = nullptr;
    CHECK(workers.count_starts() == 1);
    CHECK(turns < 2000);
}

TEST_CASE("a new coordinator knows when the last job has started", "[sim][limits]") {
    QueueHosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    LeaseWorkers workers(hosts);
    hosts.create(0, limited_queue(0, 1.0 / 60));
    LeaseWorkers::Worker& first = workers.add({.host = 0});
    for (int job = 0; job < 2; ++job) workers.publish(0, 1ms);
    REQUIRE(network.run_until([&] { return workers.count_done() == 1; }, 10s));
    workers.kill(first);
    hosts.stop_and_wait(0);
    workers.add({.host = network.add_node(network.running())});
    REQUIRE(network.run_until([&] { return workers.count_done() == 2; }, 61s));
    const Duration apart = hosts.jobs[1].starts.at(0) - hosts.jobs[0].starts.at(0);
    CHECK(std::chrono::abs(apart) > 59s);
}

}  // namespace
}  // namespace hearsay::sim
