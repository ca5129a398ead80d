#pragma once

#include "daemon/messaging/groups/job_table.h"

namespace hearsay::host {

struct WorkerOptions {
    std::uint64_t limit = 64;                     // of jobs that it has not confirmed
    Duration timeout = std::chrono::seconds(30);  // to confirm one
    std::uint64_t attempts = 5;                   // after which a job is given up
};

// How a worker gives a job back.
struct JobRelease {
    std::optional<Duration> delay{};  // by default none, or a durable queue's backoff
    bool has_failed = false;
    std::string_view error{};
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

    // A worker is suspect once it has failed so many different jobs in a row. While other workers
    // do better, it gets one job at a time with kSuspectPause between them, and no last attempt.
    static constexpr std::size_t kSuspectAfter = 3;
    static constexpr Duration kSuspectPause = std::chrono::seconds(1);
    // Others may not take that job, so it gets one all the same so long after its last failure.
    static constexpr Duration kLastAttemptWaits = std::chrono::seconds(10);
    // They do better while they hold a job, or have confirmed one within this time.
    static constexpr Duration kSuccessCountsFor = std::chrono::seconds(10);
    // A suspect is broken, and needs a person, once it has failed so often while others succeeded.
    // At its pace that takes ten seconds.
    static constexpr std::uint32_t kBrokenAfter = 10;
    // In a durable queue the delay after a failure doubles from the first to the second.
    static constexpr Duration kBackoffMin = std::chrono::seconds(1);
    static constexpr Duration kBackoffMax = std::chrono::hours(1);
    // After a timeout each attempt has twice the time of the one before, so many times. A job that
    // is merely slow then succeeds, and is not started again and again.
    static constexpr std::uint32_t kDoublingsMax = 6;

    // What the workers of one queue can take now.
    struct Demand {
        std::uint64_t jobs = 0;
        bool is_idle = false;       // one of them has nothing to do
        std::uint64_t overdue = 0;  // jobs that they do not take again
    };

    explicit Workers(JobTable& jobs) : jobs_(jobs) {}

    // Adds a worker, or changes it.
    void set(WorkerPort& port, const JobFilter& filter, const WorkerOptions& options);
    // It gets no more jobs, and keeps those that it has.
    void drain(WorkerPort& port);
    // Its jobs go to others, as repeats.
    void remove(WorkerPort& port, Now now, JobTable::Return why = JobTable::Return::crashed);
    // The daemon stops, which costs no job an attempt.
    void remove_all(Now now);

    // Each returns false if the worker does not hold the job. As it may have lost the job by a
    // timeout or with its connection, it can confirm any that was handed out and that it accepts.
    bool confirm(WorkerPort& port, const JobId& id, Now now);
    bool extend(WorkerPort& port, const JobId& id, Now now);
    bool release(WorkerPort& port, const JobId& id, const JobRelease& how, Now now);

    // Takes back the jobs that were not confirmed in time. `has_others`: on other hosts.
    void handle_timeout(bool has_others, Now now);
    // Hands the granted jobs to the least busy workers, and gives back those that none can take.
    // Jobs that were created until `doubt_until` may have been started elsewhere.
    void hand_out(WallTime doubt_until, Now now);
    Demand demand(const std::string& queue, Instant now) const;
    enum class Fit : std::uint8_t { no, yes, alone, alone_when_idle };
    // Whether a worker of that queue would take this job now. One that may have made its workers
    // crash goes only to an idle worker, which takes no other beside it.
    Fit fit_of(const std::string& queue, const Job& job, Instant now) const;
    std::optional<Instant> next_deadline(Instant now) const;
    bool holds_jobs(WorkerPort& port) { return !at(port).leases.empty(); }
    // Those that take new jobs.
    std::size_t count() const;
    std::size_t count_broken() const;
    void set_self(MemberId self, const crypto::NodeId& host) {
        self_ = self;
        host_ = host;
    }

private:
    struct Worker {
        WorkerPort* port = nullptr;
        std::string queue;  // empty: it is draining
        std::function<bool(const JobMessage&)> accepts;
        WorkerOptions options;
        // Jobs that it has let time out. It may still be doing them, so it does not get them again
        // unless it releases them, or until that time: in a queue nothing else would end them.
        std::map<JobId, Instant> overdue;
        std::map<JobId, Instant> leases;          // with their deadlines
        Instant first_deadline = Instant::max();  // none is before
        // One that has let a job time out may hang, and would use up the attempts of its next ones.
        // While the group has other workers it gets none for another timeout, unless it answers.
        Instant rests_until{};
        std::uint64_t last_turn = 0;

        std::uint32_t number = 0;
        std::optional<JobId> alone;  // the last job that it got to do alone
        std::set<JobId> failures;    // since its last success, up to kSuspectAfter
        Instant failing_since{};
        Instant failed_at{};
        std::uint32_t lone_failures = 0;  // since its last success, each after one of another
        bool is_blamed = false;           // it is suspect, and others do better

        std::uint64_t room(Instant now) const;
        Fit fit_of(const Job& job, Instant now) const;
    };

    Worker& at(WorkerPort& port);
    Worker* choose(const Job& job, Instant now);
    bool is_own(const Job& job) const;
    void lease(Worker& worker, Job& job, bool is_repeat, Now now);
    void end_lease(Worker& worker, const JobId& id, JobTable::Return why, Now now,
                   const JobRelease& how = {});
    void note_failure(const Job& job, std::string_view error);
    void assign_blame(Instant now);

    JobTable& jobs_;
    MemberId self_ = 0;
    crypto::NodeId host_;
    std::uint32_t last_number_ = 0;
    std::vector<Worker> workers_;
    std::uint64_t turn_ = 0;
};

}  // namespace hearsay::host
