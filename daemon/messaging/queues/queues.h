#pragma once

#include "daemon/messaging/queues/local_queue.h"

namespace hearsay::host {

// What an operator wants a queue to be. What is not given stays as it was.
struct QueueOrder {
    std::string name;
    std::vector<std::string> topics{};
    std::optional<Duration> since{};  // of a new queue
    std::optional<std::uint64_t> max_jobs{};
    std::optional<std::uint64_t> max_bytes{};
    std::optional<std::vector<crypto::NodeId>> holders{};  // none: they are chosen automatically
};

// How a batch of this host has been stored.
struct StoredJobs {
    api::Texts queues;
    std::uint64_t copies = 0;  // in the queue that has fewest
    std::string problem = {};  // if that is 0
    bool lacks_copy = false;   // a queue has one, and is meant to have more
    bool has_company = false;  // the network has other hosts
};

// The durable queues of the network (docs/decisions/0090). Every host keeps their records, so that
// it knows a job when it is published, also if it starts cut off. Records travel in values. A host
// that knows of no queue does nothing here.
class DurableQueues final : public Persistent {
public:
    static constexpr std::size_t kCountMax = 64;
    // Of deleted queues, so that a host which returns does not bring one back.
    static constexpr std::size_t kDeletedMax = 1024;
    // A record leaves so much of a value to its key, its host and more holders.
    static constexpr std::size_t kRecordSizeMax = gossip::Value::kSizeMax - 320;
    // The counts of holders change all the time, so they are read no more often than this.
    static constexpr Duration kCountsPause = std::chrono::milliseconds(250);
    // Hosts that could all pass a record on wait for up to this, so that one is enough.
    static constexpr Duration kPassOnWithin = std::chrono::seconds(3);
    static constexpr Duration kDeletionShownFor = std::chrono::minutes(1);

    DurableQueues(NodePort& node, const ApiClock& now, QueueDisk* disk, Feed& feed,
                  MemberNames& names, Dispatch& dispatch)
        : services_{node, now, disk, dispatch, names}, feed_(feed) {}

    // confirmations() tell when these are on disk. Precondition: the options are within bounds.
    std::optional<ApiError> create(const QueueOrder& order);
    std::optional<ApiError> remove(const std::string& name);
    bool exists(const std::string& name) const { return find(name) != nullptr; }
    // Whether subscribe() would create the queue or add patterns to it.
    bool would_change(const WorkRequest& request) const;
    std::optional<ApiError> subscribe(const WorkRequest& request, Program& client);

    // Whether a message on this topic is a job.
    bool takes(std::string_view topic);
    // To be called before a job is published, and expect() after that. `copies`: see LocalQueue.
    std::optional<ApiError> refuse_job(std::string_view topic, std::size_t size,
                                       std::uint64_t copies) const;
    void expect_job(std::string_view topic, std::size_t size);
    void handle_accepted(const gossip::Event& accepted);
    // Of the batch that was accepted last. `on_stored` follows in a later turn.
    void when_stored(const crypto::Uid& batch, std::function<void(const StoredJobs&)> on_stored);

    api::Queues list();
    std::optional<ApiError> ask(const std::string& name, JobCommand command,
                                JobCommands::OnResult on_result);
    // `jobs` becomes the number that this host still has to hand over.
    std::optional<ApiError> retire(bool is_on, std::uint64_t& jobs);
    // What would be out of reach without that host, for people; empty: nothing.
    std::string warn_of_losing(const crypto::NodeId& host);

    // Returns true if the message is one between the hosts of a queue, which no program gets.
    bool take(const gossip::Delivery& delivery);
    void handle_event(const gossip::Event& event);
    void handle_reload();
    // To be called every few seconds, as the restart of another host is not always an event.
    void look_again() { is_stale_ |= !entries_.empty(); }
    void add_patterns_to(std::set<std::string>& patterns) const;

    bool has_work() const;
    // Not while the node delivers.
    void serve();
    std::optional<Instant> next_deadline() const;
    // The daemon stops. Precondition: the node has not been told yet.
    void leave();
    // The daemon ends now. What the databases lack is given to the disk.
    void flush();

    // The file exists only once there has been a queue.
    bool decode(ByteView content) override;
    void note_loss() override { services_.doubt_until = now().wall; }
    std::optional<Instant> save_due() const override;
    bool saves_at_end() const override { return is_unsaved_; }
    Bytes begin_saving() override;

private:
    struct Entry {
        api::QueueRecord record;
        OwnValue value;
        std::unique_ptr<LocalQueue> queue{};  // null: it has been deleted
        // While this host is no member: from when on, and until when, its value has the record.
        Instant passes_on_from = Instant::max();
        Instant passes_on_until = Instant::max();
        std::size_t workers = 0;  // when it was last announced
    };
    struct Accepted {
        crypto::Uid uid;
        Bytes batch;
        std::uint64_t after = 0;  // see BatchHead
        std::vector<std::function<void(const StoredJobs&)>> on_stored{};
    };

    Now now() const { return services_.now(); }
    const LocalQueue* find(const std::string& name) const;
    Entry& entry_of(const std::string& name);
    void set_record(const std::string& name, Entry& entry, const api::QueueRecord& record);
    std::optional<ApiError> refuse_change(const std::string& name, const Rosters& rosters) const;
    bool has_changed_network() const;
    void follow_network();
    Rosters refresh();
    void learn_records(const Rosters& rosters);
    void plan_passing_on(const std::string& name, Entry& entry, const Rosters& rosters);
    void announce(Entry& entry);
    void store(Accepted accepted);
    void handle_mail(QueueMail::Incoming mail);

    QueueServices services_;
    Feed& feed_;
    crypto::NetworkId network_;
    std::map<std::string, Entry> entries_;
    std::vector<Entry*> living_;  // those that have a queue
    // Of the networks that this host is not in now. Their databases stay too.
    std::map<crypto::NetworkId, std::map<std::string, api::QueueRecord>> other_networks_;
    std::vector<Accepted> accepted_;
    // The last batch of each stream of this host that has had a job.
    std::map<std::uint64_t, std::uint64_t> last_seq_;

    bool is_stale_ = true;  // values or members have changed
    std::optional<Instant> refresh_at_;
    Instant refreshed_at_{};
    Alarm alarm_;
    bool is_unsaved_ = false;
    bool has_stopped_ = false;
};

}  // namespace hearsay::host
