// Jobs with one id that several hosts publish at the same moment.
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/lease_workers.h"

namespace hearsay::sim {
namespace {

struct TwinQueue {
    explicit TwinQueue(std::size_t size) : hosts(ethernet(size, base_seed())) {
        hosts.create(0);
        network.run_for(3s);
    }
    void add_workers(std::optional<std::uint64_t> attempts = {}) {
        for (const std::size_t host : network.running())
            workers.add({.host = host, .limit = 8, .attempts = attempts});
        network.run_for(2s);
    }
    void publish_everywhere(const std::string& key, Duration time = 1ms, std::size_t failures = 0) {
        for (const std::size_t host : network.running())
            workers.publish(host, time, {.key = key, .failures = failures});
    }
    void check_stored(std::uint64_t waiting, std::uint64_t failed) {
        for (const std::size_t host : network.running()) {
            CHECK(hosts.stored(host).waiting == waiting);
            CHECK(hosts.stored(host).failed == failed);
        }
    }

    QueueHosts hosts;
    Network& network = hosts.network();
    LeaseWorkers workers{hosts};
};

TEST_CASE("of twins from all hosts one starts, and without a noticeable wait", "[sim][twins]") {
    TwinQueue queue(GENERATE(2U, 3U, 5U));
    queue.add_workers();
    for (int round = 0; round < 100; ++round) {
        queue.publish_everywhere(std::to_string(round));
        queue.network.run_for(100ms);
    }
    queue.network.run_for(20s);
    CHECK(queue.workers.count_starts() == 100);
    for (const QueueHosts::Job& job : queue.hosts.jobs)
        if (!job.starts.empty()) CHECK(job.starts.front() - job.published < 100ms);
    queue.check_stored(0, 0);
}

TEST_CASE("all holders keep the twin that runs or has failed, and no other", "[sim][twins]") {
    TwinQueue queue(3);
    queue.add_workers(1);
    for (int round = 0; round < 10; ++round) {
        queue.publish_everywhere("long " + std::to_string(round), 10min);
        queue.publish_everywhere("bad " + std::to_string(round), 1ms, 1);
        queue.network.run_for(30ms);
    }
    queue.network.run_for(1min);
    queue.check_stored(10, 10);
    for (const std::size_t host : queue.network.running()) {
        queue.hosts.stop_and_wait(host);
        queue.network.restart(host);
        queue.network.run_for(40s);
    }
    CHECK(queue.workers.count_starts() == 20);
}

TEST_CASE("a job with an id reaches the workers of any one host at once", "[sim][twins]") {
    TwinQueue queue(4);
    queue.workers.add({.host = GENERATE(0U, 1U, 2U, 3U), .limit = 8});
    queue.network.run_for(2s);
    for (std::size_t number = 0; number < 200; ++number) {
        queue.workers.publish(number % 4, 1ms, {.key = std::to_string(number)});
        queue.network.run_for(20ms);
    }
    queue.network.run_for(1s);
    for (const QueueHosts::Job& job : queue.hosts.jobs) {
        REQUIRE(job.starts.size() == 1);
        CHECK(job.starts.front() - job.published < 100ms);
    }
}

TEST_CASE("twins start once when any holder has just crashed", "[sim][twins]") {
    TwinQueue queue(3);
    queue.add_workers();
    queue.network.kill(GENERATE(0U, 1U, 2U));
    queue.publish_everywhere("nightly", 1min);
    queue.network.run_for(8s);
    CHECK(queue.workers.count_starts() == 1);
    queue.network.run_for(2min);
    CHECK(queue.workers.count_starts() == 1);
}

TEST_CASE("each side of a partition runs one twin", "[sim][twins]") {
    TwinQueue queue(4);
    queue.add_workers();
    const std::size_t alone = GENERATE(0U, 1U, 2U, 3U);
    std::vector<std::size_t> rest = queue.network.running();
    std::erase(rest, alone);
    queue.network.partition({{alone}, rest});
    queue.publish_everywhere("nightly");
    queue.network.run_for(8s);
    CHECK(queue.hosts.jobs.at(alone).starts.size() == 1);
    CHECK(queue.workers.count_starts() == 2);
    queue.network.heal();
    queue.network.run_for(1min);
    CHECK(queue.workers.count_starts() == 2);
    queue.check_stored(0, 0);
}

TEST_CASE("a side of a partition without a worker drops its twin afterwards", "[sim][twins]") {
    TwinQueue queue(3);
    queue.workers.add({.host = 1});
    queue.network.run_for(2s);
    queue.network.partition({{0}, {1, 2}});
    queue.publish_everywhere("nightly");
    queue.network.run_for(30s);
    queue.network.heal();
    queue.network.run_for(1min);
    CHECK(queue.workers.count_starts() == 1);
    queue.check_stored(0, 0);
}

TEST_CASE("a holder that boots alone runs its own job with an id", "[sim][twins]") {
    TwinQueue queue(3);
    queue.add_workers();
    queue.hosts.stop_and_wait(0);
    queue.network.partition({{0}, {1, 2}});
    queue.network.restart(0);
    queue.network.run_for(1s);
    queue.workers.publish(0, 1ms, {.key = "own"});
    queue.network.run_for(10s);
    CHECK(queue.workers.count_done() == 1);
}

TEST_CASE("a job with an id that is done does not make the last holder wait at its start",
          "[sim][twins]") {
    const auto works_alone = [](std::size_t host, const std::string& key) {
        TwinQueue queue(2);
        queue.add_workers();
        queue.workers.publish(0, 1ms, {.key = key});
        queue.workers.publish(0, 1ms, {.delay = 4s});
        queue.network.run_for(2s);
        queue.hosts.stop(1 - host);
        queue.hosts.stop(host);
        queue.network.run_for(3s);
        queue.network.restart(host);
        queue.network.run_for(12s);
        return queue.workers.count_done() == 2;
    };
    REQUIRE((works_alone(0, "") || works_alone(1, "")));
    for (const std::size_t host : {0U, 1U}) CHECK(works_alone(host, "id") == works_alone(host, ""));
}

TEST_CASE("a twin of a job that is cancelled at once does not wait for ever", "[sim][twins]") {
    TwinQueue queue(3);
    queue.publish_everywhere("nightly");
    queue.network.run_for(20ms);
    queue.hosts.command(GENERATE(0U, 1U, 2U), {.verb = host::JobCommand::Verb::cancel});
    queue.add_workers();
    queue.network.run_for(20s);
    queue.check_stored(0, 0);
}

// A job that is cancelled frees its id. Hosts 0 to 2 hold the queue, and host 3 does not.
struct FreedId {
    FreedId() {
        host::QueueOrder order{QueueHosts::kQueue, {"jobs/*"}};
        order.settings["keyed"] = is_keyed ? 1 : 0;
        order.holders.emplace();
        for (std::size_t host = 0; host < 3; ++host)
            order.holders->push_back(network.node(host).id);
        hosts.create(0, order);
        network.run_for(3s);
    }
    const QueueHosts::Job& publish(std::size_t host) {
        workers.publish(host, 1ms, {.key = "reminder", .job_key = is_keyed ? "k" : ""});
        REQUIRE(network.run_until([&] { return hosts.jobs.back().answered.has_value(); }, 15s));
        REQUIRE(hosts.jobs.back().copies > 0);
        return hosts.jobs.back();
    }
    void purge(std::size_t host) {
        REQUIRE(hosts.command(host, {.verb = host::JobCommand::Verb::cancel}).value().count > 0);
    }
    // Returns the numbers of the jobs that start once all hosts run.
    std::vector<std::size_t> work_off() {
        for (std::size_t host = 0; host < 4; ++host)
            if (!network.is_running(host)) network.restart(host);
        network.run_for(10s);
        for (std::size_t host = 0; host < 4; ++host) workers.add({.host = host});
        network.run_for(40s);
        std::vector<std::size_t> started;
        for (std::size_t number = 0; number < hosts.jobs.size(); ++number)
            started.insert(started.end(), hosts.jobs[number].starts.size(), number);
        return started;
    }
    // Host 3 then keeps its copies, as only one holder has them.
    void leave_one_holder() {
        hosts.stop_and_wait(1);
        hosts.stop_and_wait(2);
        network.run_for(1s);
    }

    const bool is_keyed = GENERATE(false, true);
    QueueHosts hosts{ethernet(4, base_seed())};
    Network& network = hosts.network();
    LeaseWorkers workers{hosts};
};

TEST_CASE("a cancelled id is free on every host as soon as the reply comes", "[sim][twins]") {
    FreedId queue;
    queue.hosts.disk(2).sync_time = 50ms;
    for (std::size_t turn = 0; turn < 16; ++turn) {
        CHECK_FALSE(queue.publish(turn % 4).is_duplicate);
        queue.purge(turn / 4);
    }
    CHECK_FALSE(queue.publish(3).is_duplicate);
    CHECK(queue.work_off() == std::vector<std::size_t>{16});
}

TEST_CASE("a publisher's copy of a cancelled job does not swallow the next one", "[sim][twins]") {
    FreedId queue;
    queue.leave_one_holder();
    queue.publish(3);
    queue.hosts.stop_and_wait(3);
    queue.purge(0);
    if (GENERATE(false, true)) queue.hosts.stop_and_wait(0);
    queue.network.restart(3);
    const QueueHosts::Job& job = queue.publish(3);
    if (queue.network.is_running(0)) CHECK_FALSE(job.is_duplicate);
    queue.network.run_for(2min);  // the message expires
    CHECK(queue.work_off() == std::vector<std::size_t>{1});
}

TEST_CASE("a holder that has missed a cancellation does not swallow the next job", "[sim][twins]") {
    FreedId queue;
    queue.publish(0);
    queue.hosts.stop_and_wait(2);
    queue.purge(0);
    queue.hosts.stop_and_wait(1);
    queue.hosts.disk(0).sync_time = 300ms;
    queue.network.restart(2);
    queue.publish(2);
    CHECK(queue.work_off() == std::vector<std::size_t>{1});
}

TEST_CASE("a duplicate does not come back when its twin is cancelled", "[sim][twins]") {
    FreedId queue;
    queue.leave_one_holder();
    if (GENERATE(false, true)) queue.hosts.stop_and_wait(0);
    const QueueHosts::Job& first = queue.publish(3);
    CHECK(queue.publish(3).is_duplicate);
    const auto result = queue.hosts.command(
        3, {.verb = host::JobCommand::Verb::cancel, .query = {.ids = {first.id.value()}}});
    REQUIRE(result.value().count == 1);
    queue.network.run_for(2min);  // the messages expire
    CHECK(queue.work_off().empty());
}

TEST_CASE("a duplicate that a holder names after the reply does not come back", "[sim][twins]") {
    FreedId queue;
    queue.leave_one_holder();
    queue.hosts.stop_and_wait(0);
    queue.publish(3);
    CHECK(queue.publish(3).is_duplicate);
    queue.network.restart(0);
    queue.network.run_for(host::LocalQueue::kBootWaitMax + 10s);
    queue.purge(0);
    queue.network.run_for(2min);  // the messages expire
    CHECK(queue.work_off().empty());
}

TEST_CASE("a duplicate of a cancelled job does not come back with the flood", "[sim][twins]") {
    FreedId queue;
    const bool was_down = GENERATE(false, true);
    if (was_down) queue.hosts.stop_and_wait(2);
    queue.publish(0);
    CHECK(queue.publish(GENERATE(0U, 1U, 3U)).is_duplicate);
    queue.purge(GENERATE(0U, 1U));
    if (!was_down) queue.hosts.stop_and_wait(2);
    CHECK(queue.work_off().empty());
}

TEST_CASE("a duplicate that reaches a holder only after its cancellation does not run",
          "[sim][twins]") {
    FreedId queue;
    const std::size_t away = GENERATE(0U, 1U, 2U);
    const std::size_t publisher = GENERATE(true, false) ? 3 : (away + 1) % 3;
    const bool is_published_anew = GENERATE(false, true);
    CAPTURE(queue.is_keyed, away, publisher, is_published_anew);
    queue.publish(0);
    queue.network.run_for(1s);
    queue.network.partition({{away}, {(away + 1) % 3, (away + 2) % 3, 3}});
    queue.network.run_for(10s);
    CHECK(queue.publish(publisher).is_duplicate);
    queue.purge(away);
    queue.network.heal();
    queue.network.run_for(20s);
    if (is_published_anew) CHECK_FALSE(queue.publish(publisher).is_duplicate);
    CHECK(queue.work_off() == std::vector<std::size_t>(is_published_anew ? 1 : 0, 2));
}

TEST_CASE("one holder that has missed a cancellation does not end the next job for all",
          "[sim][twins]") {
    FreedId queue;
    if (queue.is_keyed) return;  // only the flood can bring that job to the others
    queue.publish(0);
    queue.network.run_for(1s);
    queue.network.partition({{2}, {0, 1, 3}});
    queue.network.run_for(10s);
    queue.purge(0);
    CHECK(queue.publish(2).is_duplicate);
    queue.network.heal();
    queue.network.run_for(20s);
    CHECK(queue.work_off() == std::vector<std::size_t>{1});
}

TEST_CASE("a cancellation ends the twins that all hosts have published at once", "[sim][twins]") {
    TwinQueue queue(4);
    for (std::size_t round = 0; round < 20; ++round) {
        queue.publish_everywhere(std::to_string(round));
        REQUIRE(queue.network.run_until(
            [&] {
                return std::ranges::all_of(queue.hosts.jobs, [](const QueueHosts::Job& job) {
                    return job.answered.has_value();
                });
            },
            10s));
        queue.hosts.command(round % 4, {.verb = host::JobCommand::Verb::cancel});
    }
    queue.add_workers();
    queue.network.run_for(20s);
    CHECK(queue.workers.count_starts() == 0);
    queue.check_stored(0, 0);
}

TEST_CASE("one of the twins that a host has stored without any holder runs", "[sim][twins]") {
    FreedId queue;
    queue.leave_one_holder();
    queue.hosts.stop_and_wait(0);
    for (int i = 0; i < 3; ++i) CHECK(queue.publish(3).is_duplicate == (i > 0));
    if (GENERATE(false, true)) {
        host::QueueOrder order{QueueHosts::kQueue};
        order.holders = {queue.network.node(3).id};
        queue.hosts.create(3, order);
    }
    queue.workers.add({.host = 3, .limit = 8});
    queue.network.run_for(5s);
    CHECK(queue.work_off() == std::vector<std::size_t>{0});
}

}  // namespace
}  // namespace hearsay::sim
