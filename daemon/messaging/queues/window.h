#pragma once

#include <deque>

#include "daemon/messaging/groups/group.h"
#include "daemon/messaging/queues/database.h"
#include "daemon/messaging/queues/job_digests.h"
#include "daemon/messaging/queues/mail.h"
#include "daemon/messaging/queues/read_turns.h"

namespace hearsay::host {

// Each former network with the hosts that have imported its jobs into a queue.
using JobImports = std::multimap<crypto::NetworkId, crypto::NodeId>;

// What all windows of a host hold.
struct WindowBytes {
    std::size_t batches = 0;
    std::size_t digests = 0;
};

// Keeps the JobTable of a queue filled with the oldest due jobs that this host's workers take. It
// reads them from one holder, which may be this host. Workers with other patterns have a reader of
// their own, so a backlog on one topic does not hide the jobs of another.
//
// If other hosts have workers too, most jobs will run there. So it reads only the outlines of large
// jobs, and fetches a batch when one of its jobs has been granted to this host.
class JobWindow final : public JobSource {
public:
    // A reader reads on while fewer jobs than this are ready, and all windows have less than
    // kBytesMax. It reads as many as its workers have room for, as far as their user has memory.
    static constexpr std::size_t kReadyMin = 1024;
    static constexpr std::size_t kBytesMax = std::size_t{16} << 20;
    // Longer than a holder waits for jobs: JobServer::kWaitMax.
    static constexpr Duration kPatience = std::chrono::seconds(15);
    // A reader at the end begins again after this, in case a job was passed over that can be taken
    // by now. The pause doubles while that finds nothing.
    static constexpr Duration kRewindPauseMin = std::chrono::seconds(30);
    static constexpr Duration kRewindPauseMax = std::chrono::minutes(10);
    // A fetch is repeated after this, which doubles up to kPatience for the sake of slow links.
    static constexpr Duration kFetchPatienceMin = std::chrono::seconds(2);
    // Keyed jobs of one batch become due one by one, so fetched batches stay open: this many, and
    // more while all windows have less than kKeptBytesMax. Jobs of the others are fetched singly.
    static constexpr std::size_t kKeptMin = 8;
    static constexpr std::size_t kKeptBytesMax = kBytesMax / 4 * 3;
    // Jobs may outrun the value that tells of their import, so they fail only after this.
    static constexpr Duration kImportPatience = std::chrono::seconds(20);

    JobWindow(NodePort& node, Group& group, std::shared_ptr<WindowBytes> bytes, SendToHost send)
        : node_(node), group_(group), bytes_(std::move(bytes)), send_(std::move(send)) {}

    // Whether an operator lets this job run although its publisher may no longer publish it.
    std::function<bool(const gossip::Delivery&)> is_released;

    // What it has read may be done by now, or other jobs may be wanted.
    void read_again();
    void follow_imports(const JobImports& imports);
    void handle_page(const crypto::NodeId& sender, JobPage page, Now now);
    // `source`: the holder to read from, if there is one.
    void serve(const std::optional<crypto::NodeId>& source, Now now, Alarm& alarm);

    std::optional<const gossip::Delivery*> find(const Job& job) override;

private:
    struct Reader {
        std::uint64_t number = 0;  // 0: it begins at the first job
        std::uint64_t session = 0;
        std::uint64_t after = 0;
        std::optional<Instant> asked_at{};
        Instant found_at{};
        Duration rewind_pause = kRewindPauseMin;
    };

    struct Fetch {
        std::uint64_t number = 0;
        std::vector<JobId> jobs;  // one of each batch, unless it asks for excerpts
        MemoryAccount memory;
        bool wants_excerpts = false;
        Instant ask_at{};
        Duration patience = kFetchPatienceMin;
    };

    std::uint64_t next_number(WallTime now);
    void fetch_granted(const crypto::NodeId& source, Now now, Alarm& alarm);
    void handle_fetched(const Fetch& fetch, JobPage page, Now now);
    void release_oldest_kept();
    bool wants_more(const JobTable::Queue& queue, Instant now) const;
    bool has_memory(const JobTable::Queue& queue, Instant now) const;
    const JobTable::Queue* find_payer(const Job& job, Instant now) const;
    std::shared_ptr<const gossip::OpenedBatch> open(Bytes bytes, bool is_own,
                                                    const MemoryAccount& memory, Instant now);
    std::shared_ptr<const gossip::OpenedBatch> charge(
        std::unique_ptr<const gossip::OpenedBatch> opened, const MemoryAccount& memory);
    bool add_jobs(const JobTable::Queue& queue, JobBatch batch, bool is_own, Now now);
    bool add_outlines(const JobTable::Queue& queue, JobPage& page, Now now);
    bool add_outline(const JobTable::Queue& queue, JobOutline job, Now now);
    bool add_job(const JobTable::Queue& queue, const JobId& id, const JobState& state,
                 JobMessage message, Now now);
    std::shared_ptr<const gossip::OpenedBatch> find_opened(const JobId& job) const;

    NodePort& node_;
    Group& group_;
    std::shared_ptr<WindowBytes> bytes_;
    SendToHost send_;
    std::optional<crypto::NodeId> source_;
    std::map<std::string, Reader> readers_;  // by the key of their workers
    std::optional<Fetch> fetch_;             // one is under way at a time
    std::uint64_t last_number_ = 0;
    // Jobs that come back from a delay one by one share their batch.
    std::map<crypto::Uid, std::weak_ptr<const gossip::OpenedBatch>> opened_;
    std::size_t sweep_opened_at_ = 0;  // that many entries
    std::deque<std::shared_ptr<const gossip::OpenedBatch>> kept_;
    JobDigests digests_{bytes_->digests};  // of batches that were kept
    // One job of each batch that has several keyed jobs ready. These are fetched before any grant.
    std::vector<JobId> ahead_;
    JobImports imports_;
    std::optional<Instant> awaits_import_until_;
};

// A holder's side of that: it answers each read once it has jobs for it.
class JobServer {
public:
    static constexpr Duration kWaitMax = std::chrono::seconds(10);
    static constexpr std::size_t kReadsMax = 4096;
    // Smaller jobs come with their page, as fetching them would cost more than it saves.
    static constexpr std::size_t kOutlinedSizeMin = 1024;
    // One fetch brings so many batches, and none more once it has so many bytes.
    static constexpr std::size_t kFetchedMax = 256;
    static constexpr std::size_t kFetchedBytesMax = std::size_t{1} << 20;
    // Each excerpt takes reading its whole batch, so a fetch brings no more than so many.
    static constexpr std::size_t kExcerptsMax = 64;

    JobServer(NodePort& node, QueueDatabase& database, SendToHost send)
        : turns(node, database), node_(node), database_(database), send_(std::move(send)) {}

    ReadTurns turns;

    void handle_read(const crypto::NodeId& sender, JobRead read, Instant now);
    // `may_read`: the database has no jobs that another is known to have finished.
    void serve(bool may_read, std::uint64_t session, Instant now, Alarm& alarm,
               bool serves_others = true);
    // Whether a reader has had all jobs that are due.
    bool has_idle_reader() const;

private:
    using Name = ReadTurns::Name;
    using Waiting = ReadTurns::Waiting;

    void read_for(const Name& name, Waiting& waiting, std::uint64_t session);
    void fetch_for(const Name& name, Waiting& waiting);
    bool add_outlines(const JobBatch& batch, JobPage& page) const;

    NodePort& node_;
    QueueDatabase& database_;
    SendToHost send_;
    std::map<Name, Waiting> waiting_;
};

}  // namespace hearsay::host
