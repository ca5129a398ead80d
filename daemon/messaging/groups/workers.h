#pragma once

#include "daemon/messaging/groups/job_table.h"

namespace hearsay::host {

struct WorkerOptions {
    std::uint64_t limit = 64;                     // of jobs that it has not confirmed
    Duration timeout = std::chrono::seconds(30);  // to confirm one
    std::uint64_t attempts = 5;                   // after which a job is given up
};

// The other end of a worker: a connection, or a simulated program.
class WorkerPort {
public:
    // Whether what it was sent has been read, so far that more may follow.
    virtual bool has_room() const = 0;
    enum class Handed : std::uint8_t { yes, gone, forbidden };
    virtual Handed hand(const Job& job, bool is_repeat) = 0;

protected:
    ~WorkerPort() = default;
};

// The workers that a group has on this host, and which jobs each has for how long.
class Workers {
public:
    // A granted job waits so long for a worker that has not read its last ones, then goes back.
    static constexpr Duration kUnreadMax = std::chrono::seconds(1);

    // What the workers of one queue can take now.
    struct Demand {
        std::uint64_t jobs = 0;
        bool is_idle = false;  // one of them has nothing to do
    };

    explicit Workers(JobTable& jobs) : jobs_(jobs) {}

    // Adds a worker, or changes it. Those with the same `queue` accept the same messages.
    void set(WorkerPort& port, const std::string& queue,
             std::function<bool(const JobMessage&)> accepts, const WorkerOptions& options);
    // It gets no more jobs, and keeps those that it has.
    void drain(WorkerPort& port);
    // Its jobs go to others, as repeats.
    void remove(WorkerPort& port, Now now, JobTable::Return why = JobTable::Return::failed);
    // The daemon stops, which costs no job an attempt.
    void remove_all(Now now);

    // Each returns false if the worker does not hold the job. As it may have lost the job by a
    // timeout or with its connection, it can confirm any that was handed out and that it accepts.
    bool confirm(WorkerPort& port, const JobId& id, Now now);
    bool extend(WorkerPort& port, const JobId& id, Now now);
    bool release(WorkerPort& port, const JobId& id, Duration delay, bool has_failed, Now now);

    // Takes back the jobs that were not confirmed in time. `has_others`: on other hosts.
    void handle_timeout(bool has_others, Now now);
    // Hands the granted jobs to the least busy workers, and gives back those that none can take.
    // Jobs that were created until `doubt_until` may have been started elsewhere.
    void hand_out(WallTime doubt_until, Now now);
    Demand demand(const std::string& queue, Instant now) const;
    // Whether a worker of that queue has room, and is not still busy with this job.
    bool would_take(const std::string& queue, const JobId& id, Instant now) const;
    std::optional<Instant> next_deadline(Instant now) const;
    bool holds_jobs(WorkerPort& port) { return !at(port).leases.empty(); }
    // Those that take new jobs.
    std::size_t count() const;
    void set_self(MemberId self) { self_ = self; }

private:
    struct Worker {
        WorkerPort* port = nullptr;
        std::string queue;  // empty: it is draining
        std::function<bool(const JobMessage&)> accepts;
        WorkerOptions options;
        // Jobs that it has let time out. It may still be doing them, so it does not get them again
        // unless it releases them.
        std::set<JobId> overdue;
        std::map<JobId, Instant> leases;          // with their deadlines
        Instant first_deadline = Instant::max();  // none is before
        // One that has let a job time out may hang, and would use up the attempts of its next ones.
        // While the group has other workers it gets none for another timeout, unless it answers.
        Instant rests_until{};
        std::uint64_t last_turn = 0;

        std::uint64_t room(Instant now) const;
        bool would_take(const JobId& id, Instant now) const {
            return room(now) > 0 && !overdue.contains(id);
        }
    };

    Worker& at(WorkerPort& port);
    Worker* choose(const Job& job, Instant now);
    bool is_own(const Job& job) const;
    void lease(Worker& worker, Job& job, bool is_repeat, Now now);
    void end_lease(const Worker& worker, const JobId& id, JobTable::Return why, Now now,
                   Duration delay = {});

    JobTable& jobs_;
    MemberId self_ = 0;
    std::vector<Worker> workers_;
    std::uint64_t turn_ = 0;
};

}  // namespace hearsay::host
