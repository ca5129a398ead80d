#pragma once

#include "daemon/messaging/queues/completeness.h"
#include "daemon/messaging/queues/mail.h"
#include "daemon/messaging/queues/record.h"

namespace hearsay::host {

// What a holder tells a publisher about its batches.
struct StoredBatches {
    std::vector<BatchHead> heads{};
    std::vector<JobId> duplicates{};  // as in SyncAck
    std::vector<JobId> done_twins{};  // those of them whose twin is done, which is final

    // To be called after `store` has taken the batch.
    void add(const JobBatch& batch, JobStore& store);
};

// Brings what this host's database has to the holders, and takes what they bring.
//
// The flood and the updates of the members normally get there first, so this mostly confirms. It
// walks through the database once for each holder, a page at a time: first the changes, then the
// heads of the batches, and the batches that the holder says it lacks. Nothing of that is saved: it
// begins anew when either host has restarted, or the holders have changed.
//
// Keyed jobs travel only this way, as it brings the batches of a publisher in their order.
class Replicator {
public:
    // A new batch is offered only after this, as the flood is probably bringing it.
    static constexpr Duration kFloodLead = std::chrono::milliseconds(100);
    // Between two pages, once a holder has caught up.
    static constexpr Duration kPause = std::chrono::milliseconds(200);
    static constexpr Duration kPatienceMin = std::chrono::seconds(1);
    static constexpr Duration kPatienceMax = std::chrono::seconds(30);
    // A living holder that sends nothing for so long is not waited for.
    static constexpr Duration kCompareWaitMax = std::chrono::seconds(10);
    // A host that is no holder gets changes for so long after it has asked.
    static constexpr Duration kSubscribedFor = std::chrono::seconds(30);
    // A holder that lacks jobs for so long is no copy, and one that acknowledges nothing is silent.
    // That is longer than it takes to see a host fail.
    static constexpr Duration kLagMax = std::chrono::seconds(5);
    static constexpr std::size_t kHeadsPerPage = 1024;
    // Their signatures are checked on the loop, in about 3 ms.
    static constexpr std::size_t kBatchesPerPage = 64;
    static constexpr std::size_t kBytesPerPage = std::size_t{384} << 10;

    // How long a holder may take to acknowledge so many bytes, on the slowest link for which
    // publishers wait.
    static Duration time_to_acknowledge(std::size_t bytes);

    // `record` and `holders` outlive this, and are kept up to date.
    Replicator(NodePort& node, const ApiClock& now, QueueDatabase& database, const GroupName& queue,
               const api::QueueRecord& record, const Holders& holders, SendToHost send)
        : node_(node),
          now_(now),
          database_(database),
          key_(queue.key()),
          record_(record),
          holders_(holders),
          send_(std::move(send)) {}

    // That holder has these batches on its disk, or their jobs are done.
    std::function<void(const crypto::NodeId& holder, const StoredBatches& stored)> on_stored;
    bool is_booting = false;  // see SyncPage

    // To be called after the holders have been read again.
    void follow(const Rosters& rosters);
    // This host may have missed something.
    void compare_again();
    // This host's clock was set. While it was far off, this host got no jobs and no answers, and
    // the others went on without it. So they were not silent, and have to be waited for again.
    void note_clock_step();
    // Offers the batches from this number on to each holder once more.
    void offer_again(std::uint64_t first_batch);
    void handle_page(const crypto::NodeId& sender, std::uint64_t epoch, SyncPage page);
    void handle_ack(const crypto::NodeId& sender, const SyncAck& ack);
    // Tells a publisher that this holder has stored its batches.
    void acknowledge(const crypto::NodeId& publisher, StoredBatches stored);
    void serve(Alarm& alarm);
    // The daemon stops. Each holder is asked whether it goes on.
    void stop();

    // Only a keyed queue has these.
    Completeness& completeness() { return completeness_; }
    const Completeness& completeness() const { return completeness_; }
    bool is_complete() const { return completeness_.is_complete(); }

    std::uint64_t session() const { return epoch_ + database_.resets(); }
    // Whether this holder knows all that the living ones have called done.
    bool has_compared() const;
    // Whether it knows what was done while it was down: from a holder that knows, or from all.
    bool is_informed(const std::function<bool(const crypto::NodeId&)>& counts) const;
    bool is_filling() const;
    // Whether it still fetches what a living holder had when they began to compare. is_filling()
    // ends earlier, with the last page of heads, which may stand for gigabytes.
    bool is_catching_up() const;
    // Whether a living holder has last offered batches that this one lacked.
    bool lacks_batches() const;
    // The batches above the first number, and up to the second, are old enough to have reached a
    // living holder, and none is known to have them.
    std::pair<std::uint64_t, std::uint64_t> uncopied() const;
    // The highest batch up to which that holder has acknowledged all.
    std::uint64_t last_batch_at(const crypto::NodeId& host) const {
        return peers_.contains(host) ? peers_.at(host).batches : 0;
    }
    // Whether that holder lives, and has left this host's pages unanswered for too long.
    bool is_silent(const Holders::Holder& holder) const;
    // That holder has acknowledged each batch which is older than the result, unless the result is
    // kLagMax. nullopt: it has acknowledged all.
    std::optional<Duration> lag_of(const Holders::Holder& holder) const;
    // Whether each living holder that can write has the changes up to that revision.
    bool has_shared(std::uint64_t revision) const;
    // Whether enough holders have all that this host has.
    bool has_handed_over() const;
    // Whether a living holder that goes on has all that this host had in that state.
    bool has_copied(const StoreStatus& status) const;
    // The holders that have answered since stop() that they stop too.
    const std::set<crypto::NodeId>& stopping() const { return stopping_; }
    // The stranded hosts that have said that they have no jobs left.
    const std::set<crypto::NodeId>& emptied() const { return emptied_; }

private:
    // A holder ignores the state of a job that it lacks, and the flood may bring that job later
    // without it. So the changes behind `revision` are sent again once it has the batches to
    // `batch`. Then those up to `end` are safe.
    struct Early {
        std::uint64_t revision = 0;
        std::uint64_t batch = 0;
        std::uint64_t end = 0;
    };
    struct Sent {
        std::uint64_t serial = 0;
        std::uint64_t changes_end = 0;
        std::uint64_t batches_end = 0;
        std::vector<std::pair<std::uint64_t, BatchHead>> heads{};
        bool has_more = false;
        Instant at{};
        std::optional<Early> early{};
        std::uint64_t older_ids = 0;
        std::size_t bytes = 0;  // of its batches
    };
    // Up to which time a holder has acknowledged this host's batches. Only the time of one batch is
    // kept, so the lag that follows from this may be up to twice the true one.
    struct Progress {
        Instant has_all_until = Instant::min();
        bool has_all = false;  // as of the last follow()
        std::uint64_t marked_batch = 0;
        Instant marked_at = Instant::min();

        void follow(std::uint64_t acknowledged, std::uint64_t last_batch, Instant now);
    };
    struct Peer {
        bool is_holder = false;
        bool is_alive = false;
        bool is_unreadable = false;  // its disk, or it is silent, so it will bring nothing
        std::uint64_t epoch = 0;
        std::uint64_t session = 0;  // 0: not heard yet
        Instant subscribed_until{};

        // What it has acknowledged: a revision, and the number of a batch.
        std::uint64_t changes = 0;
        std::uint64_t batches = 0;
        std::optional<Early> early{};
        std::uint64_t older_ids = 0;     // see JobStore::add_older_ids()
        std::uint64_t safe_changes = 0;  // the end of the last Early that was sent again
        Progress progress{};
        std::optional<Instant> silent_from{};  // unless it acknowledges something before
        std::vector<BatchHead> wanted{};
        std::uint64_t serial = 0;  // of the page that is being read or is under way; 0: none
        std::optional<Sent> sent{};
        Duration patience = kPatienceMin;
        Instant next_at{};
        bool has_asked = false;
        bool is_refusing = false;   // it has just taken nothing, so no page to it is urgent
        bool has_answered = false;  // as a holder of this term, since stop() and compare_again()

        // What it has brought.
        bool has_compared = false;
        bool has_more = false;
        bool has_unfetched = false;
        bool has_brought_all = false;  // once; a busy holder always lacks the newest batches
        bool is_booting = false;
        Instant heard_at{};
        Instant comparing_since{};
        std::uint64_t jobs = 0;  // as its last answer said
    };

    bool has_more_jobs(const Peer& peer) const;

    void follow_holders();
    void note_session(Peer& peer, std::uint64_t session) const;
    bool wants_changes(const crypto::NodeId& host, const Peer& peer) const;
    bool is_emptied() const;
    void serve(const crypto::NodeId& host, Peer& peer, Alarm& alarm);
    void send_page(const crypto::NodeId& host, Peer& peer);
    void check_page(const crypto::NodeId& sender, std::uint64_t epoch, SyncPage& page) const;
    SyncAck ack_of(std::uint64_t serial, std::uint64_t term, StoredBatches batches) const;
    // The highest that Holders::needed holders have acknowledged.
    std::uint64_t acknowledged(std::uint64_t Peer::*cursor) const;
    void drop_handed_over();

    NodePort& node_;
    const ApiClock& now_;
    QueueDatabase& database_;
    std::string key_;
    const api::QueueRecord& record_;
    const Holders& holders_;
    SendToHost send_;

    std::map<crypto::NodeId, Peer> peers_;
    // It has no holders to follow unless the queue is keyed.
    Completeness completeness_{database_, holders_,
                               [this](const crypto::NodeId& host) { return last_batch_at(host); }};
    // Living holders of the last term that are none now, and until when they are waited for. Only
    // they may know which of the jobs in this host's message store are done.
    std::map<crypto::NodeId, Instant> former_;
    std::uint64_t epoch_ = 0;
    std::uint64_t term_ = 0;
    std::uint64_t resets_ = 0;
    std::uint64_t last_serial_ = 0;
    std::uint64_t offered_ = 0;  // the batches up to this number may be
    std::optional<std::pair<Instant, std::uint64_t>> next_offer_;
    std::uint64_t dropped_ = 0;
    bool is_dropping_ = false;
    bool is_stopping_ = false;
    std::set<crypto::NodeId> stopping_;
    std::set<crypto::NodeId> emptied_;
};

}  // namespace hearsay::host
