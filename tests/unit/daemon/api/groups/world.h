#pragma once

#include <algorithm>
#include <list>
#include <memory>
#include <random>

#include "base/insist.h"
#include "daemon/messaging/groups/group.h"

// Hosts of one queue group and their workers, on a simulated clock. The network below them is a
// model of what the engine gives: messages and values arrive late and in any order, are repaired
// for as long as they live, and a host that is silent for two seconds counts as failed.
namespace hearsay::host::group_sim {

using namespace std::chrono_literals;

// What happened to one job, as its publisher, the workers and the reports saw it.
struct Fate {
    JobId id;
    WallTime created;
    std::uint64_t ends_ms = 0;
    std::string topic;
    std::size_t recipient = SIZE_MAX;  // the only host that gets it, if it is addressed
    unsigned failures = 0;             // its first so many attempts fail
    unsigned starts = 0;               // times that a worker began it
    unsigned unflagged_starts = 0;
    unsigned confirmations = 0;
    bool is_failed = false;
    bool is_expired = false;
    std::set<std::size_t> known_by;  // hosts that have seen it, and have not crashed since
};

struct Worker final : WorkerPort {
    struct Taken {
        JobId id;
        bool is_repeat = false;
    };

    bool has_room() const override { return taken.size() < 200; }
    bool hand(const Job& job, bool is_repeat) override {
        INSIST(std::ranges::count(taken, job.id, &Taken::id) == 0);
        taken.push_back({job.id, is_repeat});
        return true;
    }

    std::deque<Taken> taken;
    Duration job_time{};
    std::optional<Instant> done_at;  // with the first of `taken`
    Instant paused_until{};
    bool is_leaving = false;
};

struct Host {
    struct Seen {
        GroupMember member;
        Instant heard_at;
    };

    std::unique_ptr<Group> group{};  // null: the daemon is not running
    std::list<Worker> workers{};
    GroupMember value;
    std::map<std::size_t, Seen> seen{};  // the values of the hosts, by their number
    std::vector<GroupMember> members{};  // as last given to the group
    std::set<JobId> store{};
    Bytes disk;
    Instant started_at{};
    Instant paused_until{};
    int side = 0;  // of a partition
    bool is_dirty = false;
};

class World {
public:
    static constexpr std::uint64_t kAttempts = 4;
    static constexpr Duration kStep = 2ms;

    explicit World(std::uint64_t seed) : random_(seed), delay_max_(below(2) == 0 ? 4ms : 60ms) {}

    std::uint64_t below(std::uint64_t bound) { return random_() % bound; }
    Duration up_to(Duration most) {
        return Duration(below(static_cast<std::uint64_t>(most.count())));
    }
    Instant now() const { return now_.monotonic; }
    bool is_running(std::size_t host) const {
        return hosts[host].group != nullptr && hosts[host].paused_until <= now();
    }

    void start_host(std::size_t number);
    void stop_host(std::size_t number);
    void kill_host(std::size_t number);
    // With an empty topic it takes all.
    Worker& add_worker(std::size_t host, std::uint64_t limit, Duration job_time,
                       const std::string& topic = "");
    void dismiss_worker(std::size_t host, Worker& worker);
    void kill_worker(std::size_t host, Worker& worker);
    // One batch, of which each job has the topic, recipient and failures of `kind`.
    void publish(std::uint32_t count, Duration lifetime, const Fate& kind = {});
    void run_for(Duration time);

    std::deque<Host> hosts;
    std::map<JobId, Fate> fates;
    std::uint64_t updates_sent = 0;
    unsigned loss_percent = 0;  // of updates that never arrive

private:
    struct Update {
        std::size_t from = 0;
        std::size_t to = 0;
        Bytes bytes;
        Instant ends;
    };

    Instant soon() { return now() + up_to(delay_max_); }
    bool reaches(std::size_t from, std::size_t to) const {
        return is_running(to) && hosts[from].side == hosts[to].side;
    }
    bool send(std::size_t from, const std::vector<crypto::NodeId>& to, ByteView bytes);
    void deliver(const Update& update);
    void deliver(std::size_t host, const JobId& first, std::uint32_t count);
    void announce(std::size_t number);
    void spread(std::size_t from, std::size_t to, const GroupMember& value);
    void detect(std::size_t number);
    void work(Host& host);
    void serve(Host& host);
    void save(Host& host);

    std::mt19937_64 random_;
    Duration delay_max_;
    Now now_{Instant(1h), {1'800'000'000'000}};
    std::multimap<Instant, std::function<void()>> events_;
    std::vector<std::pair<JobId, std::uint32_t>> batches_;
    std::vector<Bytes> farewells_;
};

}  // namespace hearsay::host::group_sim
