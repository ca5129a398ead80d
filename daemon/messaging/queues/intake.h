#pragma once

#include <deque>

#include "daemon/messaging/queues/flood_watch.h"
#include "daemon/messaging/queues/replicator.h"

// How new jobs get into a database: from this host's publishers, and from the flood.
namespace hearsay::host {

// On how many disks a batch of this host is, when its publisher is answered.
struct JobCopies {
    std::uint64_t count = 0;
    std::string problem = {};  // if there is none
    bool is_enough =
        false;  // one holder is all that the queue is meant to have, and it has the job
    std::vector<JobId> duplicates = {};  // that were dropped for their ids
    bool is_unordered = false;  // it has keyed jobs, and a holder that serves may lack them
    bool is_only_here = false;  // no other host has acknowledged it
};

// Stores this host's own jobs, and waits for a second disk. Keyed jobs also wait until they are
// settled: see Completeness.
class OwnJobs {
public:
    // For a holder that is alive and does not answer. Large batches get more time, and the wait
    // begins anew whenever another batch is copied.
    static constexpr Duration kSecondCopyWaitMax = Replicator::kLagMax;
    static constexpr Duration kFirstCopyWaitMax = std::chrono::seconds(30);

    using OnStored = std::function<void(const JobCopies&)>;

    OwnJobs(QueueDatabase& database, Replicator& replicator, const Holders& holders,
            SendToHost send)
        : database_(database), replicator_(replicator), holders_(holders), send_(std::move(send)) {}

    // A job has been published, and add() will follow.
    void expect(std::size_t size);
    // The patterns have changed, so it may not.
    void forget_expected() { uncounted_jobs_ = uncounted_bytes_ = 0; }
    bool is_idle() const { return uncounted_jobs_ == 0 && waiting_.empty(); }
    // Whether a publisher has waited so long for a second copy that it may suspect this daemon.
    bool is_copy_slow(Instant now) const;
    // Those that no count of a holder includes yet.
    std::uint64_t uncounted_jobs() const { return uncounted_jobs_; }
    std::uint64_t uncounted_bytes() const { return uncounted_bytes_; }

    // `on_stored` is called in the order of these calls. A batch that `is_addressed` is sent to the
    // holders, as they do not get it from the flood. All queues that have jobs in the batch share
    // its `bytes`, which stand in for those of `batch`.
    void add(JobBatch batch, std::shared_ptr<const Bytes> bytes, bool is_addressed,
             OnStored on_stored, Instant now);
    bool waits_for(const crypto::Uid& batch) const;
    void note_stored(const crypto::NodeId& holder, const StoredBatches& stored);
    void serve(Instant now, Alarm& alarm);
    // Nothing more will be stored.
    void give_up(const std::string& problem);

    bool is_disk_stalled = false;  // so no publisher waits for it beside another

private:
    static constexpr std::size_t kTwinsMax = 65'536;  // 2 MB; further ones stay until the handover

    struct Waiting {
        BatchHead head;
        crypto::Uid uid;
        std::uint64_t jobs = 0;  // while they are uncounted, as are the bytes
        std::uint64_t bytes = 0;
        Instant since;
        OnStored on_stored;
        bool has_lines = false;
        std::size_t size = 0;
        std::uint64_t number = 0;       // no batch of its transaction has a higher one
        std::optional<bool> is_here{};  // nullopt: it is being written
        std::set<crypto::NodeId> holders{};
        std::vector<JobId> duplicates_here{};
        std::vector<JobId> duplicates_there{};  // and those that need no holder's word
        // The holders that have a chosen twin of each duplicate. The zero id stands for this host.
        std::map<JobId, std::set<crypto::NodeId>> chosen_at{};

        void note_chosen(const crypto::NodeId& holder, const std::vector<JobId>& duplicates);
    };

    void count(Waiting& waiting);
    Instant copy_due(const Waiting& waiting) const;
    bool awaits_holder(const Waiting& waiting) const;
    bool is_settled(const Waiting& waiting) const;
    bool awaits_settling(Waiting& waiting, Instant now, Alarm& alarm);
    std::vector<JobId> take_duplicates(Waiting& waiting);
    std::size_t count_holders(const Waiting& waiting) const;
    void end_duplicates(const Waiting& waiting, const std::vector<JobId>& duplicates);
    void note_twin(const JobId& id);
    void drop_twins();

    QueueDatabase& database_;
    Replicator& replicator_;
    const Holders& holders_;
    SendToHost send_;
    std::deque<Waiting> waiting_;
    // Stored jobs that a holder has called duplicates, each with the last batch at that time.
    std::deque<std::pair<JobId, std::uint64_t>> twins_;
    std::uint64_t uncounted_jobs_ = 0;
    std::uint64_t uncounted_bytes_ = 0;
    std::size_t waiting_bytes_ = 0;  // of all batches in `waiting_`
    // The last settled batch, and the last that any holder has acknowledged with all before it.
    std::pair<std::uint64_t, std::uint64_t> progress_{};
    Instant progress_at_{};  // when either last rose, or a holder stored a waiting batch
    bool has_progress_ = false;
};

// A holder takes the jobs from its message store, as the flood brings them. That is the quickest
// way, and the only one for a publisher that does not know the queue.
//
// Only its recipients can read an addressed message. So if a queue reaches back to before its
// creation, every other host takes the messages of that time that are addressed to it, and the
// Replicator brings them to the holders.
class FloodedJobs {
public:
    // A host that is no holder reads on for so long once it has read all, since its store fills
    // after a start.
    static constexpr Duration kRecipientReadsFor = std::chrono::minutes(1);

    // `wake` is called when there is more to read.
    FloodedJobs(NodePort& node, FloodWatch& watch, std::string queue, QueueDatabase& database,
                Replicator& replicator, const OwnJobs& own, std::function<void()> wake)
        : node_(node),
          watch_(watch),
          queue_(std::move(queue)),
          database_(database),
          replicator_(replicator),
          own_(own),
          reader_{[this] { return has_more(); }, std::move(wake)} {}
    ~FloodedJobs() { stop(); }
    FloodedJobs(const FloodedJobs&) = delete;
    FloodedJobs& operator=(const FloodedJobs&) = delete;

    // The other living hosts, each with the epoch of the run that waits for this host's word.
    std::map<crypto::NodeId, std::uint64_t> publishers;

    void read(const api::QueueRecord& record, bool is_holder, Now now);

private:
    void stop() { watch_.remove(reader_); }
    bool has_more() const;
    bool reads_as_recipient(const api::QueueRecord& record, Now now);
    bool is_left_to_recipient(const gossip::Delivery& message,
                              const api::QueueRecord& record) const;
    void follow_topics(const api::QueueRecord& record, WallTime now);
    void store(std::vector<JobBatch> batches, std::vector<bool> are_awaited);

    NodePort& node_;
    FloodWatch& watch_;
    std::string queue_;
    QueueDatabase& database_;
    Replicator& replicator_;
    const OwnJobs& own_;
    FloodWatch::Reader reader_;
    api::Entries<std::uint64_t> topics_;  // that it has read so far
    std::uint64_t resets_ = 0;
    std::optional<Instant> recipient_reads_until_;
    bool is_holder_ = false;
    bool has_failed_ = false;  // to store some, which it has to read again
};

}  // namespace hearsay::host
