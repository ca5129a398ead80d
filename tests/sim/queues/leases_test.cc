// Running jobs over restarts and outages, and what one job or worker may do to the others.
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/lease_workers.h"

namespace hearsay::sim {
namespace {

struct LeaseScene {
    explicit LeaseScene(std::size_t count) : hosts(ethernet(count, base_seed())) {
        hosts.create(0);
        network.run_for(1s);
    }
    void publish(std::size_t count, Duration time, const QueueHosts::Job& job = {}) {
        for (; count > 0; --count) workers.publish(0, time, job);
    }
    // One job of that length runs on the worker, and each other host has an idle worker.
    LeaseWorkers::Worker& start_job(Duration time, LeaseWorkers::Worker options) {
        LeaseWorkers::Worker& worker = workers.add(std::move(options));
        publish(1, time);
        network.run_for(2s);
        REQUIRE(worker.starts == 1);
        for (const std::size_t host : network.running())
            if (host != worker.host) workers.add({.host = host});
        network.run_for(1s);
        return worker;
    }
    void cut_off(std::size_t host) {
        network.partition({{host}, {(host + 1) % 3, (host + 2) % 3}});
    }
    std::size_t starts_after(Duration time) {
        network.run_for(time);
        return workers.count_starts();
    }

    QueueHosts hosts;
    Network& network = hosts.network();
    LeaseWorkers workers{hosts};
};

TEST_CASE("a running job is listed with its lease, also over a restart", "[sim][leases]") {
    LeaseScene scene(3);
    scene.start_job(1min, {.host = 1});
    std::set<std::uint64_t> since;
    const auto check_listing = [&] {
        CHECK(scene.starts_after(3s) == 1);
        for (const std::size_t host : scene.network.running()) {
            const auto leases = scene.hosts.command(host, {.query = {.limit = 10}}).value().leases;
            REQUIRE(leases.size() == 1);
            CHECK(leases[0].host == scene.network.node(1).id);
            CHECK(leases[0].worker == "tester");
            CHECK(leases[0].attempts == 1);
            since.insert(leases[0].since_ms);
            CHECK(scene.hosts.describe(host).counts.value().waiting == 1);
        }
    };
    check_listing();
    for (const std::size_t host : {1U, 2U}) {
        scene.hosts.stop_and_wait(host);
        check_listing();
        scene.network.restart(host);
        check_listing();
    }
    CHECK(since.size() == 1);
}

TEST_CASE("a parked job moves after its timeout, whatever its host's clock says", "[sim][leases]") {
    LeaseScene scene(2);
    scene.network.set_clock_offset(1, GENERATE(0, 15'000, -15'000));
    LeaseWorkers::Worker& worker = scene.start_job(45s, {.host = 1});
    scene.hosts.stop_and_wait(1);
    CHECK(scene.starts_after(28s) == 1);
    CHECK(scene.starts_after(4s) == 2);
    CHECK(scene.hosts.jobs[0].unflagged_starts == 1);
    // The first worker is late, but its success counts.
    worker.reconnects_after = 3s;
    scene.network.restart(1);
    CHECK(scene.starts_after(15s) == 2);
    CHECK(worker.refusals == 1);
    CHECK(scene.hosts.stored(0).done == 1);
}

TEST_CASE("the id of a job stays taken if it was confirmed out of the holders' reach",
          "[sim][leases]") {
    LeaseScene scene(4);
    const std::vector<std::size_t> holders = scene.hosts.holders(0);
    std::size_t other = 0;
    while (std::ranges::count(holders, other) > 0) ++other;
    scene.workers.add({.host = other});
    scene.publish(1, 15s, {.key = "once"});
    REQUIRE(scene.starts_after(2s) == 1);
    scene.network.partition({{other}, holders});
    scene.network.run_for(30s);
    scene.network.heal();
    REQUIRE(
        scene.network.run_until([&] { return scene.hosts.stored(holders[0]).done == 1; }, 1min));
    scene.publish(1, 1ms, {.key = "once"});
    CHECK(scene.starts_after(5s) == 1);
}

TEST_CASE("a blocking worker has all of its timeout to notice a restart", "[sim][leases]") {
    LeaseScene scene(2);
    scene.start_job(5min, {.host = 1, .blocks_for = 10min}).reconnects_after = 290s;
    scene.hosts.stop_and_wait(1);
    scene.network.restart(1);
    CHECK(scene.starts_after(6min) == 1);
    CHECK(scene.hosts.stored(0).done == 1);
}

TEST_CASE("a worker resumes after a crash or a long stop, though another connects first",
          "[sim][leases]") {
    LeaseScene scene(1);
    scene.start_job(2min, {}).reconnects_after = 3s;
    scene.workers.add({});
    GENERATE(true, false) ? scene.network.kill(0) : scene.hosts.stop_and_wait(0);
    scene.network.run_for(1min);
    scene.network.restart(0);
    CHECK(scene.starts_after(1min) == 1);
    CHECK(scene.hosts.stored(0).done == 1);
}

TEST_CASE("a job outlasts a crash that comes just after it was resumed", "[sim][leases]") {
    // The lease file is saved at a start, and then at most once a second.
    const Duration resumed_after = GENERATE(200ms, 950ms);
    const Duration down_for = GENERATE(0s, 10s);
    const Duration resumed_again_after = GENERATE(1ms, 20ms, 200ms, 2000ms);
    CAPTURE(resumed_after / 1ms, down_for / 1ms, resumed_again_after / 1ms);
    LeaseScene scene(3);
    LeaseWorkers::Worker& worker =
        scene.start_job(1min, {.host = 1, .grace = 10min, .reconnects_after = resumed_after});
    scene.hosts.stop_and_wait(1);
    scene.network.restart(1);
    scene.network.run_for(resumed_after + 600ms);
    scene.network.kill(1);
    worker.reconnects_after = resumed_again_after;
    scene.network.run_for(down_for);
    scene.network.restart(1);
    CHECK(scene.starts_after(70s) == 1);
    CHECK(worker.refusals == 0);
    CHECK(scene.hosts.stored(0).done == 1);
}

TEST_CASE("jobs that a worker does not resume are free at once", "[sim][leases]") {
    LeaseScene scene(1);
    LeaseWorkers::Worker& worker = scene.start_job(1min, {.limit = 2});
    scene.publish(1, 1min);
    REQUIRE(scene.starts_after(1s) == 2);
    scene.hosts.stop_and_wait(0);
    worker.jobs.erase(worker.jobs.begin());
    scene.network.restart(0);
    CHECK(scene.starts_after(4s) == 3);
}

TEST_CASE("an outage starts a job elsewhere only after its grace", "[sim][leases]") {
    LeaseScene scene(3);
    const std::size_t host = GENERATE(0U, 1U, 2U);  // one of them coordinates
    scene.start_job(10min, {.host = host, .grace = 50s});
    scene.cut_off(host);
    CHECK(scene.starts_after(15s) == 1);
    scene.network.heal();
    CHECK(scene.starts_after(20s) == 1);
    scene.network.kill(host);
    CHECK(scene.starts_after(50s) == 1);
    CHECK(scene.starts_after(6s) == 2);
}

TEST_CASE("a cancelled job is ended only on request, also if its daemon was away",
          "[sim][leases]") {
    const bool stops = GENERATE(true, false);
    const bool is_away = GENERATE(true, false);
    LeaseScene scene(2);
    const LeaseWorkers::Worker& worker = scene.start_job(1min, {.host = 1});
    if (is_away) scene.hosts.stop_and_wait(1);
    CHECK(scene.hosts
              .command(0, {.verb = host::JobCommand::Verb::cancel,
                           .query = {.ids = {scene.hosts.jobs[0].id.value()}},
                           .stops = stops})
              .value()
              .running == 1);
    if (is_away) scene.network.restart(1);
    CHECK(scene.starts_after(3s) == 1);
    CHECK(worker.cancellations == (stops ? 1 : 0));
    for (const std::size_t host : {0U, 1U}) CHECK(scene.hosts.describe(host).running == 0);
}

TEST_CASE("a host that is cut off leaves the backlog alone, and does its own jobs",
          "[sim][leases]") {
    LeaseScene scene(3);
    const std::size_t host = GENERATE(0U, 1U, 2U);
    std::vector<LeaseWorkers::Worker*> workers;
    for (const std::size_t each : scene.network.running())
        workers.push_back(&scene.workers.add({.host = each, .cut_off_wait = 20s}));
    scene.publish(host == 0 ? 2 * host::JobWindow::kReadyMin + 100 : 100, 300ms);
    scene.network.run_for(2s);
    const std::size_t before = workers[host]->starts;
    REQUIRE(before > 0);
    scene.cut_off(host);
    scene.network.run_for(10s);
    scene.workers.publish(host, 1ms);
    scene.network.run_for(9s);
    CHECK(scene.hosts.jobs.back().confirmed);
    CHECK(workers[host]->starts <= before + 2);  // one grant may have been under way
    CHECK(workers[(host + 1) % 3]->starts > before + 20);
    scene.network.run_for(8s);
    CHECK(workers[host]->starts > before + 5);
}

TEST_CASE("a host is not cut off by clean stops, nor by the crash of its only peer",
          "[sim][leases]") {
    const std::size_t count = GENERATE(2U, 3U);
    LeaseScene scene(count);
    scene.workers.add({.cut_off_wait = Duration::max()});
    scene.publish(10, 1s);
    scene.network.run_for(2s);
    if (count == 3) scene.hosts.stop_and_wait(2);
    scene.network.kill(1);
    CHECK(scene.starts_after(15s) == 10);
}

TEST_CASE("retries go behind the jobs that were due before them", "[sim][leases]") {
    LeaseScene scene(1);
    scene.publish(100, 100ms, {.failures = 35});
    scene.publish(1, 1ms);
    scene.workers.add({});
    REQUIRE(scene.network.run_until([&] { return scene.workers.count_done() == 1; }, 2min));
    CHECK(scene.workers.count_starts() <= 102);
}

TEST_CASE("bad jobs beside a long one throttle no healthy worker", "[sim][leases]") {
    LeaseScene scene(2);
    const std::uint64_t limit = GENERATE(1U, 4U);
    scene.start_job(10min, {.limit = limit});
    scene.publish(200, 5ms, {.failures = 35});
    scene.publish(1, 1ms);
    scene.network.run_for(4s);
    CHECK(scene.workers.count_done() == 1);
}

TEST_CASE("a worker is throttled once another does a job that it has failed", "[sim][leases]") {
    LeaseScene scene(2);
    const std::uint64_t attempts = GENERATE(1U, 35U);
    scene.workers.add({.attempts = attempts});
    const auto& broken =
        scene.workers.add({.host = GENERATE(0U, 1U), .attempts = attempts, .is_broken = true});
    scene.network.run_for(1s);
    scene.publish(1000, 50ms);
    scene.network.run_for(15s);
    CHECK(broken.starts < 200);
    CHECK(scene.hosts.describe(broken.host).broken_here == 1);
}

TEST_CASE("a broken worker uses up no job while the healthy one is busy", "[sim][leases]") {
    LeaseScene scene(1);
    scene.start_job(10s, {.attempts = 2});
    scene.workers.add({.limit = 8, .attempts = 2, .is_broken = true});
    scene.publish(50, 1ms);
    scene.network.run_for(15s);
    CHECK(scene.workers.count_done() == 51);
}

TEST_CASE("a job whose worker was killed twice holds up no other, and gets its turn",
          "[sim][leases]") {
    LeaseScene scene(1);
    scene.publish(1, 10min);
    for (std::size_t kills = 1; kills <= 2; ++kills) {
        LeaseWorkers::Worker& worker = scene.workers.add({.limit = 16});
        REQUIRE(scene.starts_after(2s) == kills);
        scene.workers.kill(worker);
    }
    scene.workers.add({.limit = 16});
    if (GENERATE(true, false)) scene.network.run_for(5s);  // the suspect starts first
    if (GENERATE(true, false)) scene.publish(1, 1h);       // the worker is never idle
    for (int second = 0; second < 85; ++second) {
        scene.publish(1, 3s);
        scene.network.run_for(1s);
        if (second < 55 || second > 80) REQUIRE(scene.hosts.jobs.back().starts.size() == 1);
    }
    CHECK(scene.hosts.jobs[0].starts.size() == 3);
}

TEST_CASE("a worker with fewer attempts fails no job that it has not run", "[sim][leases]") {
    LeaseScene scene(2);
    const bool has_crashed = GENERATE(true, false);
    auto& first = scene.workers.add({.host = 1, .limit = 50, .is_broken = !has_crashed});
    scene.publish(50, 3s);
    REQUIRE(scene.starts_after(2s) >= 50);
    has_crashed ? scene.network.kill(1) : scene.workers.kill(first);
    scene.workers.add({.limit = 50, .attempts = 1});
    scene.network.run_for(10s);
    CHECK(scene.workers.count_done() == 50);
}

TEST_CASE("a prefetched job keeps its attempt when its worker or its host fails", "[sim][leases]") {
    using enum host::JobStarts;
    const host::JobStarts tells = GENERATE(one_by_one, in_order, on_arrival);
    const bool host_fails = GENERATE(true, false);
    CAPTURE(tells, host_fails);
    LeaseScene scene(2);
    auto& first = scene.workers.add(
        {.host = 1, .limit = 4, .runs_at_once = 1, .attempts = 1, .tells = tells});
    scene.publish(4, 3s);
    REQUIRE(scene.starts_after(2s) == 1);
    host_fails ? scene.network.kill(1) : scene.workers.kill(first);
    scene.workers.add({.limit = 4, .attempts = 1});
    scene.network.run_for(30s);
    // Such a worker may not have started even its oldest job.
    const std::size_t failed = tells == in_order ? 0 : 1;
    CHECK(scene.workers.count_done() == 4 - failed);
    CHECK(scene.hosts.stored(0).failed == failed);
}

TEST_CASE("a job that kills its workers from behind another uses up its attempts",
          "[sim][leases]") {
    LeaseScene scene(1);
    scene.publish(2, 1h);
    // The first two kills are given back, and then each job runs alone.
    for (int kills = 0; kills < 2 + 2 * 5; ++kills) {
        auto& worker =
            scene.workers.add({.limit = 4, .attempts = 5, .tells = host::JobStarts::in_order});
        scene.network.run_for(40s);
        scene.workers.kill(worker);
    }
    scene.network.run_for(1s);
    CHECK(scene.hosts.stored(0).failed == 2);
    for (const QueueHosts::Job& job : scene.hosts.jobs) CHECK(job.starts.size() <= 5 + 2);
}

TEST_CASE("each host fetches about the jobs that it runs", "[sim][leases]") {
    constexpr std::size_t kJobs = 60;
    constexpr std::size_t kSize = 50'000;
    LeaseScene scene(7);
    const std::vector<std::size_t> holders = scene.hosts.holders(0);
    for (const std::size_t host : scene.network.running())
        if (std::ranges::count(holders, host) == 0) scene.workers.add({.host = host});
    // The delay keeps the traffic of publishing apart.
    for (std::size_t job = 0; job < kJobs; ++job) {
        scene.publish(1, 300ms, {kSize, 5s});
        scene.network.run_for(50ms);
    }
    scene.network.run_for(2s);
    const std::uint64_t before = scene.network.traffic().bytes;
    const bool loses_holders = GENERATE(false, true);  // which is followed by copying
    if (loses_holders) {
        scene.network.run_for(500ms);
        scene.network.kill(holders.at(1));
        scene.network.kill(holders.at(2));
    }
    REQUIRE(scene.network.run_until([&] { return scene.workers.count_done() == kJobs; }, 15s));
    CHECK(scene.workers.count_starts() == kJobs);
    if (!loses_holders) CHECK(scene.network.traffic().bytes - before < 2 * kJobs * kSize);
}

}  // namespace
}  // namespace hearsay::sim
