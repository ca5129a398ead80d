// What queues, keys and jobs that have nothing to do cost the others, in visits, turns and bytes.
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/key_rules.h"

namespace hearsay::sim {
namespace {

void add_idle_queues(QueueHosts& hosts, std::size_t count) {
    for (std::size_t number = 0; number < count; ++number) {
        const std::string name = "idle" + std::to_string(number);
        hosts.create(0, {name, {name + "/*"}});
    }
    hosts.network().run_for(1min);
}

TEST_CASE("idle queues of one host are not visited, and take no turn", "[sim][idle]") {
    const auto count_turns = [](std::size_t queues) {
        QueueHosts hosts(ethernet(1, base_seed()));
        add_idle_queues(hosts, queues);
        const std::uint64_t visits = hosts.queues(0).count_visits();
        std::size_t turns = 0;
        hosts.on_turn = [&](std::size_t, Daemon&) { ++turns; };
        hosts.network().run_for(5min);
        CHECK(hosts.queues(0).count_visits() == visits);
        return turns;
    };
    CHECK(count_turns(64) == count_turns(1));
}

TEST_CASE("a job makes its hosts visit no idle queue", "[sim][idle]") {
    const auto count_visits = [](std::size_t idle_queues) {
        QueueHosts hosts(ethernet(3, base_seed()));
        hosts.create(0);
        hosts.add_worker({.host = 1});
        add_idle_queues(hosts, idle_queues);
        const auto count_during = [&](bool publishes) {
            const auto count = [&] {
                return hosts.queues(0).count_visits() + hosts.queues(1).count_visits();
            };
            const std::uint64_t before = count();
            for (int i = 0; i < 200; ++i) {
                if (publishes) hosts.publish(0, {});
                hosts.network().run_for(50ms);
            }
            return count() - before;
        };
        const std::uint64_t idle = count_during(false);
        CHECK(idle < 20);  // the worker's host asks for jobs every ten seconds
        const std::uint64_t busy = count_during(true);
        CHECK(hosts.jobs.back().confirmed.has_value());
        return busy - idle;
    };
    CHECK(count_visits(63) <= count_visits(0) * 11 / 10);
}

TEST_CASE("a queue that has rested takes its next job from the flood at once", "[sim][idle]") {
    QueueHosts hosts(ethernet(2, base_seed()));
    hosts.create(0);
    add_idle_queues(hosts, 2);
    for (int i = 0; i < 50; ++i) hosts.publish(0, {});
    hosts.network().run_for(1min);
    // A new queue makes the watch go back.
    if (GENERATE(false, true)) hosts.create(1, {"new", {"new/*"}});
    hosts.publish(0, {.topic = "idle1/a"});
    hosts.network().run_for(host::Replicator::kFloodLead / 2);
    CHECK(hosts.jobs.back().copies == 2);
}

TEST_CASE("keys with more batches than a window keeps fetch each job at most twice",
          "[sim][idle][keys]") {
    constexpr std::size_t kKeys = 200;
    constexpr std::size_t kJobs = 12;
    constexpr std::size_t kSize = 10'000;
    static_assert(kKeys * kJobs * kSize > host::JobWindow::kBytesMax);
    QueueHosts hosts(ethernet(2, base_seed()));
    Network& network = hosts.network();
    host::QueueOrder order{QueueHosts::kQueue, {"jobs/*"}};
    order.settings["keyed"] = 1;
    order.holders = {{network.node(0).id}};
    hosts.create(0, order);
    network.run_for(3s);
    for (std::size_t key = 0; key < kKeys; ++key) {
        hosts.publish_together(
            0, std::vector(kJobs, QueueHosts::Job{.size = kSize, .job_key = std::to_string(key)}));
        network.run_for(50ms);
    }
    const auto received = [&] {
        return network.engine(1).counters()[gossip::Counter::bytes_received];
    };
    const std::uint64_t before = received();
    hosts.add_worker({.host = 1, .limit = 64});
    for (int i = 0; i < 60 && hosts.stored(0).jobs() > 0; ++i) network.run_for(1s);
    CHECK(hosts.stored(0).done == kKeys * kJobs);
    judge_order(hosts);
    CHECK(received() - before < kKeys * kJobs * kSize * 22 / 10);
}

}  // namespace
}  // namespace hearsay::sim
