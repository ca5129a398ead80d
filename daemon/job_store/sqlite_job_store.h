#pragma once

#include "daemon/job_store/failure_summary.h"
#include "daemon/job_store/job_ends.h"
#include "daemon/job_store/job_lines.h"
#include "daemon/job_store/job_listing.h"
#include "daemon/job_store/job_tables.h"
#include "daemon/job_store/job_twins.h"
#include "daemon/job_store/used_ids.h"

namespace hearsay::host {

// A queue's jobs in SQLite; docs/decisions/queues.md#sqlite has the reasons. Every method throws
// SqliteError. After that the object is to be destroyed, which rolls its transaction back.
class SqliteJobStore : public JobStore {
public:
    // One step of anything looks at so many rows, which takes some tens of milliseconds at most.
    static constexpr std::size_t kRowsPerStep = 2048;
    // A page of due jobs ends at the first of these.
    static constexpr std::size_t kPageJobs = 1024;
    static constexpr std::size_t kPageBatches = 128;
    static constexpr std::size_t kPageBytes = std::size_t{256} << 10;

    // New jobs are refused below this, so that there is still room to finish the old ones.
    static constexpr std::uint64_t kFreeBytesMin = std::uint64_t{32} << 20;
    // But down to this, which is the size of a log, a queue may have kReservedBytes of jobs, so
    // that no other queue locks it out. It may also fill the free pages of its own file.
    static constexpr std::uint64_t kFreeBytesFloor = std::uint64_t{8} << 20;
    static constexpr std::uint64_t kReservedBytes = std::uint64_t{1} << 20;
    // A database with no more pages in use is checked whole when it is opened, in about 0.2 s.
    static constexpr std::uint64_t kCheckedPagesMax = 1024;

    struct Options {
        std::function<std::uint64_t()> free_bytes;  // of the disk
        StoreProgress reached{};                    // the database is known to have got so far
        bool is_suspect = false;                    // it is checked whole, however large it is
        std::size_t remembered_max = kRememberedMax;
    };

    // It is frozen at first, so that a damaged file stays as it was found.
    SqliteJobStore(const std::string& path, Options options);
    // For a database in memory. `has_room`: whether it takes new jobs.
    SqliteJobStore(const std::string& path, std::function<bool()> has_room,
                   std::size_t remembered_max = kRememberedMax);

    // QueueFile::created as of the last transaction; 0 if there was none.
    std::uint64_t created() const { return totals_.created; }
    // When it returns, the work is on disk.
    void transact(std::uint64_t created, const QueueDisk::Work& work);
    StoreProgress progress() const;
    // Its queue has been deleted. If it was created again, the jobs that `file` describes stay,
    // and all else goes. False: there are none, and nothing was changed.
    bool carry_over(const QueueFile& file);
    // Deletes the rows of all done jobs, in a transaction of its own. False: there are none.
    bool delete_deferred();
    // See Sqlite.
    std::uint64_t take_steps() { return database_.take_steps(); }
    void freeze(bool is_on) { database_.freeze(is_on); }
    void empty_log() { database_.empty_log(); }
    void limit_cache(std::size_t bytes) { database_.limit_cache(bytes); }
    std::size_t cached_bytes() const { return database_.cached_bytes(); }
    void release_cache() { database_.release_cache(); }

    void set_time(WallTime now) override { now_ms_ = now.ms; }
    void set_twin_role(TwinRole role) override { twins_.set_role(role); }
    void set_max_jobs(std::uint64_t count) override { max_jobs_ = count; }
    void make_keyed() override { lines_.create(); }
    Added add(const JobBatch& batch) override;
    bool is_twin(const JobBatch& batch, const StoredJob& job) override;
    bool has_chosen_twin(const StoredJob& job) override { return twins_.has_chosen(*job.key); }
    void drop_twin(const JobId& id) override;
    void end_twin(const BatchHead& head, std::uint32_t index) override {
        merge_done(done_range_of(head, index, index, now_ms_));
    }
    Chosen choose(const UndecidedJobs& jobs) override;
    bool has_undecided_after(std::uint64_t batch) override {
        return twins_.has_undecided_after(batch);
    }
    bool has(const BatchHead& head) override;
    std::optional<JobBatch> load(const BatchHead& head) override;
    std::vector<std::pair<std::uint64_t, BatchHead>> heads(std::uint64_t after, std::uint64_t until,
                                                           std::size_t limit) override;
    std::uint64_t count_jobs(std::uint64_t after, std::uint64_t until) override;
    bool drop(std::uint64_t until) override;
    void apply(const JobRange& jobs) override;
    void cancel(const JobRange& jobs) override { finish(jobs, Erasure::cancelled); }
    void note_failure(const JobId& id, const JobFailure& failure) override;
    JobChanges changes(std::uint64_t after) override;
    std::uint64_t add_older_ids(std::uint64_t after, std::uint64_t until,
                                JobChanges& changes) override;
    void merge(const JobChanges& changes) override;
    ReadyJobs read(std::uint64_t after,
                   const std::function<bool(std::string_view topic)>& wants) override;
    JobRanges take_news() override { return std::exchange(news_, {}); }
    std::vector<ListedJob> list(const JobQuery& query) override { return listing_.list(query); }
    Bytes bytes_of(const JobId& id) override;
    Bytes excerpt_of(const JobId& id) override;
    api::Entries<std::uint64_t> causes() override { return failures_.causes(); }
    Retries retries() override { return failures_.retries(); }
    std::optional<BlockedLines> blocked_lines() override { return lines_.find_blocked(); }
    std::vector<LineLength> longest_lines(std::uint64_t limit) override {
        return listing_.longest_lines(limit);
    }
    std::set<crypto::Uid> keys_of(std::string_view job_id) override {
        return listing_.keys_of(job_id);
    }
    JobEnd end_of(const JobId& id) override { return ends_.find(id); }
    std::optional<JobId> job_with_key(const crypto::Uid& key) override {
        return twins_.first_with(key);
    }
    std::optional<std::uint64_t> key_used_at(const crypto::Uid& key) override {
        return used_ids_.used_at(key);
    }
    void do_chores() override;
    StoreStatus status() override;

private:
    // The one row of the table `totals`.
    struct Totals {
        std::uint64_t created = 0;
        std::uint64_t revision = 0;
        std::uint64_t last_batch = 0;
        std::uint64_t last_place = 0;
        std::uint64_t waiting = 0;
        std::uint64_t delayed = 0;
        std::uint64_t failed = 0;
        std::uint64_t bytes = 0;
        std::uint64_t done = 0;
        // What is no newer has been forgotten, and is not taken from other hosts again.
        std::uint64_t done_floor_ms = 0;
        std::uint64_t keys_floor_ms = 0;
        std::uint64_t open_bytes = 0;

        std::uint64_t checksum() const;
        bool operator==(const Totals&) const = default;
    };
    using Batch = BatchRow;
    // Only a job that a worker has confirmed uses up its key. One that another database calls
    // finished may have been cancelled, and that database brings the key if it was not.
    enum class Erasure : std::uint8_t { confirmed, cancelled, finished, dropped };

    void open();
    // Returns whether this release has written them last.
    bool read_totals();
    void recount();
    std::uint64_t free_pages();
    bool has_room();

    std::uint64_t& count_of(bool has_place, std::uint64_t due_ms);
    bool is_duplicate(const JobBatch& batch, const StoredJob& job);
    // For a job that becomes due. One that `may_follow` gets its place from JobLines::reorder().
    std::uint64_t new_place(bool may_follow);
    void insert(std::uint64_t batch, std::uint64_t stream, const StoredJob& job);
    // Returns how many there were. The batch goes with its last job.
    std::uint64_t erase(const Batch& batch, std::uint32_t first, std::uint32_t last, Erasure why);
    // Returns how many of them were open, or nullopt if their rows have to be deleted now.
    std::optional<std::uint64_t> defer_erasure(const Batch& batch, std::uint32_t first,
                                               std::uint32_t last);
    std::uint64_t delete_rows(const Batch& batch, std::uint32_t first, std::uint32_t last,
                              Erasure why, std::vector<crypto::Uid>& keys);
    void delete_runs(const std::vector<DeferredDeletions::Run>& runs);
    void restore_runs();
    void finish(const Batch& batch, std::uint32_t first, std::uint32_t last, Erasure why);
    void finish(const JobRange& jobs, Erasure why);
    void set_state(const Batch& batch, std::uint32_t index, const JobState& state,
                   const JobFailure* failure);

    // Whether each of its messages is a job that is open here or done.
    bool is_complete(const Batch& batch);
    bool is_done(std::uint64_t stream, std::uint64_t first, std::uint64_t last);
    void note_done(JobChanges::Done done);
    void merge_done(const JobChanges::Done& done);
    void use_key(const JobChanges::UsedKey& used);
    void forget_oldest_ranges();

    struct Page;
    // Returns false if the page is full without the job.
    bool add_to_page(const SqliteRows& job, const std::function<bool(std::string_view)>& wants,
                     Page& page);
    // The place of the first due job and since when it is due; nullopt: there is none.
    std::optional<std::pair<std::uint64_t, std::uint64_t>> find_first_due();
    // nullopt: the job has to go with its batch.
    std::optional<JobOutline> outline_of(std::uint64_t batch, std::uint32_t index);

    std::uint64_t next_chores_ms();
    void shrink_if_mostly_free();

    Sqlite database_;
    JobTables tables_{database_};
    JobEnds ends_{database_};
    Options options_;
    Totals totals_;
    JobLines lines_{database_, totals_.last_place};
    JobTwins twins_{database_, tables_, lines_, [this](const JobTwins::Twin& twin) {
                        erase(twin.batch, twin.index, twin.index, Erasure::dropped);
                    }};
    UsedIds used_ids_{database_, tables_, options_.remembered_max, totals_.revision,
                      totals_.keys_floor_ms};
    DeferredDeletions deferred_{database_, totals_.last_place};
    FailureSummary failures_{database_, twins_, kRowsPerStep};
    JobListing listing_{database_, tables_, lines_, twins_, deferred_};
    std::uint64_t max_jobs_ = kNever;
    bool is_unwritten_ = true;  // since it was opened
    std::uint64_t now_ms_ = 0;
    std::uint64_t read_to_ = 0;         // the highest place that read() has passed
    std::uint64_t done_to_ = 0;         // no job that is open has a place up to this one
    std::uint64_t last_undecided_ = 0;  // see StoreStatus
    std::uint64_t last_choice_ = 0;
    std::uint64_t trimmed_at_revision_ = 0;
    std::uint64_t shrink_below_ = UINT64_MAX;  // pages in use, after it has failed
    JobRanges news_;
};

}  // namespace hearsay::host
