#pragma once

#include "daemon/messaging/groups/failure_streak.h"
#include "daemon/messaging/groups/parked_jobs.h"
#include "daemon/messaging/port/work_end.h"

namespace hearsay::host {

// When a worker starts the jobs that it is handed. Workers do not report each start, so this tells
// which jobs may have started, and whether a worker with a job that has timed out can start more.
enum class JobStarts : std::uint8_t {
    in_places,   // up to its limit at once
    one_by_one,  // each when it has answered for all earlier ones
    in_order,    // whenever it has room for them, of which the daemon knows nothing
    on_arrival,  // at once, however many it has not answered for
};

struct WorkerOptions {
    std::uint64_t limit = 64;                     // of jobs that it has not confirmed
    Duration timeout = std::chrono::seconds(30);  // to confirm one
    std::uint64_t attempts = 5;                   // after which a job is given up
    bool takes_recalls = false;                   // it hands back jobs that it has not started

    // These are for durable queues.
    bool resumes = false;      // it keeps its jobs while the daemon restarts
    bool is_blocking = false;  // it may notice that only when its timeout is over
    Duration grace{};          // for which its jobs are parked if this host fails
    Duration cut_off_wait{};   // for which it leaves the backlog alone if this host is cut off
    std::uint32_t user = 0;
    std::string name{};  // for listings

    JobStarts starts = JobStarts::in_places;
};

// How a worker gives a job back.
struct JobRelease {
    std::optional<Duration> delay{};  // by default none, or a durable queue's backoff
    bool has_failed = false;
    std::string_view error{};
    bool is_final = false;  // no further attempt would help
};

// The other end of a worker: a connection, or a simulated program.
class WorkerPort {
public:
    // Whether what it was sent has been read, so far that more may follow.
    virtual bool has_room() const = 0;
    // Whether any of it has not been read.
    virtual bool has_unread() const { return false; }
    enum class Handed : std::uint8_t { yes, gone, forbidden };
    virtual Handed hand(const Job& job, bool is_repeat) = 0;
    // An operator wants the worker to end this job.
    virtual void cancel(const JobId& /*job*/) {}
    // The worker is to hand this job back, unless it has started on it.
    virtual void recall(const JobId& /*job*/) {}
    // An attempt has ended. The port fills in `kind` and `subject`.
    virtual void note_work(WorkEnd /*end*/) {}

protected:
    ~WorkerPort() = default;
};

// The workers that a group has on this host, and which jobs each has for how long.
class Workers {
public:
    // A granted job waits so long for a worker that has not read its last ones, then goes back.
    static constexpr Duration kUnreadMax = std::chrono::seconds(1);
    // The same for a job whose batch is being fetched.
    static constexpr Duration kFetchMax = std::chrono::seconds(15);
    // A lease is told to the other hosts and saved once it is so old, so short jobs cost nothing.
    static constexpr Duration kLeaseToldAfter = std::chrono::milliseconds(100);
    // In each such period. With a large limit, short jobs get that old by waiting in their worker.
    static constexpr std::size_t kLeasesToldMax = 64;
    // A stop parks a job for its worker's timeout, but no longer than this or its grace, as the
    // host may not return. A blocking worker needs all of its timeout.
    static constexpr Duration kParkedMax = std::chrono::minutes(1);
    // A job whose time is over is recalled first, and its worker has so long to hand it back.
    static constexpr Duration kRecallWait = std::chrono::seconds(1);
    // A job that may crash workers has one to itself for so long. A guess at when most crashes
    // come.
    static constexpr Duration kAloneFor = std::chrono::seconds(2);
    // Once such a job has been due for so long, a worker takes no others until it is idle. If that
    // takes longer than kReservedFor, the job starts beside the long ones.
    static constexpr Duration kReserveAfter = std::chrono::minutes(1);
    static constexpr Duration kReservedFor = std::chrono::seconds(10);
    // Orders to stop are remembered for an hour, for workers that are away, and at most so many.
    static constexpr std::size_t kStoppedMax = 8192;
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

    explicit Workers(JobTable& jobs);
    Workers(const Workers&) = delete;
    Workers& operator=(const Workers&) = delete;

    // Adds a worker, or changes it.
    void set(WorkerPort& port, const JobFilter& filter, const WorkerOptions& options);
    // It gets no more jobs, and keeps those that it has.
    void drain(WorkerPort& port);
    // Its jobs go to others, as repeats.
    void remove(WorkerPort& port, Now now);
    // The daemon stops, which costs no job an attempt. Those of workers that resume are parked.
    void remove_all(Now now);
    // The worker has kept these jobs from an earlier connection, and no others if `is_all`. Returns
    // those that are not known to be finished or with another worker.
    std::vector<JobId> resume(WorkerPort& port, const std::vector<JobId>& ids, bool is_all,
                              Now now);

    // What the owner of a durable queue decides for all its workers. Attempts of 0: their own.
    // A pause also recalls the jobs that the workers have.
    void set_paused(bool is_paused);
    void set_attempts(std::uint64_t attempts) { attempts_ = attempts; }
    // They take only jobs that this host has published since then.
    void withhold_backlog(std::optional<WallTime> since) { withheld_before_ = since; }
    // Tells the worker that has one of these jobs, or comes back with it, to end it.
    void stop(const JobRange& jobs);
    JobRanges recent_stops(WallTime now);
    // Asks the workers to hand back every job that they have not started.
    void recall_all();

    // Each returns false if the worker does not hold the job. As it may have lost the job by a
    // timeout or with its connection, it can confirm any that was handed out and that it accepts.
    bool confirm(WorkerPort& port, const JobId& id, Now now);
    bool extend(WorkerPort& port, const JobId& id, Now now);
    bool release(WorkerPort& port, const JobId& id, const JobRelease& how, Now now);

    struct OtherHosts {
        bool have_workers = false;
        bool have_healthy_workers = false;
        std::optional<WallTime> cut_off_since;
    };
    // Takes back the jobs that were not confirmed in time, and decides what each worker may take.
    void serve(const OtherHosts& others, Now now);
    // Hands the granted jobs to the least busy workers, and gives back those that none can take.
    // Jobs that were created until `doubt_until` may have been started elsewhere.
    void hand_out(WallTime doubt_until, Now now);
    // Gives back the granted jobs that no worker has yet, which costs them no attempt.
    void void_grants(Now now);
    Demand demand(const std::string& queue, Instant now) const;
    enum class Fit : std::uint8_t { no, yes, alone, alone_when_idle };
    // Whether a worker of that queue would take this job now. One that may have made its workers
    // crash goes only to an idle worker.
    Fit fit_of(const std::string& queue, const Job& job, Instant now) const;
    // For a job that waits for an idle worker. Returns whether that has changed the demand.
    bool reserve(const std::string& queue, const Job& job, Now now);
    std::optional<Instant> next_deadline(Instant now) const;
    bool holds_jobs(WorkerPort& port) { return !at(port).leases.empty(); }
    OpenWork jobs_of(const WorkerPort& port) const;
    struct Places {
        OpenWork taken;                // by its jobs, also by those that have timed out
        std::uint64_t prefetched = 0;  // its jobs that are known to wait behind another
        bool is_hung = false;          // jobs that have timed out keep it from starting any other
    };
    Places places_of(const WorkerPort& port) const;
    // Those that take new jobs.
    std::size_t count() const;
    // The workers that take new jobs, and hand them back when they are recalled.
    std::size_t count_recallable() const;
    std::size_t count_broken() const;
    // Those that leave the backlog alone now, as this host is cut off.
    std::size_t count_cut_off() const;
    bool has_cut_off_wait() const;
    bool has_healthy() const;

    ParkedJobs& parked() { return parked_; }
    std::vector<SavedLease> leases_to_save(WallTime now) const;
    // Rises when those change.
    std::uint64_t revision() const { return revision_; }
    void set_self(MemberId self, const crypto::NodeId& host) {
        self_ = self;
        host_ = host;
    }

private:
    struct Lease {
        Instant since{};
        Instant deadline{};
        std::uint64_t turn = 0;    // rises in the order in which jobs are handed out
        bool is_recalled = false;  // as its time is over
    };
    struct Worker {
        WorkerPort* port = nullptr;
        std::string queue;  // empty: it is draining
        JobFilter filter;
        std::optional<WallTime> own_since;  // it takes only what this host has published since
        Duration cut_off_left{};
        WorkerOptions options;
        // Jobs that it has let time out. It may still be doing them, so it does not get them again
        // unless it releases them, or until that time: in a queue nothing else would end them.
        std::map<JobId, Instant> overdue;
        std::map<JobId, Lease> leases;
        // Leases that have timed out. Each keeps its place until the worker answers for that job.
        std::multimap<JobId, Lease> unanswered;
        Instant first_deadline = Instant::max();  // none is before
        // One that has let a job time out may hang, and would use up the attempts of its next ones.
        // While the group has other workers it gets none for another timeout, unless it answers.
        Instant rests_until{};
        std::uint64_t last_turn = 0;
        // It may have read the jobs up to this turn: it has spoken since, or had nothing left to
        // read.
        std::uint64_t read_turn = 0;
        std::uint64_t timed_out_turn = 0;  // the highest of a job that has timed out

        std::uint32_t number = 0;
        std::optional<JobId> alone;  // the last job that it got to do alone
        Instant alone_until{};
        std::optional<JobId> reserved_for;
        Instant reserved_until{};
        FailureStreak streak;
        std::shared_ptr<const JobLease> last_lease;  // jobs that start together share it
        std::set<JobId> cancelled;  // those of its jobs that it has been told to end
        std::set<JobId> to_recall;  // its jobs that have ended elsewhere since the last turn

        bool has_risky_job() const { return alone && leases.contains(*alone); }
        bool is_hung() const;
        void note_answer();
        void check_reading();
        bool seems_unread(std::uint64_t turn) const {
            return options.takes_recalls && turn > read_turn;
        }
        // Of the oldest job for which it has not answered.
        std::uint64_t first_turn() const;
        // Its leased and overdue jobs within that range.
        std::vector<JobId> jobs_within(const JobRange& jobs) const;
    };

    Worker& at(WorkerPort& port);
    void enter_queue(Worker& worker);
    void restrict_to_own(Worker& worker, std::optional<WallTime> cut_off_since, WallTime now);
    std::uint64_t attempts_of(const Worker& worker) const;
    std::uint64_t room_of(const Worker& worker, Instant now) const;
    Fit fit_of(const Worker& worker, const Job& job, Instant now) const;
    Worker* choose(const Job& job, Instant now);
    bool has_last_attempt(const Worker& worker) const;
    bool is_own(const Job& job) const;
    void lease(Worker& worker, Job& job, bool is_repeat, Now now);
    void begin_lease(Worker& worker, Job& job, std::uint32_t attempt, Now now);
    bool resume_job(Worker& worker, const JobId& id, const std::optional<SavedLease>& saved,
                    Now now);
    static void count_end(const Worker& worker, const Job* job, WorkEnd::Outcome outcome,
                          std::string_view error, Instant now);
    // Returns how a job goes back from a worker that has crashed or has let it time out. `why` is
    // that cause, and holds if the job has started.
    JobTable::Return judge_end(const Worker& worker, const JobId& id, bool is_first, bool is_unread,
                               JobTable::Return why, Now now);
    void note_end(Worker& worker, const JobId& id, const Job* job);
    void fail(Worker& worker, Job& job, JobTable::Return why, const JobRelease& how, Now now);
    void end_lease(Worker& worker, const JobId& id, JobTable::Return why, Now now,
                   const JobRelease& how = {});
    void note_failure(const Job& job, std::string_view error);
    bool has_rivals() const { return has_others_ || count() > 1; }
    void end_overdue(Worker& worker, Now now);
    void tell_leases(Now now);
    void tell_stops(Worker& worker);
    void note_ended_elsewhere(const JobRange& jobs);
    static void recall(Worker& worker, const JobId& id);

    JobTable& jobs_;
    MemberId self_ = 0;
    crypto::NodeId host_;
    std::uint32_t last_number_ = 0;
    std::vector<Worker> workers_;
    std::uint64_t turn_ = 0;
    ParkedJobs parked_{jobs_};
    Instant tell_leases_at_ = Instant::max();
    std::uint64_t revision_ = 0;
    JobRanges stopped_;  // `ends_ms`: when each is forgotten
    bool has_untold_stops_ = false;
    bool has_untold_pause_ = false;  // it has begun, or a worker has come with jobs during it
    bool has_others_ = false;        // workers on other hosts
    bool is_paused_ = false;
    std::uint64_t attempts_ = 0;
    std::optional<WallTime> withheld_before_;
};

}  // namespace hearsay::host
