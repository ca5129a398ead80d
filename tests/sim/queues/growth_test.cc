// What a job, a waiting backlog, a start of workers and a restart cost as the network grows, in
// bytes and in signatures that a host verifies.
#include <iostream>
#include <numeric>

#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/queue_hosts.h"

namespace hearsay::sim {
namespace {

enum class Sharing : std::uint8_t { queue, group };

// Hosts that each have a worker in every queue or group, and some bystanders that have none. The
// workers confirm each job at once.
class Fleet {
public:
    struct Cost {
        std::uint64_t bytes = 0;
        std::vector<std::uint64_t> verified;  // by each host

        std::uint64_t most_verified() const { return std::ranges::max(verified); }
    };

    Fleet(Sharing sharing, std::size_t size, std::size_t names = 1, std::size_t bystanders = 0,
          double rate = 0)
        : hosts(ethernet(size + bystanders, base_seed())),
          size_(size),
          is_queue_(sharing == Sharing::queue),
          names_(names) {
        network.judge = [this](std::size_t host, const gossip::VerifyJob&) {
            ++verified_.at(host);
            return std::optional<bool>();
        };
        hosts.on_end = [this](std::size_t host) { workers_.erase(host); };
        for (std::size_t name = 0; is_queue_ && name < names; ++name)
            hosts.create(0,
                         {.name = name_of(name),
                          .topics = {name_of(name) + "/*"},
                          .settings = {{"max_rate", api::JobRate::from_per_second(rate).per_day}}});
        network.run_for(5s);
    }

    void start_workers() {
        hosts.on_turn = [this](std::size_t host, Daemon& daemon) { work(host, daemon); };
        for (std::size_t host = 0; host < size_; ++host)
            network.at(network.random().between(0s, 2s), [this, host] { hosts.wake(host); });
        network.run_for(8s);
    }
    void publish(std::size_t host, std::size_t name = 0) {
        const std::string topic = name_of(name) + "/a";
        if (is_queue_)
            REQUIRE(hosts.publish(host, {.topic = topic}).empty());
        else
            network.disown(network.publish(host, topic, bytes_of(std::to_string(starts.size()))));
        starts.push_back(0);
    }
    void restart(std::size_t host) {
        hosts.stop_and_wait(host);
        network.run_for(500ms);
        network.restart(host);
    }
    Cost cost_of(const std::function<void()>& action) {
        const std::uint64_t before = network.traffic().bytes;
        std::ranges::fill(verified_, 0);
        action();
        return {network.traffic().bytes - before, verified_};
    }
    Cost cost_of_waiting(Duration time) {
        return cost_of([&] { network.run_for(time); });
    }
    // Of 100 jobs in five seconds, beyond the bytes of idling.
    Cost cost_of_jobs() {
        const auto publish_for = [&](Duration time) {
            for (; time > 0s; time -= 50ms) {
                publish(0);
                network.run_for(50ms);
            }
        };
        const Cost idle = cost_of_waiting(5s);
        publish_for(2s);  // opens the direct links
        Cost cost = cost_of([&] { publish_for(5s); });
        cost.bytes -= idle.bytes;
        network.run_for(1s);
        CHECK(has_run_each_job_once());
        return cost;
    }
    bool has_run_each_job_once() const {
        return std::ranges::all_of(starts, [](std::size_t count) { return count == 1; });
    }
    std::size_t count_starts() const { return std::reduce(starts.begin(), starts.end()); }

    QueueHosts hosts;
    Network& network = hosts.network();
    std::vector<std::size_t> starts;  // of each job
    std::size_t flagged = 0;          // as repeats
    std::set<std::size_t> hosts_at_work;

private:
    static std::string name_of(std::size_t name) { return "q" + std::to_string(name); }

    void work(std::size_t host, Daemon& daemon) {
        if (host >= size_ || daemon.is_stopping()) return;
        host::Messaging& messaging = daemon.messaging();
        std::list<Connection>& own = workers_[host];
        while (own.size() < names_) {
            const std::string name = name_of(own.size());
            const host::WorkRequest request{{name, is_queue_}, {name + "/*"}, {}, 4};
            Connection& added = own.emplace_back(daemon, 256, [](std::size_t) {});
            REQUIRE(!(is_queue_ ? messaging.queues().subscribe(request, added)
                                : messaging.groups().subscribe(request, added)));
            if (!is_queue_)
                messaging.workers().when_saved(added, messaging.groups().confirmations(),
                                               [](const std::string&) {});
        }
        for (Connection& worker : own)
            for (const Connection::Item& item : std::exchange(worker.inbox, {})) {
                if (item.kind != Connection::Item::Kind::message) continue;
                ++starts.at(item.number);
                flagged += item.may_repeat ? 1 : 0;
                hosts_at_work.insert(host);
                messaging.workers().confirm(item.id, worker);
            }
    }

    std::size_t size_;
    bool is_queue_;
    std::size_t names_;
    std::vector<std::uint64_t> verified_ = std::vector<std::uint64_t>(network.size());
    std::map<std::size_t, std::list<Connection>> workers_;
};

void show(const char* what, std::size_t size, const Fleet::Cost& cost) {
    std::vector<std::uint64_t> sorted = cost.verified;
    std::ranges::sort(sorted);
    std::cout << what << ", " << size << " hosts: " << cost.bytes / 1000 << " kB, and "
              << sorted.front() << " to " << sorted.back() << " signatures on each host, median "
              << sorted[sorted.size() / 2] << '\n';
}

Fleet::Cost cost_of_jobs(Sharing sharing, std::size_t size) {
    // At least one of four bystanders is no holder.
    Fleet fleet(sharing, size, 1, 4);
    fleet.start_workers();
    const Fleet::Cost cost = fleet.cost_of_jobs();
    show(sharing == Sharing::queue ? "100 jobs of a queue" : "100 jobs of a group", size, cost);
    CHECK(fleet.flagged == 0);
    CHECK(fleet.hosts_at_work.size() >= std::min<std::size_t>(size / 2, 16));
    return cost;
}

TEST_CASE("a job of a queue costs about as much among 64 hosts as among 8", "[sim][growth]") {
    const Fleet::Cost few = cost_of_jobs(Sharing::queue, 8);
    const Fleet::Cost many = cost_of_jobs(Sharing::queue, 64);
    CHECK(many.bytes <= 2 * few.bytes);
    // Three holders announce their counts every two seconds, however many jobs there are.
    CHECK(std::ranges::min(std::span(many.verified).subspan(64)) <= 9);
}

// The job, its grant and its confirmation are flooded, and no claim is.
TEST_CASE("a job of a group costs each of 32 hosts three signatures", "[sim][growth]") {
    CHECK(cost_of_jobs(Sharing::group, 32).most_verified() <= 330);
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
    // markers.
    const bool is_queue = sharing == Sharing::queue;
    CHECK(start.most_verified() <= (is_queue ? 2 : 4) * size * names + 20);
    const Fleet::Cost restart = fleet.cost_of([&] {
        fleet.restart(size - 1);
        fleet.network.run_for(6s);
    });
    show("one of them restarts", size, restart);
    // The one that has restarted reads all values again.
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
    CHECK(fleet.hosts_at_work.size() >= 10);
}

}  // namespace
}  // namespace hearsay::sim
