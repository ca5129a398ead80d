#pragma once

#include <algorithm>
#include <functional>
#include <set>

#include "api/queues.h"
#include "base/time.h"
#include "daemon/messaging/groups/update.h"
#include "daemon/messaging/port/memory_budget.h"

// One queue's database on one host, as daemon/messaging sees it. daemon/job_store implements it.
//
// A job has a number in its publisher's stream: the batch's `seq`, shifted, plus its index. Jobs
// that are done are deleted, and their numbers are remembered as ranges. A struct that travels
// between hosts lists in fields() what does.
namespace hearsay::host {

inline constexpr unsigned kJobIndexBits = 19;
static_assert(JobRange::kIndexEnd == 1 << kJobIndexBits);
// So that every number fits a signed integer of 64 bits.
inline constexpr std::uint64_t kJobSeqEnd = std::uint64_t{1} << 43;

struct BatchHead {
    std::uint64_t stream = 0;  // see job_stream_of()
    std::uint64_t seq = 0;
    // The publisher says that the stream has no batch between this one and `seq`. That lets the
    // ranges of done jobs join up.
    std::uint64_t after = 0;
    std::uint32_t count = 0;  // of its messages

    bool is(const BatchHead& other) const { return stream == other.stream && seq == other.seq; }
    static void fields(auto& io, auto& self) { io(self.stream, self.seq, self.after, self.count); }
};

// A keyed job's position among the jobs of its key, which are called its line.
struct JobLine {
    // Stamps are microseconds, so no clock comes near this, and adding to one cannot overflow.
    static constexpr std::uint64_t kStampMax = std::uint64_t{1} << 62;

    std::string key;
    std::uint64_t stamp = 0;
    bool is_addressed = false;  // or sealed, so only a host that has the batch knows if it is meant
};

// The keys that wait behind a job which has failed for good, and one of them with that job.
struct BlockedLines {
    std::uint64_t count = 0;
    std::string key;
    JobId job;
};

struct LineLength {
    std::string key;
    std::uint64_t jobs = 0;   // without failed ones that have stepped aside
    bool is_blocked = false;  // by a job that has failed for good

    static void fields(auto& io, auto& self) { io(self.key, self.jobs, self.is_blocked); }
};

struct StoredJob {
    std::uint32_t index = 0;
    JobState state{};
    JobFailure failure{};

    // These follow from its message.
    std::string topic{};
    std::uint64_t expires_ms = 0;      // 0: never
    std::optional<crypto::Uid> key{};  // the hash of its topic and its id against duplicates
    std::optional<JobLine> line{};
    std::vector<crypto::Uid> former_keys{};  // see kFormerIdsHeader

    static void fields(auto& io, auto& self) { io(self.index, self.state, self.failure); }
};

// A signed batch, and those of its jobs that are not done.
struct JobBatch {
    BatchHead head;
    Bytes bytes;  // daemon/gossip/types/portable_batch.h
    std::vector<StoredJob> jobs;

    // These follow from the bytes.
    crypto::Uid uid{};
    crypto::NodeId publisher{};
    std::uint64_t created_ms = 0;

    bool has_lines() const {
        return std::ranges::any_of(jobs, [](const StoredJob& job) { return job.line.has_value(); });
    }
    static void fields(auto& io, auto& self) { io(self.head, self.bytes, self.jobs); }
};

// A due job without its batch, which a host fetches once it has been granted the job.
struct JobOutline {
    JobId id;
    JobState state;
    std::string topic;
    crypto::NodeId publisher;
    std::uint64_t created_ms = 0;
    std::uint64_t line = 0;  // see line_hash(); it travels in JobPage::lines

    static void fields(auto& io, auto& self) {
        io(self.id, self.state, self.topic, self.publisher, self.created_ms);
    }
};

// What has changed in a database, but for new batches. Changes merge in any order, and twice.
struct JobChanges {
    struct Done {
        std::uint64_t stream = 0;
        std::uint64_t first = 0;
        std::uint64_t last = 0;
        std::uint64_t at_ms = 0;
        static void fields(auto& io, auto& self) {
            io(self.stream, self.first, self.last, self.at_ms);
        }
    };
    struct UsedKey {
        crypto::Uid key;
        std::uint64_t at_ms = 0;  // when its job was published
        static void fields(auto& io, auto& self) { io(self.key, self.at_ms); }
    };
    struct State {
        JobId id;
        JobState state;
        JobFailure failure;
        static void fields(auto& io, auto& self) { io(self.id, self.state, self.failure); }
    };

    std::vector<Done> done;
    std::vector<UsedKey> keys;
    std::vector<State> states;
    bool is_last = false;          // there are no more
    std::uint64_t end = 0;         // the revision up to which they go
    std::uint64_t last_batch = 0;  // the highest number of a batch of `states`

    static void fields(auto& io, auto& self) {
        io(self.done, self.keys, self.states, self.is_last);
    }
};

// The last two only select jobs. Those that are `retrying` have had an attempt, and get another.
// A database does not know which are `running`: see JobCommands.
enum class JobPhase : std::uint8_t { any, waiting, delayed, failed, running, retrying };

struct JobQuery {
    JobPhase phase = JobPhase::any;
    std::vector<JobId> ids{};  // none: all, by their position
    std::uint64_t after = 0;   // a position
    std::uint32_t limit = 0;
    std::string line{};         // unless it is empty: only the jobs of this key
    bool is_backwards = false;  // the newest first; `after` is then 0 for the first page

    static void fields(auto& io, auto& self) { io(self.phase, self.ids, self.after, self.limit); }
};

struct ListedJob {
    JobId id;
    std::uint64_t position = 0;  // the number of its batch in this database, shifted, and its index
    crypto::NodeId publisher;
    std::uint64_t created_ms = 0;
    std::string topic;
    JobPhase phase{};
    JobState state;
    JobFailure failure;
    std::string line{};  // its key, if it has one

    static void fields(auto& io, auto& self) {
        io(self.id, self.position, self.publisher, self.created_ms, self.topic, self.phase,
           self.state, self.failure);
    }
};

// What has become of a job that a database no longer has.
struct JobEnd {
    // With `ended`, another holder has said only that it is done or cancelled.
    enum class How : std::uint8_t { unknown, ended, done, cancelled };

    How how = How::unknown;
    std::uint64_t at_ms = 0;

    static void fields(auto& io, auto& self) { io(self.how, self.at_ms); }
};

struct StoreStatus {
    api::QueueCounts counts;  // without the causes
    std::uint64_t revision = 0;
    std::uint64_t last_batch = 0;      // batches are numbered as they are stored
    std::uint64_t last_place = 0;      // jobs get a place as they become due, also once more
    std::uint64_t chores_ms = kNever;  // when do_chores() has work
    bool has_room = true;              // for new batches
    // The share of counts.bytes that belongs to jobs which are not done. The limit counts this.
    std::uint64_t open_bytes = 0;
    std::uint64_t last_undecided = 0;   // no batch with a higher number has an undecided job
    std::uint64_t last_choice = 0;      // the revision that has last chosen a job or freed an id
    bool is_keyed = false;              // it has stored a keyed job, or make_keyed() was called
    std::uint64_t highest_stamp = 0;    // no open job has a higher one
    bool has_followers = false;         // the end of a due job may make another due
    std::uint64_t last_open_batch = 0;  // the highest number of a batch with a job that is not done
};

// A job with a key is undecided while its state has version 0. See Arbitration.
enum class TwinRole : std::uint8_t {
    alone,       // it hands out undecided jobs
    follower,    // it keeps them back
    arbiter,     // it chooses each new job as it stores it
    abstaining,  // it stores all open twins until its role changes, and hands out only the first
};

// The undecided jobs from a position (see ListedJob) to the end of a batch.
struct UndecidedJobs {
    std::uint64_t from = 1 << kJobIndexBits;
    std::uint64_t last_batch = 0;
    std::uint64_t since_ms = 0;  // jobs that were published earlier are left out

    bool is_empty() const { return from >> kJobIndexBits > last_batch; }
};

// All calls of one piece of work are one transaction. If one fails, the work ends there.
class JobStore {
public:
    // Only so many ranges are remembered: the oldest are forgotten. A holder that was away for all
    // that time may repeat their jobs. At least as many job ids are remembered.
    static constexpr std::size_t kRememberedMax = 131'072;
    static constexpr Duration kKeyKeptFor = std::chrono::hours(24);

    enum class Added : std::uint8_t { is_new, is_known, no_room };
    struct ReadyJobs {
        std::vector<JobBatch> batches;
        std::uint64_t end = 0;  // the place up to which it has looked
        // Keyed jobs that share their batch. They become due one by one, and would each bring it.
        std::vector<JobOutline> outlines{};
    };

    // Of the newest delayed jobs, those that have failed.
    struct Retries {
        std::uint64_t jobs = 0;
        std::uint64_t attempts = 0;
    };

    struct Chosen {
        std::uint64_t next = 0;                      // the position at which to go on
        std::optional<std::uint64_t> first_batch{};  // that had an undecided job
    };

    virtual ~JobStore() = default;

    // The first call of each piece of work.
    virtual void set_time(WallTime now) = 0;
    virtual void set_twin_role(TwinRole role) = 0;
    // The ids of so many done jobs are remembered for kKeyKeptFor.
    virtual void set_max_jobs(std::uint64_t count) = 0;
    // This raises the version of the database, and cannot be undone.
    virtual void make_keyed() = 0;

    // Leaves out the jobs that are here or done, and those whose key has been used.
    virtual Added add(const JobBatch& batch) = 0;
    // After add(): whether another job has its key. It was then left out, unless the other job is
    // open and this database is TwinRole::abstaining.
    virtual bool is_twin(const JobBatch& batch, const StoredJob& job) = 0;
    // After is_twin(): whether that other job has been chosen, so that this one cannot replace it.
    virtual bool has_chosen_twin(const StoredJob& job) = 0;
    // Deletes a job for which the holders have a twin. It does not count as done.
    virtual void drop_twin(const JobId& id) = 0;
    // Notes such a job as done, also if it is not here, so that no database takes it again.
    virtual void end_twin(const BatchHead& head, std::uint32_t index) = 0;
    // Chooses the first few of these jobs, so that they can be handed out.
    virtual Chosen choose(const UndecidedJobs& jobs) = 0;
    // Whether a batch with a higher number has a job with an id that nobody has chosen yet.
    virtual bool has_undecided_after(std::uint64_t batch) = 0;
    // Whether each message of the batch is here as a job, or done. Of any other message, another
    // holder may know that it is a job.
    virtual bool has(const BatchHead& head) = 0;
    virtual std::optional<JobBatch> load(const BatchHead& head) = 0;
    // Those with a number above `after` and up to `until`, with their numbers.
    virtual std::vector<std::pair<std::uint64_t, BatchHead>> heads(std::uint64_t after,
                                                                   std::uint64_t until,
                                                                   std::size_t limit) = 0;
    virtual std::uint64_t count_jobs(std::uint64_t after, std::uint64_t until) = 0;
    // Deletes the first few batches up to that number, which others have. Returns whether it is
    // through.
    virtual bool drop(std::uint64_t until) = 0;

    // Finishes the jobs, or takes their state if it is newer. Unknown ones are ignored.
    virtual void apply(const JobRange& jobs) = 0;
    // Finishes them for an operator, and the twins of them that it has seen.
    virtual void cancel(const JobRange& jobs) = 0;
    virtual void note_failure(const JobId& id, const JobFailure& failure) = 0;
    // Of the used job ids, they have only the newest kRememberedMax or so.
    virtual JobChanges changes(std::uint64_t after) = 0;
    // Adds a few of the other ids to the result of changes(after), if that is the last page.
    // `until` is what the previous call has returned, which is 0 if no id is left to send.
    virtual std::uint64_t add_older_ids(std::uint64_t after, std::uint64_t until,
                                        JobChanges& changes) = 0;
    virtual void merge(const JobChanges& changes) = 0;

    // A page of the due jobs on wanted topics, from behind that place. Of the jobs of one key only
    // the first is among them.
    virtual ReadyJobs read(std::uint64_t after,
                           const std::function<bool(std::string_view topic)>& wants) = 0;
    // What has become of jobs that read() may have yielded, since the last call.
    virtual JobRanges take_news() = 0;

    virtual std::vector<ListedJob> list(const JobQuery& query) = 0;
    // Of the batch with that job; empty if there is none.
    virtual Bytes bytes_of(const JobId& id) = 0;
    // That job without the rest of its batch: see JobDigests. Empty if there is no such batch.
    virtual Bytes excerpt_of(const JobId& id) = 0;
    virtual api::Entries<std::uint64_t> causes() = 0;
    virtual Retries retries() = 0;
    virtual std::optional<BlockedLines> blocked_lines() = 0;
    // So many of the longest lines and as many blocked ones, the longest first.
    virtual std::vector<LineLength> longest_lines(std::uint64_t limit) = 0;
    // Each StoredJob::key that an open job with this id may have, whatever its topic. They also
    // cover the topics of most jobs that were done since the database was opened.
    virtual std::set<crypto::Uid> keys_of(std::string_view job_id) = 0;
    virtual JobEnd end_of(const JobId& id) = 0;
    // The open job with this StoredJob::key.
    virtual std::optional<JobId> job_with_key(const crypto::Uid& key) = 0;
    // When a job with this StoredJob::key was published that is done, as long as that is
    // remembered.
    virtual std::optional<std::uint64_t> key_used_at(const crypto::Uid& key) = 0;

    // A bounded step: makes delayed jobs due, fails expired ones, forgets, and frees disk space.
    virtual void do_chores() = 0;
    virtual StoreStatus status() = 0;
};

// Which database is meant.
struct QueueFile {
    crypto::NetworkId network;
    std::string name;
    // As in the queue's record. A database of a queue that has been deleted is removed.
    std::uint64_t created = 0;
    std::uint64_t deleted = 0;
    bool may_create = false;
    // A queue that was created again takes over the jobs that are dated after that, and those of
    // the batches above this number. If these are older than clocks may differ, they become failed.
    std::uint64_t kept_after = kNever;
    std::uint64_t clock_skew_ms = 0;
};

// The databases of a host. Work is done away from the loop, and that of one queue in its order.
class QueueDisk {
public:
    struct Outcome {
        bool is_saved = false;  // otherwise there is no database, or a problem
        bool is_reset = false;  // the database was damaged, and has been set aside
        std::string problem = {};
        std::string notice = {};    // of earlier damage
        bool is_salvaging = false;  // further work brings back more jobs of a damaged database
    };
    // It may touch only what it owns.
    using Work = std::function<void(JobStore&)>;

    // `on_done` follows in a later turn, once the work is on disk or has failed.
    virtual void run(QueueFile file, Work work, std::function<void(const Outcome&)> on_done) = 0;

    // What the work of all queues brings and returns counts against this account.
    MemoryAccount memory;

protected:
    ~QueueDisk() = default;
};

}  // namespace hearsay::host
