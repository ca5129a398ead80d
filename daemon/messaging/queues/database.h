#pragma once

#include <memory>

#include "daemon/messaging/queues/job_store.h"

namespace hearsay::host {

// The earliest time at which the parts of a queue want to be served again.
struct Alarm {
    std::optional<Instant> at;

    void set(Instant time) { at = std::min(time, at.value_or(time)); }
};

// The loop's side of one queue's database. One transaction is under way at a time, and all work
// that comes meanwhile shares the next one, and so its sync.
class QueueDatabase {
public:
    // Work that nobody waits for rides along with other work for so long.
    static constexpr Duration kLazyFor = std::chrono::milliseconds(20);
    // Confirmations wait longer, as no worker has to read their jobs again. A crash of all holders
    // repeats the jobs of this time. Replication would end a longer wait: Replicator::kFloodLead.
    static constexpr Duration kConfirmedLazyFor = std::chrono::milliseconds(100);
    // Hosts take the jobs of a batch in turns, and each range costs about ten statements. So more
    // ranges than this use up their time, in which the other hosts fill the gaps between them.
    static constexpr std::size_t kScatteredMin = 16;
    static constexpr Duration kPauseAfterFailure = std::chrono::seconds(1);
    // Of batches that wait to be written. Beyond it no more are taken from other hosts.
    static constexpr std::size_t kBacklogMax = std::size_t{8} << 20;
    // Changes of jobs that wait for a disk that fails or hangs. Other holders bring the rest.
    static constexpr std::size_t kUnsavedMax = 100'000;

    // What a piece of work returns at most: a page of jobs, and then a batch of any size.
    static constexpr std::size_t kReadBytesMax = std::size_t{1400} << 10;

    // Whether a piece of work has to find the jobs gone that were confirmed before it.
    enum class Confirmed : std::uint8_t { first, any_time };

    using OnDone = std::function<void(bool is_saved)>;

    // `file` has no more than the network and the name.
    QueueDatabase(QueueDisk& disk, QueueFile file) : disk_(disk), file_(std::move(file)) {}

    // A transaction has ended.
    std::function<void()> on_change;

    void set_record(std::uint64_t created, std::uint64_t deleted);
    // See QueueFile.
    void keep_after(std::uint64_t batch, Duration clock_skew);
    // Until then work is done only if there is a database already.
    void create();
    // This applies from the next transaction on.
    void set_twin_role(TwinRole role) { twin_role_ = role; }
    // See JobStore::set_max_jobs().
    void set_max_jobs(std::uint64_t count) { max_jobs_ = count; }
    // See JobStore::make_keyed().
    void make_keyed() { needs_look_ |= !std::exchange(is_keyed_, true); }

    // `size`: of the batches that it brings.
    void run(QueueDisk::Work work, OnDone on_done, std::size_t size = 0,
             Confirmed confirmed = Confirmed::first);
    // `on_done` gets what the work has returned, or nullopt if that is not on disk.
    template <typename Work, typename OnResult>
    void query(Work work, OnResult on_done, std::size_t size = 0,
               Confirmed confirmed = Confirmed::first) {
        using Result = std::optional<std::invoke_result_t<Work, JobStore&>>;
        auto result = std::make_shared<Result>();
        run([result, work = std::move(work)](JobStore& store) { *result = work(store); },
            [result, on_done = std::move(on_done)](bool is_saved) {
                on_done(is_saved ? std::move(*result) : Result());
            },
            size, confirmed);
    }
    // Whether work that holds batches may begin. If not, a transaction of some queue will end and
    // call its on_change.
    bool has_memory() const { return disk_.memory.may_begin(0); }
    // Charges so many bytes until the next transaction has ended.
    void reserve(std::size_t size);
    // Nobody waits for these, and they are tried again if the disk fails.
    // `needs_room`: publishers wait for the room that jobs leave.
    void apply(JobRanges jobs, JobFailures failures, Instant now, bool needs_room = false);

    // Somebody waits for what apply() has been given after all.
    void hurry() {
        if (lazy_until_) lazy_until_ = Instant::min();
    }
    bool is_hurried() const { return lazy_until_ == Instant::min(); }

    // Begins a transaction if one is due.
    void serve(Now now, Alarm& alarm);
    // The daemon ends: all that waits is given to the disk.
    void flush(Now now);

    // Whether it is known yet if there is one.
    bool is_known() const { return is_known_; }
    bool exists() const { return exists_; }
    const StoreStatus& status() const { return status_; }
    bool is_failing() const { return !failure_.empty() || !status_.has_room; }
    // Whether the last transaction has failed, which a full disk alone does not cause.
    bool has_failed() const { return !failure_.empty(); }
    // When the transaction that is under way began.
    std::optional<Instant> busy_since() const {
        return is_busy_ ? std::optional(begun_at_) : std::nullopt;
    }
    // Whether jobs of a damaged database have yet to come back. No count includes them.
    bool is_salvaging() const { return is_salvaging_; }
    // For people; also of earlier damage.
    std::string problem() const;
    // How often it has lost all that it had.
    std::uint64_t resets() const { return resets_; }
    bool is_backed_up() const { return backlog_ >= kBacklogMax; }
    // Whether the next transaction may bring new jobs.
    bool has_backlog() const { return backlog_ > 0; }
    JobRanges take_news() { return std::exchange(news_, {}); }

private:
    struct Transaction {
        JobRanges jobs;
        JobFailures failures;
        std::vector<QueueDisk::Work> work;
        bool does_chores = false;
        std::size_t reserved = 0;
        StoreStatus status;
        JobRanges news;
    };

    void begin(Now now, bool does_chores);
    void end(Transaction& transaction, const QueueDisk::Outcome& outcome);

    QueueDisk& disk_;
    QueueFile file_;
    TwinRole twin_role_ = TwinRole::alone;
    std::uint64_t max_jobs_ = kNever;
    bool is_keyed_ = false;
    Transaction next_;
    std::vector<OnDone> on_done_;  // of next_
    std::size_t backlog_ = 0;      // likewise
    MemoryCharge charge_;          // for next_ and the transaction that is under way
    std::optional<Instant> lazy_until_;
    bool may_keep_jobs_ = true;  // the next transaction may leave next_.jobs to a later one
    bool is_busy_ = false;
    bool needs_look_ = true;
    Instant begun_at_{};

    StoreStatus status_;
    JobRanges news_;
    std::string failure_;  // of the last transaction
    std::string notice_;
    bool is_known_ = false;
    bool exists_ = false;
    bool is_salvaging_ = false;
    std::uint64_t resets_ = 0;
    std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);
};

}  // namespace hearsay::host
