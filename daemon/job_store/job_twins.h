#pragma once

#include <functional>

#include "daemon/job_store/job_lines.h"
#include "daemon/job_store/job_tables.h"

namespace hearsay::host {

// The state in which an undecided job is once it has been chosen.
JobState as_chosen(JobState state);

// Decides which of the open jobs with one StoredJob::key a database keeps, and which it hands out
// (docs/decisions/queues.md#twins). UsedIds has the keys of the jobs that are done.
//
// A twin that loses does not count as done, so the flood or another host can bring it again. A
// cancellation frees the id, and nothing would stop that twin then. So the table `losers` lists
// them, and a cancellation ends them together with their job.
class JobTwins {
public:
    struct Twin {
        BatchRow batch;
        std::uint32_t index = 0;
    };
    struct Undecided {
        std::vector<std::pair<Twin, JobState>> jobs;
        std::uint64_t next = 0;  // the position at which to go on
    };
    // Deletes the job, which does not count as done.
    using Drop = std::function<void(const Twin&)>;

    JobTwins(Sqlite& database, JobTables& tables, const JobLines& lines, Drop drop)
        : database_(database), tables_(tables), lines_(lines), drop_(std::move(drop)) {}

    void open();
    void set_role(TwinRole role);
    bool is_arbiter() const { return role_ == TwinRole::arbiter; }
    bool has_job_with_id();
    // Whether several open jobs may have one key.
    bool may_exist() const { return may_exist_; }

    // Whether a job in a state of that version has to be chosen before it is handed out.
    bool is_kept_back(bool has_key, std::uint64_t version) const;
    // Whether an open job with this key was stored before the given one.
    bool has_earlier(ByteView key, std::uint64_t batch, std::uint64_t index);
    // False also while this database abstains, as its job may have been cancelled.
    bool has_chosen(const crypto::Uid& key);
    // Returns whether a new job is to be stored, and drops the twin that it replaces. Workers may
    // have the jobs up to the place `read_to`.
    bool admit(const JobBatch& batch, const StoredJob& job, std::uint64_t read_to);

    // The open job with this key that was stored first.
    std::optional<JobId> first_with(const crypto::Uid& key);
    // The one to keep is the first.
    std::vector<Twin> all_with(const crypto::Uid& key);
    // Drops all but the first `kept` of all_with().
    void drop(const crypto::Uid& key, std::size_t kept);
    // The job with this key has been cancelled. Drops its open twins, and returns the ranges that
    // make all its known twins done.
    std::vector<JobChanges::Done> cancel(const crypto::Uid& key, std::uint64_t now_ms);

    // Looks at no more than `rows_max` jobs.
    Undecided find_undecided(const UndecidedJobs& jobs, std::size_t rows_max);
    bool has_undecided_after(std::uint64_t batch);

private:
    // About 6 MiB. That covers a thousand duplicates a second for the usual lifetime of messages.
    static constexpr std::uint64_t kLosersMax = 65'536;

    bool keeps_undecided() const;
    bool wins(const JobBatch& batch, const StoredJob& job, std::uint64_t read_to);
    void note_loser(const crypto::Uid& key, const BatchHead& head, std::uint32_t index);

    Sqlite& database_;
    JobTables& tables_;
    const JobLines& lines_;
    Drop drop_;
    std::optional<TwinRole> role_;  // it acts as `alone` until it is told
    bool may_exist_ = false;
    bool has_losers_ = false;  // their table is made with the first
};

}  // namespace hearsay::host
