#pragma once

#include "tests/sim/queues/queue_hosts.h"

namespace hearsay::sim {

// Workers of a simulated queue that behave as the libraries do: they run on while their daemon is
// away, extend their jobs, resume them, and hand back those that are recalled before they start.
class LeaseWorkers {
public:
    struct Worker {
        std::size_t host = 0;
        std::uint64_t limit = 1;
        std::uint64_t runs_at_once = UINT64_MAX;  // the rest of its limit is prefetched
        std::optional<std::uint64_t> attempts{};
        Duration grace{};
        std::optional<Duration> cut_off_wait{};
        Duration reconnects_after = std::chrono::milliseconds(200);
        std::optional<Duration> blocks_for{};  // its timeout, if it has no thread
        bool is_broken = false;
        bool is_draining = false;
        bool is_dead = false;
        std::vector<std::string> topics{};  // none: all of the queue
        std::optional<host::JobStarts> tells{};  // how it starts its jobs

        struct Running {
            std::size_t number = 0;
            Instant until;
        };
        std::map<host::JobId, Running> jobs{};
        std::vector<Connection::Item> prefetched{};
        std::set<host::JobId> recalled{};
        std::size_t starts = 0;
        std::size_t cancellations = 0;
        std::size_t refusals = 0;  // of jobs that it wanted to resume
        std::optional<Instant> connects_at{};
        Instant extends_at{};
        std::unique_ptr<Connection> connection{};
    };

    explicit LeaseWorkers(QueueHosts& hosts);

    Worker& add(Worker worker);
    void kill(Worker& worker);
    // The job takes a healthy worker that long.
    void publish(std::size_t host, Duration time, QueueHosts::Job job = {});
    Duration time_of(std::size_t job) const { return times_.at(job); }
    std::size_t count_starts() const;
    std::size_t count_done() const;

    std::list<Worker> all;
    std::function<void()> on_job;  // a worker has just got one, which it may only prefetch

private:
    void take_turn(Worker& worker, Daemon& daemon);
    void connect(Worker& worker, Daemon& daemon);
    void serve_prefetched(Worker& worker, Daemon& daemon);
    void start(Worker& worker, const Connection::Item& item);
    void wake_after(Duration delay, const Worker& worker);

    QueueHosts& hosts_;
    std::map<std::size_t, Duration> times_;
};

}  // namespace hearsay::sim
