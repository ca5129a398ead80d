#pragma once

#include <list>

#include "daemon/gossip/types/headers.h"
#include "tests/sim/programs/connection.h"

namespace hearsay::sim {

// A network that may grow, with one durable queue and its publishers and workers. It writes down
// what happens to each job, as an observer outside hearsay would.
class QueueHosts final : private Tenant {
public:
    static constexpr const char* kQueue = "work";
    static constexpr const char* kTopic = "jobs/a";

    struct Job {
        // What its publisher asks for.
        std::size_t size = 0;
        Duration delay{};
        std::string key{};
        std::string topic = kTopic;
        // What it does to a healthy worker.
        std::size_t failures = 0;  // before it succeeds
        bool kills = false;

        Instant published{};
        std::uint64_t copies = 0;  // as its publisher was told; 0: it was not accepted
        std::optional<gossip::MessageId> id{};
        std::vector<Instant> starts{};
        std::size_t unflagged_starts = 0;
        std::optional<Instant> confirmed{};
        bool is_duplicate = false;  // as its publisher was told

        // For a keyed queue. All jobs of one run of a daemon come over one connection.
        std::string job_key{};
        Duration lifetime{};
        bool is_addressed = false;  // to each host by its key
        std::pair<std::size_t, std::uint64_t> connection{};
        std::optional<Instant> answered{};
        bool is_unordered = false;  // as its publisher was told
    };
    enum class Habit : std::uint8_t { healthy, fails, hangs };
    // It connects whenever its daemon runs, and a second after it has died.
    struct Worker {
        std::size_t host = 0;
        std::uint64_t limit = 8;
        Duration job_time = std::chrono::milliseconds(5);
        std::optional<std::uint64_t> attempts{};
        Habit habit = Habit::healthy;
        bool is_stopped = false;
        Instant dead_until{};
        std::unique_ptr<Connection> connection{};
    };

    // Returns once the network has formed.
    explicit QueueHosts(Options options);
    ~QueueHosts();
    QueueHosts(const QueueHosts&) = delete;
    QueueHosts& operator=(const QueueHosts&) = delete;

    Network& network() { return network_; }
    JobDisk& disk(std::size_t host) { return hosts_[host].disk.jobs; }
    // Precondition of these four: its daemon runs.
    host::DurableQueues& queues(std::size_t host) {
        return hosts_[host].daemon->messaging().queues();
    }
    // Changes the queue if this host knows it already.
    void create(std::size_t host, const host::QueueOrder& order = {kQueue, {"jobs/*"}});
    api::Queue describe(std::size_t host);
    // Lets time pass until the answer comes.
    std::optional<host::CommandResult> command(std::size_t host, host::JobCommand command);
    // A clean stop with its handover, which Network::kill() would cut short.
    void stop(std::size_t host);
    void stop_and_wait(std::size_t host);
    // The jobs in a host's database.
    api::QueueCounts stored(std::size_t host);
    std::vector<std::size_t> holders(std::size_t seen_by);
    // Which of these hosts coordinates, if each of them has a worker.
    std::size_t coordinator_of(const std::vector<std::size_t>& hosts);

    // Returns the code of a refusal, or nothing.
    std::string publish(std::size_t host, Job job);
    // In one turn of the daemon, so that they can share a batch. `meanwhile` comes before they are
    // signed.
    void publish_together(std::size_t host, std::vector<Job> some,
                          const std::function<void()>& meanwhile = nullptr);
    Worker& add_worker(Worker worker);
    // To be called after a worker has been changed.
    void wake(std::size_t host);

    std::deque<Job> jobs;
    std::list<Worker> workers;
    std::map<std::size_t, std::string> software;  // that a host claims to run, from its next start
    std::function<void(std::size_t job)> on_start;
    std::function<void(std::size_t job)> on_answer;  // within a turn of its daemon
    // For other programs: in each turn of a daemon, and just before it ends.
    std::function<void(std::size_t host, Daemon&)> on_turn;
    std::function<void(std::size_t host)> on_end;
    std::function<bool(std::size_t host)> is_mute;  // its engine runs, and its queues hear nothing

private:
    struct Host {
        Disk disk;
        std::unique_ptr<Daemon> daemon;
        std::uint64_t runs = 0;
        // Keyed jobs that wait for their stamps, with the moments at which they came.
        std::deque<std::pair<std::size_t, std::uint64_t>> unstamped;
        bool awaits_stamp = false;
    };

    void prepare_start(std::size_t node, gossip::EngineSetup& setup) override;
    void handle_start(std::size_t node) override;
    void handle_outputs(std::size_t node, const gossip::Outputs& outputs) override {
        if (!is_mute || !is_mute(node)) hosts_[node].daemon->handle_outputs(outputs);
    }
    void end_turn(std::size_t node) override { hosts_[node].daemon->end_turn(); }
    void handle_stop(std::size_t node) override { hosts_[node].daemon->handle_stop(); }
    void handle_end(std::size_t node, bool is_crash) override;
    Options with_tenant(Options options);

    std::string enqueue(std::size_t host, Job job);
    void stamp_jobs(Host& host);
    bool send(Daemon& daemon, std::size_t number, gossip::Headers headers);
    void leave_when_ready(std::size_t host);
    void take_turn(Worker& worker, Daemon& daemon);
    void connect(Worker& worker, Daemon& daemon);
    void finish(Worker& worker, const Connection::Item& item);

    std::map<std::size_t, Host> hosts_;
    Network network_;  // starts the daemons, so it comes after all that they need
};

}  // namespace hearsay::sim
