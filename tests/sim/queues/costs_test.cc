// What a job costs in virtual time, syncs and signatures, and that sharing those loses no job.
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/lease_workers.h"

namespace hearsay::sim {
namespace {

std::vector<QueueHosts::Job> jobs_on(const std::vector<std::string>& topics) {
    std::vector<QueueHosts::Job> jobs;
    jobs.reserve(topics.size());
    for (const std::string& topic : topics) jobs.push_back({.topic = topic});
    return jobs;
}

TEST_CASE("a job starts on the least busy host after one sync, without a timer", "[sim][costs]") {
    QueueHosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    LeaseWorkers workers(hosts);
    hosts.create(0);
    for (std::size_t host = 0; host < 3; ++host) workers.add({.host = host, .limit = 32});
    network.run_for(5s);
    for (std::size_t number = 0; number < 30; ++number) {
        workers.publish(number % 3, 1h);
        network.run_for(500ms);
        const QueueHosts::Job& job = hosts.jobs.back();
        REQUIRE(job.starts.size() == 1);
        CHECK(job.starts[0] - job.published < 2 * hosts.disk(0).sync_time);
        for (const LeaseWorkers::Worker& worker : workers.all)
            CHECK(worker.jobs.size() <= number / 3 + 1);
    }
}

TEST_CASE("confirmations share the syncs of later jobs", "[sim][costs]") {
    QueueHosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    hosts.create(0);
    hosts.add_worker({.host = 1});
    network.run_for(5s);
    std::size_t syncs = 0;
    std::map<std::size_t, host::StoreProgress> last;
    hosts.on_turn = [&](std::size_t host, Daemon&) {
        const host::StoreProgress now = hosts.disk(host).find(QueueHosts::kQueue)->progress();
        if (std::exchange(last[host], now) != now) ++syncs;
    };
    for (int i = 0; i < 100; ++i) {
        hosts.publish(0, {});
        network.run_for(60ms);
    }
    network.run_for(200ms);
    hosts.on_turn = nullptr;
    CHECK(hosts.stored(2).done == 100);
    CHECK(syncs < 450);  // three for each job, and some with the pages of replication
}

TEST_CASE("jobs on many topics share a batch if they have the same queues", "[sim][costs]") {
    QueueHosts hosts(ethernet(3, base_seed()));
    Network& network = hosts.network();
    hosts.create(0);
    hosts.create(0, {"audit", {"jobs/audited/*"}});
    hosts.add_worker({.host = 1});
    network.run_for(5s);
    std::vector<std::string> topics;
    topics.reserve(100);
    for (int i = 0; i < 100; ++i)
        topics.push_back((i < 50 ? "jobs/" : "jobs/audited/") + std::to_string(i));
    hosts.publish_together(0, jobs_on(topics));
    network.run_for(5s);
    std::set<crypto::Uid> batches;
    for (const QueueHosts::Job& job : hosts.jobs) {
        REQUIRE(job.confirmed);
        CHECK(job.copies >= 2);
        CHECK(job.starts.size() == 1);
        batches.insert(job.id->uid);
    }
    CHECK(batches.size() == 2);
    CHECK(hosts.jobs[49].id->uid != hosts.jobs[50].id->uid);
    CHECK(hosts.disk(2).find("audit")->status().counts.waiting == 50);
}

TEST_CASE("a job whose pattern is removed counts only the disks that have it", "[sim][costs]") {
    QueueHosts hosts(ethernet(2, base_seed()));
    Network& network = hosts.network();
    hosts.create(0);
    network.run_for(5s);
    // The publisher's own host or the other holder has the change first.
    const std::size_t changed = GENERATE(0U, 1U);
    hosts.publish_together(0, jobs_on({"jobs/a", "jobs/b"}), [&] {
        hosts.create(changed,
                     {.name = QueueHosts::kQueue, .topics = {"jobs/a"}, .replaces_topics = true});
    });
    REQUIRE(network.run_until([&] { return hosts.jobs[0].copies > 0; }, 10s));
    REQUIRE(hosts.jobs[0].id->uid == hosts.jobs[1].id->uid);
    CHECK(hosts.jobs[0].copies == 2);
    CHECK(hosts.jobs[1].copies == (changed == 0 ? 0 : 2));
    // The other holder may get the batch before the change, and then has a job that was not
    // counted.
    for (std::size_t host = 0; host < 2; ++host) CHECK(hosts.stored(host).waiting >= 1 + changed);
}

TEST_CASE("a host that may only publish drops no job that the holder has left out of a batch",
          "[sim][costs]") {
    Options options = ethernet(2, base_seed());
    options.keepers = {0};
    QueueHosts hosts(std::move(options));
    Network& network = hosts.network();
    REQUIRE(!network.decide(0, gossip::SetRole{network.node(0).id, "worker"}));
    REQUIRE(!network.decide(0, gossip::LimitTopics{"hearsay/queue/work", {"worker"}}));
    hosts.create(0, {QueueHosts::kQueue, {"jobs/a", "jobs/" + std::string(200, 'b')}});
    network.run_for(5s);
    network.partition({{0}, {1}});
    hosts.publish_together(1, jobs_on({"jobs/a", "jobs/" + std::string(200, 'b')}));
    network.run_for(2min);  // the messages expire
    // The record has no room to remember the removed pattern.
    hosts.create(0, {.name = QueueHosts::kQueue,
                     .topics = {"jobs/a", std::string(200, 'c'), std::string(100, 'd')},
                     .replaces_topics = true});
    network.heal();
    network.run_for(1min);
    REQUIRE(hosts.jobs[0].id->uid == hosts.jobs[1].id->uid);
    CHECK(hosts.stored(1).waiting == 2);
    hosts.create(0, {.name = QueueHosts::kQueue, .topics = {"jobs/*"}, .replaces_topics = true});
    network.run_for(1min);
    CHECK(hosts.stored(0).waiting == 2);
    CHECK(hosts.stored(1).waiting == 0);
}

}  // namespace
}  // namespace hearsay::sim
