#pragma once

#include <numeric>

#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/queue_hosts.h"

namespace hearsay::sim {

enum class Sharing : std::uint8_t { queue, group };

// Hosts that each have a worker in every queue or group, and some bystanders that have none. The
// workers confirm each job after `job_time`.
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
    // Ten jobs a second.
    void publish_for(Duration time, std::size_t host = 0) {
        for (; time > 0s; time -= 100ms) {
            publish(host);
            network.run_for(100ms);
        }
    }
    // Of the jobs of that time, beyond the bytes of idling.
    Cost cost_of_jobs(Duration time) {
        const Cost idle = cost_of_waiting(time);
        publish_for(2s);  // opens the direct links
        Cost cost = cost_of([&] { publish_for(time); });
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
    std::set<std::size_t> repeated_unflagged;
    Duration job_time{};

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
                if (++starts.at(item.number) > 1 && !item.may_repeat)
                    repeated_unflagged.insert(item.number);
                flagged += item.may_repeat ? 1 : 0;
                hosts_at_work.insert(host);
                const auto confirm = [&messaging, &worker, id = item.id] {
                    messaging.workers().confirm(id, worker);
                };
                job_time == 0s ? confirm() : worker.after(job_time, confirm);
            }
    }

    std::size_t size_;
    bool is_queue_;
    std::size_t names_;
    std::vector<std::uint64_t> verified_ = std::vector<std::uint64_t>(network.size());
    std::map<std::size_t, std::list<Connection>> workers_;
};

}  // namespace hearsay::sim
