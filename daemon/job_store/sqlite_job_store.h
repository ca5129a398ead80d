#pragma once

#include "daemon/job_store/sqlite.h"
#include "daemon/messaging/queues/job_store.h"

namespace hearsay::host {

// A queue's jobs in SQLite; docs/decisions/0090 has the reasons. Every method throws SqliteError.
// After that the object is to be destroyed, which rolls its transaction back.
class SqliteJobStore : public JobStore {
public:
    static constexpr std::uint64_t kSchemaVersion = 1;
    // One step of anything looks at so many rows, which takes some tens of milliseconds at most.
    static constexpr std::size_t kRowsPerStep = 2048;
    // A page of due jobs ends at the first of these.
    static constexpr std::size_t kPageJobs = 1024;
    static constexpr std::size_t kPageBatches = 128;
    static constexpr std::size_t kPageBytes = std::size_t{256} << 10;

    // `has_room`: whether the disk takes new jobs. Finishing jobs needs some room too.
    SqliteJobStore(const std::string& path, std::function<bool()> has_room,
                   std::size_t remembered_max = kRememberedMax);

    // QueueFile::created as of the last transaction; 0 if there was none.
    std::uint64_t created() const { return totals_.created; }
    // When it returns, the work is on disk.
    void transact(std::uint64_t created, const QueueDisk::Work& work);

    void set_time(WallTime now) override { now_ms_ = now.ms; }
    Added add(const JobBatch& batch) override;
    bool has(const BatchHead& head) override;
    std::optional<JobBatch> load(const BatchHead& head) override;
    std::vector<std::pair<std::uint64_t, BatchHead>> heads(std::uint64_t after, std::uint64_t until,
                                                           std::size_t limit) override;
    std::uint64_t count_jobs(std::uint64_t after, std::uint64_t until) override;
    bool drop(std::uint64_t until) override;
    void apply(const JobRange& jobs) override;
    void note_failure(const JobId& id, const JobFailure& failure) override;
    JobChanges changes(std::uint64_t after) override;
    void merge(const JobChanges& changes) override;
    ReadyJobs read(std::uint64_t after,
                   const std::function<bool(std::string_view topic)>& wants) override;
    JobRanges take_news() override { return std::exchange(news_, {}); }
    std::vector<ListedJob> list(const JobQuery& query) override;
    Bytes bytes_of(const JobId& id) override;
    api::Entries<std::uint64_t> causes() override;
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

        bool operator==(const Totals&) const = default;
    };
    struct Batch {
        std::uint64_t number = 0;
        BatchHead head;
        crypto::Uid uid;
        std::uint64_t size = 0;
        std::uint64_t created_ms = 0;
    };
    // Only a job that a worker has confirmed uses up its key. One that another database calls
    // finished may have been cancelled, and that database brings the key if it was not.
    enum class Erasure : std::uint8_t { confirmed, finished, dropped };

    // The columns of a Batch from that one on.
    static Batch batch_in(const SqliteRows& row, int column = 0);
    static JobState state_in(const SqliteRows& row, int column);
    static JobFailure failure_in(const SqliteRows& row, int column);

    void create_tables();
    std::optional<Batch> find(const crypto::Uid& uid);
    std::optional<Batch> find(const BatchHead& head);
    Bytes body_of(std::uint64_t batch);
    std::uint64_t& count_of(bool has_place, std::uint64_t due_ms);
    bool is_duplicate(const JobBatch& batch, const StoredJob& job);
    void insert(std::uint64_t batch, const StoredJob& job);
    // Returns how many there were. The batch goes with its last job.
    std::uint64_t erase(const Batch& batch, std::uint32_t first, std::uint32_t last, Erasure why);
    void finish(const Batch& batch, std::uint32_t first, std::uint32_t last, Erasure why);
    void set_state(const Batch& batch, std::uint32_t index, const JobState& state,
                   const JobFailure* failure);

    // Whether each of its messages is a job that is open here or done.
    bool is_complete(const Batch& batch);
    bool is_done(std::uint64_t stream, std::uint64_t first, std::uint64_t last);
    void note_done(JobChanges::Done done);
    void note_done(const BatchHead& head, std::uint32_t first, std::uint32_t last);
    void merge_done(const JobChanges::Done& done);
    void use_key(const crypto::Uid& key, std::uint64_t at_ms);
    std::optional<std::uint64_t> key_used_at(const crypto::Uid& key);
    void forget_oldest();

    std::uint64_t next_chores_ms();
    void shrink_if_mostly_free();

    Sqlite database_;
    std::function<bool()> has_room_;
    std::size_t remembered_max_;
    Totals totals_;
    bool is_unwritten_ = true;  // since it was opened
    std::uint64_t now_ms_ = 0;
    std::uint64_t read_to_ = 0;  // the highest place that read() has passed
    std::uint64_t trimmed_at_revision_ = 0;
    std::uint64_t shrink_below_ = UINT64_MAX;  // pages in use, after it has failed
    JobRanges news_;
};

}  // namespace hearsay::host
