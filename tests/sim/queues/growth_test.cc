// What a job, a waiting backlog, a start of workers and a restart cost as the network grows, in
// bytes and in signatures that a host verifies. A bound that is called measured is no requirement:
// it guards a figure that this test has printed, with some room.
#include <iostream>

#include "tests/sim/queues/fleet.h"

namespace hearsay::sim {
namespace {

void show(const std::string& what, std::size_t size, const Fleet::Cost& cost) {
    std::vector<std::uint64_t> sorted = cost.verified;
    std::ranges::sort(sorted);
    std::cout << what << ", " << size << " hosts: " << cost.bytes / 1000 << " kB, and "
              << sorted.front() << " to " << sorted.back() << " signatures on each host, median "
              << sorted[sorted.size() / 2] << '\n';
}

Fleet::Cost cost_of_jobs(Sharing sharing, std::size_t size, Duration time) {
    // At least one of four bystanders is no holder.
    Fleet fleet(sharing, size, 1, 4);
    fleet.start_workers();
    Fleet::Cost cost = fleet.cost_of_jobs(time);
    show(std::to_string(time / 100ms) + " jobs of a " +
             (sharing == Sharing::queue ? "queue" : "group"),
         size, cost);
    CHECK(fleet.flagged == 0);
    CHECK(fleet.hosts_at_work.size() >= std::min<std::size_t>(size / 2, 16));  // measured
    return cost;
}

TEST_CASE("a job of a queue costs about as much among 64 hosts as among 8", "[sim][growth]") {
    // In this time each of three holders tells its counts once in the larger network.
    const Duration time = 68 * host::QueueReport::kFlowPausePerHost + 1s;
    const Fleet::Cost few = cost_of_jobs(Sharing::queue, 8, time);
    const Fleet::Cost many = cost_of_jobs(Sharing::queue, 64, time);
    CHECK(many.bytes <= 2 * few.bytes);
    // A bystander verifies only those values, of which the time can span two of each holder.
    CHECK(std::ranges::min(std::span(many.verified).subspan(64)) <= 6);
}

// The job, its grant and its confirmation are flooded, and no claim is. The tenth more is measured.
TEST_CASE("a job of a group costs each of 32 hosts three signatures", "[sim][growth]") {
    CHECK(cost_of_jobs(Sharing::group, 32, 10s).most_verified() <= 330);
}

TEST_CASE("a backlog that waits for its rate costs about as much as idling", "[sim][growth]") {
    const std::size_t size = 32;
    Fleet fleet(Sharing::queue, size, 1, 0, 1.0 / 60);
    fleet.start_workers();
    const Fleet::Cost idle = fleet.cost_of_waiting(20s);
    for (int job = 0; job < 100; ++job) {
        fleet.publish(0);
        fleet.network.run_for(10ms);
    }
    fleet.network.run_for(24s);
    const Fleet::Cost waiting = fleet.cost_of_waiting(20s);
    show("20 s of idling", size, idle);
    show("20 s with a backlog", size, waiting);
    // Both bounds are measured. Each host renews its claim once in that time.
    CHECK(waiting.bytes <= idle.bytes * 3 / 2);
    CHECK(waiting.most_verified() <= idle.most_verified() + 5);
    CHECK(fleet.count_starts() == 1);
    fleet.network.run_for(17s);
    CHECK(fleet.count_starts() == 2);
}

TEST_CASE("a claim that stands does not use up the rate while its queue is paused",
          "[sim][growth]") {
    Fleet fleet(Sharing::queue, 3, 1, 0, 1.0 / 5);
    fleet.start_workers();
    for (int job = 0; job < 10; ++job) fleet.publish(0);
    for (const bool is_paused : {true, false}) {
        fleet.network.run_for(is_paused ? 2s : 4s);
        CHECK(fleet.count_starts() == 1);
        REQUIRE(!fleet.hosts.queues(0).set_paused("q0", is_paused));
        fleet.network.settle(0);
    }
    fleet.network.run_for(500ms);
    CHECK(fleet.count_starts() == 2);
}

TEST_CASE("a view with a member of 0.6.0 stays a mesh", "[sim][growth]") {
    const bool has_old_member = GENERATE(false, true);
    std::vector<host::GroupMember> members;
    for (std::uint8_t id = 1; id <= 12; ++id)
        members.push_back({.host = {{id}}, .id = id, .takes_star = id < 12 || !has_old_member});
    std::size_t recipients = 0;
    const auto send = [&](const std::vector<crypto::NodeId>& to, ByteView update) {
        recipients += to.size();
        CHECK(update.front() == (has_old_member ? 1 : 2));  // the format
        return true;
    };
    host::JobBudget budget;
    host::Group group(send, budget);
    const Now now{Instant(1h), {1'800'000'000'000}};
    group.set_members(2, members, now);
    group.serve(now);
    CHECK(recipients == (has_old_member ? 11 : 1));
}

void start_and_restart(Sharing sharing, std::size_t size, std::size_t names) {
    Fleet fleet(sharing, size, names);
    const Instant began = fleet.network.time();
    const Fleet::Cost start = fleet.cost_of([&] { fleet.start_workers(); });
    show(sharing == Sharing::queue ? "workers of queues start" : "workers of groups start", size,
         start);
    // Each host sets one value for a queue. For a group it sets two, and the hub floods its
    // markers. The factors are measured.
    const bool is_queue = sharing == Sharing::queue;
    CHECK(start.most_verified() <= (is_queue ? 2 : 4) * size * names + 20);
    const Fleet::Cost restart = fleet.cost_of([&] {
        fleet.restart(size - 1);
        fleet.network.run_for(6s);
    });
    show("one of them restarts", size, restart);
    // The one that has restarted reads all values again. With 20 queues the others have to stay
    // under 100. How that bound shrinks with fewer queues is measured, as is the one for groups.
    CHECK(std::ranges::max(std::span(restart.verified).first(size - 1)) <
          20 + (is_queue ? 4 : 8) * names);
    CHECK(fleet.network.false_failures(began) == 0);
    for (std::size_t name = 0; name < names; ++name) fleet.publish(0, name);
    fleet.network.run_for(1s);
    CHECK(fleet.has_run_each_job_once());
}

TEST_CASE("a start of workers costs a record for each host, and a restart a few", "[sim][growth]") {
    start_and_restart(GENERATE(Sharing::queue, Sharing::group), 24, 4);
}

TEST_CASE("a changed value is parsed once, and only its own queue or group is read again",
          "[sim][growth]") {
    constexpr std::size_t kSize = 8;
    const bool is_queue = GENERATE(true, false);
    Fleet fleet(is_queue ? Sharing::queue : Sharing::group, kSize, 10);
    fleet.start_workers();
    fleet.network.run_for(10min);
    std::vector<Daemon*> daemons(kSize);
    fleet.hosts.on_turn = [&](std::size_t host, Daemon& daemon) { daemons[host] = &daemon; };
    fleet.network.run_for(host::Messaging::kHousekeepingInterval);
    const auto count = [&] {
        host::Messaging& messaging = daemons.front()->messaging();
        return is_queue ? messaging.queues().count_values() : messaging.groups().count_values();
    };
    // Housekeeping reads all groups, so the change follows it.
    const std::uint64_t read = count().read;
    for (int i = 0; i < 1000 && !is_queue && count().read == read; ++i) fleet.network.run_for(20ms);

    const host::RosterReader::Counts before = count();
    Connection worker(*daemons.back(), 256, [](std::size_t) {});
    host::Messaging& last = daemons.back()->messaging();
    const host::WorkRequest request{{"q3", is_queue}, {"q3/*"}, {}, 4};
    REQUIRE(!(is_queue ? last.queues().subscribe(request, worker)
                       : last.groups().subscribe(request, worker)));
    fleet.hosts.wake(kSize - 1);
    fleet.network.run_for(1s);
    CHECK(count().parsed - before.parsed == 1);
    CHECK(count().read - before.read == kSize);

    // A list reads all values, and parses none again.
    host::Messaging& first = daemons.front()->messaging();
    CHECK((is_queue ? first.queues().list().queues.at(3).workers
                    : first.groups().list(false).at(3).workers) == kSize + 1);
    CHECK(count().parsed - before.parsed == 1);
}

TEST_CASE("workers of 20 queues start on 64 hosts, and one restarts", "[.][sim][growth][many]") {
    start_and_restart(Sharing::queue, 64, 20);
}

TEST_CASE("a rolling restart of a star repeats no job", "[sim][growth]") {
    constexpr std::size_t kSize = 12;
    Fleet fleet(GENERATE(Sharing::queue, Sharing::group), kSize, 1, 1);
    fleet.start_workers();
    const Instant end = fleet.network.time() + kSize * 3s;
    std::function<void()> publish = [&] {
        fleet.publish(kSize);
        if (fleet.network.time() < end) fleet.network.at(70ms, publish);
    };
    publish();
    for (std::size_t host = 0; host < kSize; ++host) {
        fleet.restart(host);
        fleet.network.run_for(2s);
    }
    fleet.network.run_for(std::max<Duration>(end - fleet.network.time(), 0s) + 5s);
    CHECK(fleet.has_run_each_job_once());
}

TEST_CASE("a queue has workers on 200 hosts", "[.][sim][growth][many]") {
    Fleet fleet(Sharing::queue, 200);
    fleet.start_workers();
    const Fleet::Cost cost = fleet.cost_of([&] {
        for (int job = 0; job < 500; ++job) fleet.publish(0);
        fleet.network.run_for(3s);
    });
    show("a burst of 500 jobs", 200, cost);
    CHECK(fleet.has_run_each_job_once());
    CHECK(fleet.flagged == 0);
    CHECK(fleet.hosts_at_work.size() >= 10);  // measured
}

}  // namespace
}  // namespace hearsay::sim
