// Keyed queues: key_rules.h has the rules `alone` and `order`, which hold in every case here but
// where a partition or a crash suspends them. routine_test.cc has the routine stories.
#include "daemon/messaging/queues/job_batch.h"
#include "tests/catch.h"
#include "tests/sim/chaos/chaos.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/key_rules.h"

namespace hearsay::sim {
namespace {

struct KeyedQueue {
    // Hosts 0 to 2 are its holders.
    explicit KeyedQueue(std::size_t size, std::uint64_t seed = base_seed())
        : hosts(ethernet(size, seed)) {
        hold_on({0, 1, 2});
        workers.on_job = [this] { judge_alone(hosts, workers); };
        network.run_for(3s);
    }
    void hold_on(const std::vector<std::size_t>& holders) {
        host::QueueOrder order{QueueHosts::kQueue, {"jobs/*"}};
        order.settings["keyed"] = 1;
        order.holders.emplace();
        for (const std::size_t host : holders) order.holders->push_back(network.node(host).id);
        hosts.create(holders.front(), order);
    }
    void add_workers(std::optional<std::uint64_t> attempts = {}) {
        for (const std::size_t host : network.running())
            workers.add({.host = host, .limit = 8, .attempts = attempts});
        network.run_for(2s);
    }
    // Waits for the reply.
    QueueHosts::Job& publish(std::size_t host, QueueHosts::Job job, Duration time = 1ms) {
        const std::size_t number = hosts.jobs.size();
        workers.publish(host, time, std::move(job));
        REQUIRE(hosts.jobs.size() == number + 1);
        REQUIRE(network.run_until([&] { return hosts.jobs[number].answered.has_value(); }, 15s));
        return hosts.jobs[number];
    }
    void finish(Duration patience = 2min) {
        const auto is_done = [](const QueueHosts::Job& job) {
            return job.confirmed || job.copies == 0;
        };
        for (const Instant end = network.time() + patience;
             network.time() < end && !std::ranges::all_of(hosts.jobs, is_done);)
            network.run_for(200ms);
        CHECK(std::ranges::all_of(hosts.jobs, is_done));
    }
    std::size_t count_unordered() const {
        return static_cast<std::size_t>(
            std::ranges::count_if(hosts.jobs, &QueueHosts::Job::is_unordered));
    }
    std::ptrdiff_t count_order_problems(std::size_t seen_by) {
        return std::ranges::count_if(hosts.describe(seen_by).holders, [](const auto& holder) {
            return holder.problem.starts_with(api::kOrderProblem);
        });
    }
    void command(host::JobCommand::Verb verb, std::size_t job) {
        const auto result =
            hosts.command(0, {.verb = verb, .query = {.ids = {hosts.jobs[job].id.value()}}});
        REQUIRE((result && result->count == 1));
        network.run_for(1s);
    }

    QueueHosts hosts;
    Network& network = hosts.network();
    LeaseWorkers workers{hosts};
};

TEST_CASE("publishers with clocks a minute apart alternate while holders restart and move",
          "[sim][keys]") {
    KeyedQueue queue(6);
    queue.network.set_clock_offset(4, 60'000);
    if (GENERATE(false, true)) queue.add_workers();
    const auto alternate = [&] {
        for (std::size_t i = 0; i < 12; ++i) queue.publish(3 + i % 2, {.job_key = "account"});
    };
    for (std::size_t holder = 0; holder < 3; ++holder) {
        queue.hosts.stop(holder);
        alternate();
        REQUIRE(queue.network.run_until([&] { return !queue.network.is_running(holder); }, 10s));
        alternate();
        queue.network.restart(holder);
        alternate();
        queue.network.run_for(3s);
    }
    queue.hold_on({5, 3});
    alternate();
    queue.workers.add({.host = 5});
    queue.finish();
    CHECK(judge_order(queue.hosts) > 1000);
    CHECK(queue.count_unordered() == 0);
}

TEST_CASE("a pipelining publisher keeps its order across topics, addresses and lost packets",
          "[sim][keys]") {
    KeyedQueue queue(4);
    queue.add_workers();
    queue.network.faults().loss = 0.05;
    queue.network.faults().reorder = 0.1;
    const std::size_t publisher = GENERATE(0U, 3U);
    for (std::size_t i = 0; i < 200; ++i) {
        queue.workers.publish(publisher, 1ms,
                              {.size = i % 7 == 0 ? 90'000U : 0U,
                               .topic = "jobs/" + std::to_string(i % 3),
                               .job_key = std::to_string(i % 4),
                               .is_addressed = i % 5 == 0});
        if (i % 10 == 0) queue.network.run_for(2ms);
    }
    queue.network.run_for(10s);
    queue.finish();
    CHECK(queue.workers.count_done() == 200);
    judge_order(queue.hosts);
}

TEST_CASE("jobs of one key from several hosts at once never overlap, also over a restart of all",
          "[sim][keys]") {
    KeyedQueue queue(4);
    queue.add_workers();
    for (std::size_t host = 0; host < 3; ++host)
        queue.hosts.disk(host).sync_time = 1ms + host * 9ms;
    for (std::size_t key = 0; key < 8; ++key) {
        queue.network.set_clock_offset(key % 4, static_cast<std::int64_t>(key) * 50);
        for (std::size_t host = 0; host < 4; ++host)
            queue.workers.publish(host, 8s, {.job_key = std::to_string(key)});
        queue.network.run_for(100ms);
    }
    CHECK(queue.workers.count_starts() == 8);
    for (std::size_t host = 0; host < 4; ++host) queue.hosts.stop(host);
    REQUIRE(queue.network.run_until([&] { return queue.network.running_count() == 0; }, 10s));
    for (std::size_t host = 0; host < 4; ++host) queue.network.restart(host);
    queue.finish();
    CHECK(queue.workers.count_starts() == 32);
}

TEST_CASE("a job that wins among twins is not passed by the next job of its key", "[sim][keys]") {
    KeyedQueue queue(3);
    queue.add_workers();
    for (std::size_t host = 0; host < 3; ++host)
        queue.network.set_clock_offset(host, static_cast<std::int64_t>(host) * 1000);
    for (std::size_t round = 0; round < 30; ++round) {
        const std::string id = std::to_string(round);
        for (std::size_t host = 0; host < 3; ++host)
            queue.hosts.disk(host).sync_time = 1ms + (host + round / 3) % 3 * 20ms;
        for (std::size_t host = 0; host < 3; ++host) {
            queue.workers.publish(host, 1ms, {.key = id, .job_key = id});
            if (host == round % 3) queue.workers.publish(host, 1ms, {.job_key = id});
        }
        queue.network.run_for(2s);
    }
    CHECK(queue.workers.count_starts() == 60);
    judge_order(queue.hosts);
}

TEST_CASE("turns: a new key waits for one job of each other key at most", "[sim][keys]") {
    KeyedQueue queue(3);
    for (std::size_t i = 0; i < 900; ++i)
        queue.workers.publish(0, 10ms, {.job_key = "busy " + std::to_string(i / 300)});
    queue.workers.add({.host = 1});
    queue.network.run_for(2s);
    const QueueHosts::Job& job = queue.publish(2, {.job_key = "new"});
    const std::size_t starts = queue.workers.count_starts();
    REQUIRE(queue.network.run_until([&] { return !job.starts.empty(); }, 1min));
    CHECK((starts > 0 && starts < 300));
    CHECK(queue.workers.count_starts() <= starts + 3 + 1);
}

TEST_CASE("the next job of a key waits for syncs and trips, and for no timer", "[sim][keys]") {
    KeyedQueue queue(4);
    for (std::size_t host = 0; host < 4; ++host) queue.hosts.disk(host).sync_time = 1ms;
    for (std::size_t i = 0; i < 300; ++i) queue.workers.publish(0, 0ms, {.job_key = "one"});
    queue.network.run_for(1s);
    GENERATE(false, true) ? queue.add_workers() : void(queue.workers.add({.host = 3, .limit = 8}));
    queue.finish();
    CHECK(queue.hosts.jobs.back().starts.at(0) - queue.hosts.jobs[100].starts.at(0) < 200 * 8ms);
}

TEST_CASE("stuck: a failed job blocks only its key, until it is retried or cancelled",
          "[sim][keys]") {
    KeyedQueue queue(4);
    queue.add_workers(2);
    queue.publish(3, {.failures = 2, .job_key = "blocked"});
    for (std::size_t i = 0; i < 200; ++i)
        queue.workers.publish(i % 4, 1ms, {.job_key = i % 2 == 0 ? "blocked" : "free"});
    queue.network.run_for(20s);
    CHECK(queue.workers.count_done() == 100);
    const auto blocked = queue.hosts.describe(3).counts.value().blocked;
    REQUIRE(blocked.has_value());
    CHECK(std::pair(blocked->keys, blocked->key) ==
          std::pair<std::uint64_t, std::string>(1, "blocked"));

    const bool retries = GENERATE(false, true);
    queue.command(retries ? host::JobCommand::Verb::retry : host::JobCommand::Verb::cancel, 0);
    queue.network.run_for(10s);
    CHECK(queue.workers.count_done() == (retries ? 201 : 200));
    CHECK_FALSE(queue.hosts.describe(3).counts.value().blocked.has_value());
    if (retries) judge_order(queue.hosts);
}

TEST_CASE("a job that has expired lets its key go on, and a retry puts it in front",
          "[sim][keys]") {
    KeyedQueue queue(3);
    queue.add_workers();
    REQUIRE(!queue.hosts.queues(0).set_paused(QueueHosts::kQueue, true));
    queue.network.settle(0);
    queue.network.run_for(1s);
    for (const char* const key : {"left", "retried"}) {
        queue.publish(0, {.job_key = key, .lifetime = 2s});
        queue.publish(1, {.job_key = key});
    }
    queue.network.run_for(5s);
    CHECK_FALSE(queue.hosts.describe(0).counts.value().blocked.has_value());
    queue.command(host::JobCommand::Verb::retry, 2);
    REQUIRE(!queue.hosts.queues(0).set_paused(QueueHosts::kQueue, false));
    queue.network.settle(0);
    queue.network.run_for(3s);
    const std::deque<QueueHosts::Job>& jobs = queue.hosts.jobs;
    CHECK((jobs[0].starts.empty() && jobs[1].confirmed));
    CHECK(jobs[2].confirmed.value() <= jobs[3].starts.at(0));
}

TEST_CASE("without a holder keyed jobs are accepted with a warning, and wait", "[sim][keys]") {
    KeyedQueue queue(4);
    queue.workers.add({.host = 3});
    for (std::size_t host = 0; host < 3; ++host) queue.network.kill(host);
    queue.network.run_for(10s);
    const Instant began = queue.network.time();
    for (int i = 0; i < 5; ++i) CHECK(queue.publish(3, {.job_key = "k"}).is_unordered);
    CHECK(queue.network.time() - began < host::JobStamps::kWaitMax + 1s);
    queue.network.run_for(10s);
    CHECK(queue.workers.count_starts() == 0);
    for (std::size_t host = 0; host < 3; ++host) queue.network.restart(host);
    queue.finish();
    CHECK_FALSE(queue.publish(3, {.job_key = "k"}).is_unordered);
    judge_order(queue.hosts);
}

TEST_CASE("a holder whose disk was full serves only once it has what it missed", "[sim][keys]") {
    KeyedQueue queue(5);
    queue.network.set_clock_offset(3, 60'000);
    queue.hosts.disk(2).has_room = false;
    for (std::size_t i = 0; i < 100; ++i) queue.publish(3, {.size = 50'000, .job_key = "k"});
    queue.workers.add({.host = 2});
    queue.hosts.disk(2).has_room = true;
    for (std::size_t i = 0; i < 50; ++i) queue.publish(4, {.job_key = "k"});
    queue.finish();
    CHECK(judge_order(queue.hosts) == 5000);
}

TEST_CASE("a holder that returns gives no stamp before it has what it missed", "[sim][keys]") {
    KeyedQueue queue(4);
    queue.network.set_clock_offset(3, 60'000);
    queue.hosts.stop_and_wait(2);
    for (std::size_t i = 0; i < 100; ++i) queue.publish(3, {.size = 50'000, .job_key = "k"});
    queue.network.restart(2);
    CHECK_FALSE(queue.publish(2, {.job_key = "k"}).is_unordered);
    queue.workers.add({.host = 2});
    queue.finish();
    CHECK(judge_order(queue.hosts) == 100);
}

TEST_CASE("a keyed queue whose disks are all full is worked off", "[sim][keys]") {
    KeyedQueue queue(3);
    for (std::size_t i = 0; i < 20; ++i) queue.publish(i % 3, {.job_key = "k"});
    for (std::size_t host = 0; host < 3; ++host) queue.hosts.disk(host).has_room = false;
    queue.network.run_for(15s);
    queue.add_workers();
    queue.finish();
    judge_order(queue.hosts);
}

TEST_CASE("no job starts while an import brings the jobs of a key in any order", "[sim][keys]") {
    KeyedQueue former(3);
    for (std::size_t i = 0; i < 6; ++i) former.publish(i % 3, {.job_key = "k"});
    KeyedQueue queue(4);
    queue.hosts.jobs = former.hosts.jobs;
    queue.hosts.add_worker({.host = 1});
    queue.network.run_for(2s);
    const std::size_t importer = GENERATE(0U, 3U);
    host::DurableQueues& queues = queue.hosts.queues(importer);
    for (auto job = former.hosts.jobs.rbegin(); job != former.hosts.jobs.rend(); ++job) {
        const auto opened = former.network.engine(0).open_batch(
            former.hosts.disk(0).find(QueueHosts::kQueue)->bytes_of(job->id.value()), nullptr);
        const auto batch = host::jobs_in(*opened, [](const auto&) { return true; }).value();
        queues.note_import(QueueHosts::kQueue, true);
        queues.database_of(QueueHosts::kQueue)->create();
        queues.database_of(QueueHosts::kQueue)
            ->run([batch](host::JobStore& store) { store.add(batch); }, [](bool) {});
        queue.hosts.wake(importer);
        // A long break is that of an import which was interrupted, and is run again.
        queue.network.run_for(job == former.hosts.jobs.rbegin() + 2 ? 2min : 3s);
        CHECK(queue.hosts.describe(1).is_paused);
    }
    queues.note_import(QueueHosts::kQueue, false);
    queue.hosts.wake(importer);
    queue.finish(5s);
    CHECK(judge_order(queue.hosts) > 0);
}

TEST_CASE("a keyed queue that the publisher does not know takes its jobs from the flood",
          "[sim][keys]") {
    KeyedQueue queue(3);
    queue.publish(0, {.job_key = "k"});
    queue.hosts.create(1, {"audit", {"jobs/*"}, 1h});
    queue.network.run_for(3s);
    CHECK(queue.hosts.disk(1).find("audit")->status().counts.jobs() == 1);
    CHECK(queue.hosts.queues(2).is_keyed("audit"));
}

TEST_CASE("an import does not end a pause that another host has ordered", "[sim][keys]") {
    KeyedQueue queue(3);
    queue.hosts.queues(0).note_import(QueueHosts::kQueue, true);
    queue.hosts.wake(0);
    queue.network.run_for(1s);
    REQUIRE_FALSE(queue.hosts.queues(1).set_paused(QueueHosts::kQueue, true));
    queue.hosts.wake(1);
    queue.network.run_for(1s);
    queue.hosts.queues(0).note_import(QueueHosts::kQueue, false);
    CHECK(queue.hosts.describe(0).is_paused);
}

TEST_CASE("a holder that goes on alone says that the order is not assured", "[sim][keys]") {
    KeyedQueue queue(3);
    queue.publish(0, {.job_key = "k"});
    for (std::size_t host = 0; host < 3; ++host) queue.hosts.stop_and_wait(host);
    queue.network.restart(0);
    queue.network.run_for(host::LocalQueue::kBootWaitMax - 5s);
    CHECK(queue.count_order_problems(0) == 0);
    queue.network.run_for(10s);
    CHECK(queue.count_order_problems(0) == 1);
    queue.network.restart(2);
    queue.network.run_for(10s);
    CHECK(queue.count_order_problems(0) == 0);
}

TEST_CASE("holders go on without one that lives and is silent, and say so", "[sim][keys]") {
    KeyedQueue queue(3);
    queue.hosts.stop_and_wait(1);
    queue.network.run_for(1s);
    queue.hosts.is_mute = [](std::size_t host) { return host == 2; };
    queue.network.restart(1);
    queue.network.run_for(host::Completeness::kSilenceMax + 10s);
    CHECK(queue.count_order_problems(0) > 0);
    queue.hosts.is_mute = nullptr;
    queue.network.run_for(1min);
    CHECK(queue.count_order_problems(0) == 0);
}

// Each of these faults may repeat a job or let a key run twice, but none may lose a job or stop a
// key. Afterwards all promises hold again.
TEST_CASE("faults lose no keyed job", "[sim][story][keys]") {
    const std::uint64_t count = number_from_environment("HEARSAY_SIM_SEEDS", 4);
    for (std::uint64_t seed = base_seed(); seed < base_seed() + count; ++seed) {
        INFO("replay with HEARSAY_SIM_SEED=" << seed
                                             << " HEARSAY_SIM_SEEDS=1 ./dev test sim_queues");
        crypto::Random random = plan_random("keys", seed);
        KeyedQueue queue(3 + random.below(3), seed);
        Network& network = queue.network;
        queue.workers.on_job = nullptr;
        queue.add_workers(100);
        const auto work_for = [&](Duration duration) {
            for (const Instant end = network.time() + duration; network.time() < end;) {
                queue.workers.publish(random.below(network.size()), random.between(1ms, 300ms),
                                      {.failures = random.below(10) == 0 ? 1U : 0U,
                                       .job_key = std::to_string(random.below(5))});
                network.run_for(random.between(0ms, 600ms));
            }
        };
        for (std::uint64_t turn = 0; turn < 3; ++turn) {
            const std::size_t host = random.below(network.size());
            const std::uint64_t fault = (turn == 0 ? seed : random.next()) % 6;
            std::vector<std::size_t> others = network.running();
            std::erase(others, host);
            work_for(2s);
            if (fault == 0) network.partition({{host}, others});
            if (fault == 1) network.kill(host);
            if (fault == 2) network.pause(host);
            JobDisk& disk = queue.hosts.disk(host);
            disk.has_room = fault != 3;
            disk.is_hanging = fault == 4;
            network.faults().loss = fault == 5 ? 0.1 : 0;
            work_for(random.between(1s, 12s));
            if (fault == 0) network.heal();
            if (fault == 1) network.restart(host);
            if (fault == 2) network.resume(host);
            disk.has_room = true;
            disk.is_hanging = false;
            network.faults().loss = 0;
        }
        REQUIRE(network.run_until([&] { return network.members_agree(); }, 2min));
        network.run_for(10s);
        queue.finish(10min);
        network.run_for(30s);
        // Only the jobs from now on are judged.
        for (QueueHosts::Job& job : queue.hosts.jobs) job.job_key.clear();
        const std::size_t unordered = queue.count_unordered();
        queue.workers.on_job = [&] { judge_alone(queue.hosts, queue.workers); };
        work_for(5s);
        queue.finish();
        judge_order(queue.hosts);
        CHECK(queue.count_unordered() == unordered);
    }
}

}  // namespace
}  // namespace hearsay::sim
