// What the holders of a queue do when hosts stop, boot or hang, and when its record changes.
#include "daemon/gossip/engine/stored_batches.h"
#include "daemon/messaging/queues/job_batch.h"
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/queue_hosts.h"

namespace hearsay::sim {
namespace {

api::QueueChanges expiry_after(Duration time) { return {{"expires", time.count()}}; }

struct HeldQueue {
    explicit HeldQueue(std::size_t size, std::optional<Duration> expires = {})
        : HeldQueue(ethernet(size, base_seed()), expires) {}
    explicit HeldQueue(Options options, std::optional<Duration> expires = {})
        : hosts(std::move(options)) {
        host::QueueOrder order{QueueHosts::kQueue, {"jobs/*"}};
        if (expires) order.settings = expiry_after(*expires);
        hosts.create(0, order);
        network.run_for(5s);
        holders = hosts.holders(0);
        for (const std::size_t host : network.running())
            if (std::ranges::count(holders, host) == 0) others.push_back(host);
    }
    void publish(std::size_t host, int count) {
        for (int i = 0; i < count; ++i) {
            REQUIRE(hosts.publish(host, {}).empty());
            network.run_for(5ms);
        }
        network.run_for(1s);
    }
    std::size_t starts() const {
        std::size_t sum = 0;
        for (const QueueHosts::Job& job : hosts.jobs) sum += job.starts.size();
        return sum;
    }
    void cut_off(std::size_t host) {
        std::vector<std::size_t> rest = network.running();
        std::erase(rest, host);
        network.partition({{host}, rest});
    }
    bool exists_on(std::size_t host) { return hosts.queues(host).exists(QueueHosts::kQueue); }

    QueueHosts hosts;
    Network& network = hosts.network();
    std::vector<std::size_t> holders;
    std::vector<std::size_t> others;
};

TEST_CASE("holders that are shut down for good hand their jobs over", "[sim][holders]") {
    const int gap_ms = GENERATE(0, 1, 12, 1000, 120'000);
    const bool is_reversed = GENERATE(false, true);
    CAPTURE(gap_ms, is_reversed);
    HeldQueue queue(5);
    queue.publish(queue.holders[0], 100);
    queue.network.run_for(2min);  // the flood has them no longer
    if (is_reversed) std::ranges::reverse(queue.holders);
    for (const std::size_t host : queue.holders) {
        queue.network.run_for(1ms * gap_ms);
        queue.hosts.stop(host);
    }
    queue.network.run_for(4s);
    CHECK(queue.network.running_count() == 2);
    queue.hosts.add_worker({.host = queue.others[0]});
    queue.publish(queue.others[1], 1);
    queue.network.run_for(3s);
    CHECK(queue.starts() == 101);
    CHECK(queue.hosts.describe(queue.others[0]).copies == 2);
}

TEST_CASE("a host before 0.6.0 is neither chosen nor named as a holder", "[sim][holders]") {
    QueueHosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    const auto run_as = [&](const char* software) {
        hosts.stop_and_wait(2);
        hosts.software[2] = software;
        network.restart(2);
        network.run_for(10s);
    };
    run_as("hearsay 0.5.0");
    host::QueueOrder order{QueueHosts::kQueue, {"jobs/*"}};
    hosts.create(0, order);
    network.run_for(10s);
    CHECK(hosts.holders(0).size() == 2);
    order.holders = {network.snapshot(2).self};
    CHECK(hosts.queues(0).set(order));

    run_as("hearsay 0.6.0");
    CHECK(hosts.holders(0).size() == 3);
}

TEST_CASE("reboots one after another copy no job", "[sim][holders]") {
    HeldQueue queue(4);
    queue.publish(queue.holders[0], 10);
    for (const std::size_t host : queue.holders) {
        const Instant began = queue.network.time();
        queue.hosts.stop_and_wait(host);
        CHECK(queue.network.time() - began < 1s);
        queue.network.run_for(1min);
        CHECK(queue.hosts.describe(queue.others[0]).copies == 2);
        queue.network.restart(host);
        queue.network.run_for(5s);
    }
    CHECK(queue.hosts.disk(queue.others[0]).find(QueueHosts::kQueue) == nullptr);
}

TEST_CASE("the last living holder recruits others until the absent ones return", "[sim][holders]") {
    HeldQueue queue(5);
    queue.publish(queue.holders[0], 10);
    for (const std::size_t place : {0U, 2U}) queue.network.kill(queue.holders[place]);
    queue.network.run_for(15s);
    CHECK(queue.hosts.describe(queue.others[0]).copies == 1);
    queue.network.run_for(15s);
    for (const std::size_t host : queue.others) CHECK(queue.hosts.stored(host).waiting == 10);
    CHECK(queue.hosts.describe(queue.others[0]).copies == 3);
    for (const std::size_t host : queue.holders) queue.network.restart(host);
    queue.network.run_for(15s);
    CHECK(queue.hosts.holders(0) == queue.holders);
    for (const std::size_t host : queue.others) CHECK(queue.hosts.stored(host).waiting == 0);
}

TEST_CASE("a handover that runs out of time is reported until its host returns", "[sim][holders]") {
    HeldQueue queue(4);
    const std::size_t recruit = queue.others[0];
    queue.publish(queue.holders[0], 10);
    queue.network.run_for(2min);
    queue.hosts.disk(recruit).sync_time = 4s;
    for (const std::size_t host : queue.holders) queue.hosts.stop_and_wait(host);
    queue.hosts.disk(recruit).sync_time = 5ms;
    queue.network.run_for(6min);
    CHECK_THAT(queue.hosts.describe(recruit).holders.back().problem,
               Catch::Contains("no living holder"));
    queue.network.restart(queue.holders.back());
    queue.network.run_for(30s);
    CHECK(queue.hosts.stored(recruit).waiting == 10);
    CHECK(queue.hosts.describe(recruit).copies == 2);
}

TEST_CASE("work goes on beside a disk that hangs, and every host reports it", "[sim][holders]") {
    HeldQueue queue(4);
    const std::size_t hanging = queue.holders[GENERATE(0U, 1U, 2U)];
    queue.hosts.add_worker({.host = GENERATE(false, true) ? hanging : queue.others[0]});
    queue.network.run_for(2s);
    queue.hosts.disk(hanging).is_hanging = true;
    for (const std::size_t host : queue.network.running()) queue.publish(host, 5);
    queue.network.run_for(4s);
    CHECK(queue.starts() == 20);
    for (const QueueHosts::Job& job : queue.hosts.jobs) CHECK(job.copies >= 2);
    for (const std::size_t host : queue.network.running())
        CHECK(std::ranges::count(queue.hosts.describe(host).holders, "its disk does not answer",
                                 &api::QueueHolder::problem) == 1);
    queue.hosts.disk(hanging).is_hanging = false;
    queue.network.run_for(40s);
    CHECK(queue.starts() == 20);
    CHECK(queue.hosts.describe(0).copies == 3);
}

TEST_CASE("a holder whose network comes late repeats nothing, or else flags it", "[sim][holders]") {
    const int late_s = GENERATE(5, 22, 40);
    CAPTURE(late_s);
    HeldQueue queue(3);
    queue.publish(0, 50);
    queue.hosts.stop_and_wait(0);
    REQUIRE(queue.hosts.command(1, {.verb = host::JobCommand::Verb::cancel,
                                    .query = {.ids = {queue.hosts.jobs[0].id.value()}}}));
    queue.hosts.add_worker({.host = 1});
    queue.network.run_for(5s);
    queue.cut_off(0);
    queue.hosts.add_worker({.host = 0});
    queue.network.restart(0);
    queue.network.run_for(1s);
    queue.publish(0, 1);
    queue.network.run_for(1s * (late_s - 2));
    if (late_s > 20) CHECK(queue.hosts.jobs.back().confirmed);
    queue.network.heal();
    queue.network.run_for(40s);
    CHECK(queue.starts() == (late_s < 30 ? 50 : 100));
    for (const QueueHosts::Job& job : queue.hosts.jobs) CHECK(job.unflagged_starts <= 1);
}

TEST_CASE("after a stop of all holders only the last one works without the others",
          "[sim][holders]") {
    const bool is_last = GENERATE(false, true);
    HeldQueue queue(3);
    queue.publish(0, 5);
    for (const std::size_t host : {0U, 1U, 2U}) queue.hosts.stop_and_wait(host);
    for (const std::size_t host : {0U, 1U, 2U}) {
        if ((host == 2) == is_last) queue.network.restart(host);
        queue.hosts.add_worker({.host = host});
    }
    queue.network.run_for(25s);
    CHECK(queue.starts() == (is_last ? 5 : 0));
    queue.network.run_for(10s);
    CHECK(queue.starts() == 5);
}

TEST_CASE("a job from a cut-off host enters the queue that was made again", "[sim][holders]") {
    const std::string who = GENERATE("holder", "publisher", "two holders", "only holder");
    const int lag_s = GENERATE(0, 240, -240, 7200);  // below zero, the creator's clock is ahead
    const bool restarts = GENERATE(false, true);
    CAPTURE(who, lag_s, restarts);
    HeldQueue queue(4);
    const std::size_t away = who == "publisher" ? queue.others[0] : queue.holders[0];
    const std::size_t staying = queue.holders[1];
    if (who == "only holder")
        queue.hosts.create(away, {.name = QueueHosts::kQueue,
                                  .holders = std::vector{queue.network.node(away).id}});
    if (lag_s < 0) queue.network.set_clock_offset(staying, std::int64_t{lag_s} * -1000);
    queue.network.run_for(5min);
    queue.publish(away, 1);
    // The new queue's hosts have not all acknowledged that job, and an outage is noticed late.
    if (who == "only holder" || who == "two holders")
        queue.network.run_for(host::Outages::kNoticedWithin);
    if (who == "two holders")
        queue.network.partition({{away, queue.holders[2]}, {staying, queue.others[0]}});
    else
        queue.cut_off(away);
    REQUIRE(!queue.hosts.queues(staying).remove(QueueHosts::kQueue));
    queue.network.run_for(5s);
    queue.hosts.create(staying);
    const auto restart = [&] {
        if (restarts) queue.network.kill(away);
        if (restarts) queue.network.restart(away);
        queue.network.run_for(5s);
    };
    restart();
    if (lag_s > 0) queue.network.set_clock_offset(away, std::int64_t{lag_s} * -1000);
    queue.publish(away, 1);
    queue.network.run_for(10s);
    queue.network.set_clock_offset(away, 0);
    restart();
    queue.network.run_for(3min);
    queue.network.heal();
    queue.hosts.add_worker({.host = staying});
    queue.network.run_for(1min);
    CHECK(queue.hosts.jobs[0].starts.empty());
    CHECK(queue.hosts.jobs[1].starts.size() == (lag_s < 300 ? 1 : 0));
    CHECK(queue.hosts.describe(staying).counts.value().failed == (lag_s < 300 ? 0 : 1));
}

TEST_CASE("a job that a deletion could not know of brings its queue back", "[sim][holders]") {
    const std::string who = GENERATE("publisher", "holder", "only holder");
    const bool restarts = GENERATE(false, true);
    const bool has_new_job = GENERATE(true, false);
    CAPTURE(who, restarts, has_new_job);
    HeldQueue queue(4);
    const std::size_t away = who == "publisher" ? queue.others[0] : queue.holders[0];
    const std::size_t staying = queue.holders[1];
    if (who == "only holder")
        queue.hosts.create(away, {.name = QueueHosts::kQueue,
                                  .holders = std::vector{queue.network.node(away).id}});
    queue.network.run_for(20s);
    queue.publish(staying, 1);
    queue.network.run_for(10s);
    if (restarts) queue.hosts.stop_and_wait(away);
    if (!restarts) queue.cut_off(away);
    REQUIRE(!queue.hosts.queues(staying).remove(QueueHosts::kQueue));
    queue.network.run_for(2min);
    if (restarts) queue.network.restart(away);
    if (restarts) queue.cut_off(away);
    queue.network.run_for(10s);
    if (has_new_job) queue.publish(away, 1);
    queue.network.run_for(10s);
    queue.network.heal();
    queue.network.run_for(90s);
    for (const std::size_t host : queue.network.running())
        REQUIRE(queue.exists_on(host) == has_new_job);
    if (!has_new_job) return;
    queue.hosts.add_worker({.host = staying});
    queue.network.run_for(10s);
    CHECK(queue.hosts.jobs[0].starts.empty());
    CHECK(queue.hosts.jobs[1].starts.size() == 1);
}

TEST_CASE("a queue that is made again keeps no job from before an outage", "[sim][holders]") {
    HeldQueue queue(5);
    queue.network.kill(queue.others[1]);
    queue.publish(queue.holders[0], 3);
    queue.network.run_for(2min);
    queue.network.kill(queue.holders[0]);
    const std::size_t creator = GENERATE(false, true) ? queue.holders[1] : queue.others[0];
    queue.publish(queue.holders[1], 3);
    queue.network.run_for(10s);
    REQUIRE(!queue.hosts.queues(creator).remove(QueueHosts::kQueue));
    queue.hosts.create(creator);
    queue.network.run_for(10s);
    for (const std::size_t host : {queue.holders[0], queue.others[1]}) queue.network.restart(host);
    queue.network.run_for(30s);
    for (const std::size_t host : queue.network.running())
        CHECK(queue.hosts.stored(host).jobs() == 0);
}

TEST_CASE("the holder that returns last brings back no job of a deleted queue", "[sim][holders]") {
    HeldQueue queue(3);
    const std::size_t turn = GENERATE(0U, 1U, 2U);
    const std::size_t step = GENERATE(1U, 2U);
    CAPTURE(turn, step);
    const std::size_t first = queue.holders[turn];
    const std::size_t last = queue.holders[(turn + step) % 3];
    const std::size_t creator = queue.holders[(turn + 2 * step) % 3];
    queue.network.run_for(10s);
    queue.network.kill(first);
    queue.network.run_for(10s);
    queue.publish(last, 3);
    queue.network.run_for(10s);
    queue.network.kill(last);
    queue.network.run_for(10s);
    REQUIRE(!queue.hosts.queues(creator).remove(QueueHosts::kQueue));
    queue.hosts.create(creator);
    for (const std::size_t host : {first, last}) {
        queue.network.restart(host);
        queue.network.run_for(15s);
    }
    for (const std::size_t host : queue.holders) CHECK(queue.hosts.stored(host).jobs() == 0);
}

TEST_CASE("holders that an ACL bars together hand their jobs over", "[sim][holders]") {
    const std::size_t allowed = GENERATE(1U, 3U);
    const bool is_named = GENERATE(false, true);
    const bool are_away = GENERATE(false, true);
    CAPTURE(allowed, is_named, are_away);
    Options options = ethernet(6, base_seed());
    options.keepers = {0, 1, 2, 3, 4, 5};
    HeldQueue queue(std::move(options));
    Network& network = queue.network;
    const std::size_t heir = queue.others[0];
    const auto name_holder = [&](std::size_t host) {
        if (is_named)
            queue.hosts.create(
                host, {.name = QueueHosts::kQueue, .holders = std::vector{network.node(host).id}});
    };
    name_holder(queue.holders[0]);
    for (const std::size_t host : network.running()) queue.publish(host, 5);
    network.run_for(2min);  // the flood has them no longer
    for (const std::size_t host : queue.holders)
        if (are_away) network.kill(host);
    for (const std::size_t host : std::span(queue.others).first(allowed))
        REQUIRE(!network.decide(heir, gossip::SetRole{network.node(host).id, "worker"}));
    REQUIRE(!network.decide(heir, gossip::LimitTopics{"hearsay/queue/work", {"worker"}}));
    network.run_for(100ms);
    name_holder(heir);
    for (int step = 0; step < 200; ++step) {
        if (step == 100 && are_away) network.restart(queue.holders[0]);
        const api::Queue listed = queue.hosts.describe(heir);
        if (listed.copies >= listed.copies_wanted) REQUIRE(queue.hosts.stored(heir).waiting == 30);
        network.run_for(100ms);
    }
    CHECK(queue.hosts.describe(heir).copies == (is_named ? 1 : allowed));
    CHECK(queue.hosts.stored(queue.holders[0]).waiting == 0);
    queue.hosts.add_worker({.host = heir});
    network.run_for(5s);
    CHECK(queue.starts() == 30);
}

TEST_CASE("a job of another network runs only once an import has named that", "[sim][holders]") {
    // The simulation's cheap signatures are valid in one simulation only.
    const auto with_real_keys = [](Options options) {
        options.real_crypto = true;
        return options;
    };
    QueueHosts former(with_real_keys(ethernet(2, base_seed() + 1)));
    former.create(0);
    former.network().run_for(5s);
    REQUIRE(former.publish(0, {}).empty());
    former.network().run_for(10s);
    const crypto::NetworkId id = former.network().secrets().id;
    const Bytes bytes =
        former.disk(0).find(QueueHosts::kQueue)->bytes_of(former.jobs[0].id.value());
    const auto opened = gossip::open_portable(gossip::from_former_network(id, bytes), {}, nullptr);
    REQUIRE(opened != nullptr);

    HeldQueue queue(with_real_keys(ethernet(4, base_seed())));
    queue.hosts.jobs = former.jobs;
    queue.hosts.add_worker({.host = GENERATE(false, true) ? queue.holders[1] : queue.others[0]});
    host::DurableQueues& importer = queue.hosts.queues(queue.holders[0]);
    REQUIRE(!importer.allow_import("other", id));
    REQUIRE(!importer.allow_import(QueueHosts::kQueue, {}));
    const auto batch = host::jobs_in(*opened, [](const gossip::Delivery&) { return true; }).value();
    importer.database_of(QueueHosts::kQueue)
        ->run([batch](host::JobStore& store) { store.add(batch); }, [](bool) {});
    queue.hosts.wake(queue.holders[0]);
    const bool is_late = GENERATE(false, true);
    queue.network.run_for(is_late ? 120s : 10s);
    CHECK(queue.starts() == 0);
    CHECK(queue.hosts.stored(queue.holders[2]).failed == (is_late ? 1 : 0));
    REQUIRE(!importer.allow_import(QueueHosts::kQueue, id));
    queue.network.run_for(3s);
    if (is_late)
        REQUIRE(queue.hosts.command(
            0, {.verb = host::JobCommand::Verb::retry, .query = {host::JobPhase::failed}}));
    queue.network.run_for(3s);
    CHECK(queue.starts() == 1);
}

TEST_CASE("a publisher on any host is told of a duplicate of an open, failed or done job",
          "[sim][holders]") {
    HeldQueue queue(4);
    const int fate = GENERATE(0, 1, 2);
    CAPTURE(fate);
    if (fate > 0) queue.hosts.add_worker({.attempts = 1});
    for (const std::size_t host : {queue.others[0], queue.holders[0], queue.others[0]}) {
        queue.hosts.publish(host, {.key = "order", .failures = fate == 1 ? 1U : 0U});
        queue.network.run_for(3s);
        CHECK(queue.hosts.jobs.back().is_duplicate == (queue.hosts.jobs.size() > 1));
    }
}

TEST_CASE("a queue expires only when all holders have seen it empty and unused", "[sim][holders]") {
    HeldQueue queue(4, 20s);
    const auto check_stays = [&] {
        queue.network.run_for(1min);
        REQUIRE(queue.exists_on(queue.others[0]));
    };
    queue.publish(0, 1);
    check_stays();
    QueueHosts::Worker& worker = queue.hosts.add_worker({.host = queue.others[0]});
    check_stays();
    queue.network.kill(queue.holders[1]);
    worker.is_stopped = true;
    queue.hosts.wake(worker.host);
    check_stays();
    queue.network.restart(queue.holders[1]);
    queue.network.run_for(15s);
    queue.hosts.create(0, {.name = QueueHosts::kQueue, .settings = expiry_after(20s)});
    queue.network.run_for(19s);
    CHECK(queue.exists_on(0));
    queue.network.run_for(3s);
    for (const std::size_t host : queue.network.running()) CHECK_FALSE(queue.exists_on(host));
}

TEST_CASE("a job on a cut-off host brings an expired queue back", "[sim][holders]") {
    HeldQueue queue(4, 20s);
    queue.cut_off(queue.others[0]);
    queue.publish(queue.others[0], 1);
    queue.network.run_for(3min);
    REQUIRE_FALSE(queue.exists_on(queue.holders[0]));
    queue.network.heal();
    queue.network.run_for(90s);
    for (const std::size_t host : queue.holders) CHECK(queue.hosts.stored(host).waiting == 1);
}

TEST_CASE("a host that may only publish hands over its jobs on a removed pattern",
          "[sim][holders]") {
    Options options = ethernet(2, base_seed());
    options.keepers = {0};
    QueueHosts hosts(std::move(options));
    Network& network = hosts.network();
    REQUIRE(!network.decide(0, gossip::SetRole{network.node(0).id, "worker"}));
    REQUIRE(!network.decide(0, gossip::LimitTopics{"hearsay/queue/work", {"worker"}}));
    hosts.create(0);
    network.run_for(3s);
    network.partition({{0}, {1}});
    REQUIRE(hosts.publish(1, {}).empty());
    hosts.create(0, {.name = QueueHosts::kQueue, .topics = {"other"}, .replaces_topics = true});
    network.run_for(10s);
    network.heal();
    network.run_for(30s);
    CHECK(hosts.stored(0).waiting == 1);
    CHECK(hosts.publish(1, {}) == "no_queue");
}

TEST_CASE("records merge in any order, and those without settings undo none", "[sim][holders]") {
    crypto::Random random = plan_random("records", base_seed());
    const auto any_record = [&](std::uint64_t versions) {
        api::QueueRecord record;
        record.created = 1 + random.below(3);
        record.topics = {{std::to_string(random.below(3)), random.below(3)}};
        for (std::uint64_t* const number :
             {&record.topics_version, &record.attempts_version, &record.attempts,
              &record.expiry_version, &record.pauses, &record.cancelled})
            *number = random.below(versions);
        record.expires = std::chrono::seconds(random.below(versions));
        record.former_topics.assign(random.below(versions), "former");
        return record;
    };
    for (int turn = 0; turn < 500; ++turn) {
        const api::QueueRecord a = any_record(3), b = any_record(3), c = any_record(3);
        REQUIRE(api::read_leniently<api::QueueRecord>(api::to_json(a)) == a);
        REQUIRE(host::merged(host::merged(a, b), c) ==
                host::merged(host::merged(c, b), host::merged(a, a)));
        api::QueueRecord old = any_record(1);
        old.created = a.created;
        if (a.topics_version > 0) REQUIRE(host::merged(old, a) == a);
    }
}

}  // namespace
}  // namespace hearsay::sim
