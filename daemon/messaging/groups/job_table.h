#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "base/time.h"
#include "daemon/gossip/types/portable_batch.h"
#include "daemon/gossip/types/replay.h"
#include "daemon/messaging/groups/finished_jobs.h"
#include "daemon/messaging/port/memory_budget.h"

namespace hearsay::host {

constexpr std::uint64_t whole_ms(Duration time) {
    return static_cast<std::uint64_t>(time / std::chrono::milliseconds(1));
}

// A job's message, as far as this host has it.
struct JobMessage {
    std::string topic;  // empty: only other hosts have told of it
    std::uint64_t created_ms = 0;
    gossip::Position place{};  // of its batch in the store
    bool is_addressed = false;
    bool is_sealed = false;
    std::shared_ptr<const gossip::OpenedBatch> batch{};  // instead of `place`, in a durable queue
    std::uint64_t publisher = 0;                         // first_bytes_of() it, in a durable queue
    bool is_outline = false;  // the batch is fetched once the job has been granted to this host
    std::uint64_t line = 0;   // the hash of its key, if it has one
    // It was read so long after its end that the group may have started it and forgotten that.
    bool is_overdue = false;
    bool has_default_lifetime = false;

    bool is_readable() const { return place || batch != nullptr || is_outline; }
    // This host has had it, and has it no longer.
    bool is_missing() const { return !topic.empty() && !is_readable(); }
};

struct Job {
    JobId id;
    JobState state;
    JobMessage message;
    std::uint64_t ends_ms = 0;
    std::uint64_t line = 0;              // as in its message, or as another host has told it
    std::uint64_t order = 0;             // in which this host has learnt that it is due
    std::optional<Instant> leased_at{};  // when a worker of this host last got it
    Instant ends_at{};                   // `ends_ms`, as the clock stood when its message was read
    Instant changed_at{};                // when it arrived, became due, or its state was last told
    bool is_leased = false;              // to a worker of this host
    bool began_cut_off = false;          // this host was cut off when that lease began
    bool is_lease_told = false;          // to the other hosts
    bool is_lease_saved = false;         // in the lease file: once it is told, or has been resumed
    std::uint32_t failed_by = 0;  // the number of the worker of this host that last failed it
    std::shared_ptr<const JobLease> lease{};  // null: it does not run, or its host has not said how
    std::optional<Instant> parked_until{};
    std::optional<Instant> due_by{};  // in a group: its delay ends then, whatever the clocks say
    bool is_failure_reported = false;

    bool is_running() const { return state.status == JobStatus::held || parked_until || is_leased; }
    JobRange range() const { return {id, 1, ends_ms, state, line}; }
};

// Where the messages of jobs are: in the message store for a group, in databases for a queue.
class JobSource {
public:
    // Null if its publisher may no longer say it; nullopt if it has gone. The result is valid until
    // the next call.
    virtual std::optional<const gossip::Delivery*> find(const Job& job) = 0;

protected:
    ~JobSource() = default;
};

// Which jobs some workers take. Those with the same `key` accept the same messages.
struct JobFilter {
    std::string key;
    std::function<bool(const JobMessage&)> accepts;
    std::vector<std::string> patterns{};  // it accepts none on other topics
    MemoryAccount memory{};               // of their user
};

// The readable jobs of all groups and queues of a host.
struct JobBudget {
    // What a job takes in a JobTable, beside its batch.
    static constexpr std::size_t kJobBytes = 320;

    // The tables together get a sixteenth of the daemon's memory. They can reach twice
    // `readable_max`, because they read ahead, and take whole batches.
    void fit_into(std::uint64_t memory) {
        readable_max = static_cast<std::size_t>(
            std::min<std::uint64_t>(readable_max, memory / 16 / (2 * kJobBytes)));
        share = std::min(share, readable_max / 32);
    }

    // Beyond it only a table that has less than its share takes more. Other jobs wait in the store.
    std::size_t readable_max = 200'000;
    std::size_t share = 2048;
    std::size_t readable = 0;
};

// What one host knows of the jobs of a group: those that are open, in queues for its workers, and
// those that are finished. It merges what other hosts say, and collects what they have to be told.
class JobTable {
public:
    // With so many open jobs that can be read here, the rest wait in the store.
    static constexpr std::size_t kReadableMax = 100'000;
    // This includes jobs that were read ahead, and those whose message this host does not have.
    static constexpr std::size_t kOpenMax = 2 * kReadableMax;
    // A job is reported so long after its end, as another host may have taken it just before.
    static constexpr std::uint64_t kExpiryMarginMs = 1000;
    // The store has a message for some seconds even if its publisher's clock is far behind. So a
    // job ends no sooner than this after it was read.
    static constexpr std::uint64_t kLifetimeMsMin = 1000;
    // A job can be held past its end. Its host then says so again and again, and the others forget
    // it if they have not heard of it for three times as long: they have missed how it ended.
    static constexpr Duration kRetellAfter = std::chrono::seconds(10);

    // A durable table keeps the state of a job that it cannot hand out for so long, until the
    // databases have it. A holder that is cut off keeps what it has to revise after the outage.
    static constexpr Duration kStateKeptFor = std::chrono::seconds(30);

    // The jobs that wait for workers who accept the same messages, oldest first.
    struct Queue : JobFilter {
        std::map<std::uint64_t, Job*> ready;
    };
    // Why a held job waits again. Those from `failed` on use up an attempt.
    enum class Return : std::uint8_t {
        unstarted,
        prefetched,  // it was behind another job in a worker that has hung or crashed
        interrupted,
        failed,
        timed_out,
        crashed,
    };

    struct Lost {
        JobId id;
        std::string topic;
        bool is_sealed = false;
    };
    struct Counts {
        std::uint64_t confirmed = 0;
        std::uint64_t repeats = 0;
        std::uint64_t failed = 0;
        std::uint64_t expired = 0;
    };

    // A durable table is a window on the databases of a queue: its jobs do not expire, those that
    // fail are set aside, and one that is delayed is read again when it is due.
    explicit JobTable(JobBudget& budget, bool is_durable = false)
        : budget_(budget), is_durable_(is_durable) {}
    ~JobTable() { budget_.readable -= readable_count_; }
    JobTable(const JobTable&) = delete;
    JobTable& operator=(const JobTable&) = delete;

    bool is_durable() const { return is_durable_; }
    void set_self(MemberId self) { self_ = self; }
    // This host has the message. Nothing happens if the job is finished.
    void add(const JobId& id, JobMessage message, std::uint64_t ends_ms, Now now);
    // The message of a held job has left the store, or is forbidden now. Another host may still
    // have it. If none hands it out, it is reported when it expires.
    void lose_message(Job& job, bool is_forbidden, WallTime now);
    // Of all jobs that wait, as they are about to be read again.
    void drop_messages();
    // Takes what another host says, as far as it is newer. Resumes a job that was taken from this
    // host while a worker here still has it.
    void merge(const JobRange& jobs, Now now);
    // The same for an update, which was `sent` then by the clock of its sender.
    void merge_from(MemberId sender, WallTime sent, const JobRange& jobs, Now now);
    void merge_lease(const ToldLease& told, Now now);
    // The same for what a database says. What is new is told to the others.
    void merge_and_tell(const JobRange& jobs, Now now);
    // A decision of this host, which the others are told. A job that it finishes is destroyed.
    void decide(Job& job, JobState state, Now now);
    void hand_back(Job& job, Return why, Now now, Duration delay = {});
    // Keeps a held job for its worker, whose daemon stops or is out of reach.
    void park(Job& job, Return why, Duration time, Now now);
    // Ends its parking or its delay, on all hosts.
    void make_due(Job& job, Now now);
    // Returns a waiting job to the member that it was `taken_from`, whose attempt goes on.
    void resume(Job& job, Now now);
    // The same for a job that a worker of this host has.
    void take_back(Job& job, Now now);
    // After its last attempt. If that `is_provisional`, it binds no other host.
    void give_up(Job& job, bool is_provisional, Now now);
    // This host has company again, so what it gave up while it was cut off waits here too.
    void reopen_provisional(Now now);
    // Finishes a job without a word, here and for whoever gets a snapshot.
    void cancel(const JobId& id, Now now);
    void set_leased(Job& job, bool is_leased, Now now);
    // Makes the entry if needed. Null: the job is finished, or there is no room.
    Job* find_or_make(const JobId& id, std::uint64_t ends_ms);
    Job* find(const JobId& id);
    bool is_finished(const JobId& id) const { return finished_.contains(id); }
    // What another host would be told of the job, if anything. `ends_ms` is for a finished one.
    std::optional<JobRange> range_of(const JobId& id, std::uint64_t ends_ms) const;

    // Returns whether the job may still be started. If it outlives its end, that is put off, so
    // that other hosts believe its claim.
    bool is_alive(Job& job, Now now);
    bool has_open(const crypto::Uid& batch) const;
    void keep_finished(const crypto::Uid& batch, WallTime now) { finished_.prolong(batch, now); }

    // A `line` of 0 changes nothing.
    void set_line(Job& job, std::uint64_t line);
    // Whether another job with its key is running.
    bool is_key_busy(const Job& job);
    // A holder offers this job, so other waiting jobs with its key have lost their turn.
    void put_first(const JobId& id);

    // Makes the queue, or fills it anew.
    void set_queue(const JobFilter& filter);
    void remove_queue(const std::string& key) { queues_.erase(key); }
    const std::map<std::string, Queue>& queues() const { return queues_; }

    // Queues the jobs whose delay is over, and reports those that have expired.
    void handle_timeout(Now now);
    std::optional<Instant> next_deadline(Now now) const;
    // Drops the jobs for which this returns true, and returns their number.
    std::uint64_t forget_if(Now now, const std::function<bool(const Job&)>& is_forgotten);
    // A clock that is ahead ends a started job early, and its message can then be read again as a
    // new job. Returns, once, the time up to which such jobs were created, or else 0.
    WallTime take_doubt(WallTime now);

    // All that differs from a job that nobody has touched.
    JobRanges open_states() const;
    // Empties `untold_leases`.
    std::vector<ToldLease> take_untold_leases(Instant now);
    const FinishedJobs& finished() const { return finished_; }
    std::map<JobId, Job>& open() { return open_; }
    const std::map<JobId, Job>& open() const { return open_; }
    std::size_t readable_count() const { return readable_count_; }
    // With `more` room for a second reader.
    bool is_full(bool more = false) const;
    std::size_t held_count() const;
    std::size_t parked_count() const { return parked_.size(); }
    std::size_t held_by(MemberId member) const;
    // When a worker of any host has last confirmed a job.
    Instant confirmed_at() const { return confirmed_at_; }
    const Counts& counts() const { return counts_; }
    // Rises when a job that was held waits again, without a delay.
    std::uint64_t returns() const { return returns_; }
    // Rises with every change that is worth saving.
    std::uint64_t revision() const { return revision_; }

    // Jobs were finished by an operator or on another host, and not by a worker of this one.
    std::function<void(const JobRange&)> on_ended_elsewhere;

    // Whether a waiting job goes on waiting beyond its end.
    std::function<bool(const Job&, Now)> outlives_end;

    // These wait for the owner, who empties them.
    JobRanges untold;
    std::set<JobId> untold_leases;
    std::vector<JobId> granted;   // to this host, and with no worker yet
    JobRanges unsaved;            // of a durable table: what has ended, or waits in a new state
    JobFailures untold_failures;  // likewise
    JobFailures unsaved_failures;
    std::vector<Lost> failed;
    std::vector<Lost> expired;
    std::uint64_t dropped = 0;    // jobs whose message has left the store, or that found no room
    std::uint64_t forgotten = 0;  // jobs that have ended, and nobody remembers how
    std::uint64_t regained = 0;   // jobs whose message was missing, and has come back
    bool keeps_finished = false;  // no database can be told of them now
    bool is_cut_off = false;      // the group has other hosts, and none is within reach
    bool has_database = false;    // as a holder, or for jobs that this host has published
    bool is_keyed = false;        // so a holder may offer a job only once another has ended

private:
    using Entry = std::map<JobId, Job>::iterator;

    Entry erase(Entry entry);
    Entry forget(Entry entry, Instant now);
    void set_message(Job& job, JobMessage message);
    void drop_message(Job& job);
    std::vector<Job*> others_of_key(const Job& job);
    void make_room(Now now);
    void uncount_held(const JobState& state);
    void set_state(Job& job, const JobState& state, Now now);
    void set_parked_until(Job& job, std::optional<Instant> until);
    void limit_delay(Job& job, WallTime began, Now now);
    void clear_due_by(Job& job);
    void end_parking(Job& job, Now now);
    void report_if_failed(Job& job);
    void finish(const JobRange& jobs, bool is_own, Now now);
    void enqueue(Job& job, Now now);
    void dequeue(const Job& job);
    void sweep(Now now);

    JobBudget& budget_;
    bool is_durable_;
    MemberId self_ = 0;
    std::map<JobId, Job> open_;
    FinishedJobs finished_{is_durable_};
    std::map<std::string, Queue> queues_;
    std::set<std::pair<std::uint64_t, JobId>> delayed_;  // by due_ms
    std::set<std::pair<Instant, JobId>> parked_;         // by parked_until
    std::set<std::pair<Instant, JobId>> limited_;        // by due_by
    std::set<std::pair<std::uint64_t, JobId>> lines_;    // the keyed jobs, by their line
    std::size_t readable_count_ = 0;
    std::map<MemberId, std::size_t> held_;  // how many jobs, of each member that has any
    Instant confirmed_at_ = Instant::min();
    std::uint64_t last_order_ = 0;
    std::uint64_t first_end_ms_ = UINT64_MAX;  // no open job ends before
    std::uint64_t forgotten_end_ms_ = 0;       // the latest end of a started job that is forgotten
    std::uint64_t doubt_ms_ = 0;               // see take_doubt()
    Instant swept_at_{};
    Instant room_made_at_{};
    Instant forget_at_{};
    Counts counts_;
    std::uint64_t revision_ = 0;
    std::uint64_t returns_ = 0;
};

}  // namespace hearsay::host
