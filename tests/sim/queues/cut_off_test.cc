// What workers with default settings do when their host is suddenly left in a minority.
#include <numeric>

#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/lease_workers.h"

namespace hearsay::sim {
namespace {

// Each host has a worker, and the backlog lasts for half a minute.
struct BusyQueue {
    explicit BusyQueue(std::size_t size) : hosts(ethernet(size, base_seed())) {
        hosts.create(0);
        network.run_for(2s);
        for (std::size_t job = 0; job < 30 * size; ++job) workers.publish(0, 1s);
        network.run_for(1s);
        for (const std::size_t host : network.running()) on.push_back(&workers.add({.host = host}));
        network.run_for(2500ms);
    }
    std::size_t starts_on(const std::vector<std::size_t>& some) const {
        return std::accumulate(
            some.begin(), some.end(), std::size_t{0},
            [&](std::size_t sum, std::size_t host) { return sum + on.at(host)->starts; });
    }
    std::size_t starts_within(Duration time, const std::vector<std::size_t>& some) {
        const std::size_t before = starts_on(some);
        network.run_for(time);
        return starts_on(some) - before;
    }
    void split_off(const std::vector<std::size_t>& some) {
        std::vector<std::size_t> rest = network.running();
        for (const std::size_t host : some) std::erase(rest, host);
        network.partition({some, rest});
    }

    QueueHosts hosts;
    Network& network = hosts.network();
    LeaseWorkers workers{hosts};
    std::vector<LeaseWorkers::Worker*> on;
};

TEST_CASE("a minority repeats only the jobs that it was running", "[sim][cut_off]") {
    const auto [size, count] =
        GENERATE(table<std::size_t, std::size_t>({{3, 1}, {4, 1}, {5, 1}, {5, 2}}));
    // Each host is in the minority once, and so is the coordinator.
    for (std::size_t first = 0; first < size; first += count) {
        CAPTURE(size, count, first);
        BusyQueue queue(size);
        std::vector<std::size_t> minority{first, (first + 1) % size};
        minority.resize(count);
        queue.split_off(minority);
        CHECK(queue.starts_within(70s, minority) == 0);
        CHECK(queue.workers.count_done() == 30 * size);
        for (const std::size_t host : queue.network.running())
            CHECK(queue.hosts.describe(host).withheld_here.empty() ==
                  (std::ranges::count(minority, host) == 0));
        queue.network.heal();
        queue.network.run_for(20s);
        CHECK(queue.workers.count_starts() <= 30 * size + count);
        for (const std::size_t host : minority)
            CHECK(queue.hosts.describe(host).withheld_here.empty());
    }
}

TEST_CASE("the survivor of three goes on after five minutes, or when the queue is resumed",
          "[sim][cut_off]") {
    BusyQueue queue(3);
    queue.network.kill(1);
    queue.network.kill(2);
    CHECK(queue.starts_within(1min, {0}) == 0);
    if (GENERATE(false, true)) {
        REQUIRE(!queue.hosts.queues(0).set_paused(QueueHosts::kQueue, false));
        queue.hosts.wake(0);
    } else {
        CHECK(queue.starts_within(235s, {0}) == 0);
        queue.network.run_for(5s);
    }
    CHECK(queue.starts_within(20s, {0}) >= 19);
}

TEST_CASE("a job that is published before its host notices the outage runs there",
          "[sim][cut_off]") {
    BusyQueue queue(3);
    queue.split_off({0});
    queue.network.run_for(100ms);
    queue.workers.publish(0, 1ms);
    CHECK(queue.starts_within(20s, {0}) == 1);
    CHECK(queue.hosts.jobs.back().confirmed);
}

TEST_CASE("a worker that starts in a minority leaves the backlog alone too", "[sim][cut_off]") {
    QueueHosts hosts(ethernet(5, base_seed()));
    Network& network = hosts.network();
    hosts.create(0, {.name = QueueHosts::kQueue,
                     .topics = {"jobs/*"},
                     .holders = {{network.node(0).id, network.node(1).id}}});
    network.run_for(2s);
    hosts.publish(0, {});
    network.run_for(1s);
    network.partition({{0, 4}, {1, 2, 3}});
    network.run_for(30s);
    hosts.add_worker({.host = 4});
    network.run_for(30s);
    CHECK(hosts.jobs[0].starts.empty());
}

TEST_CASE("half of the hosts go on, and so do those that lose the others gradually",
          "[sim][cut_off]") {
    const std::string loss = GENERATE("half", "gradual", "clean");
    CAPTURE(loss);
    BusyQueue queue(loss == "half" ? 4 : 3);
    const std::size_t last = queue.network.size() - 1;
    loss == "clean" ? queue.hosts.stop_and_wait(last) : queue.network.kill(last);
    if (loss == "gradual") queue.network.run_for(16s);
    loss == "clean" ? queue.hosts.stop_and_wait(last - 1) : queue.network.kill(last - 1);
    CHECK(queue.starts_within(15s, {0}) >= 7);
}

TEST_CASE("a queue that has lost none of its hosts goes on in a minority", "[sim][cut_off]") {
    QueueHosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    hosts.create(
        0, {.name = QueueHosts::kQueue, .topics = {"jobs/*"}, .holders = {{network.node(0).id}}});
    network.run_for(2s);
    hosts.publish(0, {.delay = 20s});
    hosts.add_worker({});
    network.run_for(2s);
    network.partition({{0}, {1, 2}});
    network.run_for(20s);
    CHECK(hosts.jobs[0].confirmed);
}

TEST_CASE("the coordinator's check of its contact slows no backlog", "[sim][cut_off]") {
    QueueHosts hosts(ethernet(GENERATE(3U, 5U), base_seed()));
    LeaseWorkers workers(hosts);
    hosts.create(0);
    hosts.network().run_for(2s);
    for (int job = 0; job < 300; ++job) workers.publish(0, 1ms);
    hosts.network().run_for(2s);
    workers.add({.host = hosts.holders(0).front()});
    hosts.network().run_for(2s);
    CHECK(hosts.jobs.back().starts.at(0) - hosts.jobs[99].starts.at(0) < 225ms);  // 1.1 ms each
}

}  // namespace
}  // namespace hearsay::sim
