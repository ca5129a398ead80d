#pragma once

#include "daemon/messaging/queues/accepted_batches.h"
#include "daemon/messaging/queues/outages.h"
#include "daemon/messaging/queues/queue_order.h"

namespace hearsay::host {

// What orders a job among those of its key.
struct JobStamp {
    std::string text;         // of its header
    bool is_assured = false;  // it is above that of each job whose publisher had been answered
};

// The durable queues of the network (docs/decisions/queues.md#durable-queues). Every host keeps
// their records, so that it knows a job when it is published, also if it starts cut off. Records
// travel in values. A host that knows of no queue does nothing here.
class DurableQueues final : public Persistent {
public:
    static constexpr std::size_t kCountMax = 64;
    // Root may make so many more, so that one careless program cannot shut it out.
    static constexpr std::size_t kReservedForRoot = 8;
    // Of deleted queues, so that a host which returns does not bring one back.
    static constexpr std::size_t kDeletedMax = 1024;
    // The counts of holders change all the time, so they are read no more often than this.
    static constexpr Duration kCountsPause = std::chrono::milliseconds(250);
    // Hosts that could all pass a record on wait for up to this, so that one is enough.
    static constexpr Duration kPassOnWithin = std::chrono::seconds(3);
    static constexpr Duration kDeletionShownFor = std::chrono::minutes(1);
    // What a change of hosts or values means may depend on its age, for less than this time.
    static constexpr Duration kSettledAfter = 3 * Outages::kRememberedFor;

    DurableQueues(NodePort& node, const ApiClock& now, QueueDisk* disk, Feed& feed,
                  MemberNames& names, Dispatch& dispatch)
        : services_{node, now, disk, dispatch, names}, feed_(feed) {
        dispatch.workers.on_queue_news = [this](const std::string& name) {
            services_.to_serve.wake(name);
        };
    }

    // confirmations() tell when these are on disk. Precondition: the options are within bounds.
    // A queue that exists is left as it is: see redeclaration.h.
    std::optional<ApiError> create(const QueueOrder& order);
    // Changes a queue that exists.
    std::optional<ApiError> set(const QueueOrder& order);
    // Resuming also ends any wait of this host for the other holders.
    std::optional<ApiError> set_paused(const std::string& name, bool is_paused);
    // Deletes the queue with its jobs.
    std::optional<ApiError> remove(const std::string& name);
    // Deletes the queue once its holders are known to have no job. Unless this returns an error,
    // `on_done` follows in a later turn.
    std::optional<ApiError> remove_if_empty(const std::string& name,
                                            std::function<void(std::optional<ApiError>)> on_done);
    bool exists(const std::string& name) const { return find(name) != nullptr; }
    bool holds(const std::string& name) const {
        return exists(name) && find(name)->holders().has_self;
    }
    bool is_keyed(const std::string& name) const {
        return exists(name) && find(name)->record().is_keyed;
    }
    // None if there is no such queue.
    api::Texts topics_of(const std::string& name) const;
    // Returns its former and its present patterns. Precondition: the queue exists.
    api::Texts all_patterns_of(const std::string& name) const;
    // Names a pattern of the worker that matches more than the queue takes. Empty: there is none.
    std::string warn_of_unused(const WorkRequest& request) const;
    // The queue has to exist, and the worker's patterns only filter its jobs.
    std::optional<ApiError> subscribe(const WorkRequest& request, Program& client);

    // The queues in which a message on this topic is a job.
    api::Texts queues_of(std::string_view topic);
    // Whether this host has joined with an invitation for ephemeral hosts.
    bool is_host_ephemeral() const { return is_host_ephemeral_; }
    // See PublishOptions::job_group.
    std::uint64_t job_group_of(std::string_view topic);
    // Why it would not be one of that queue.
    std::optional<ApiError> refuse_topic(const std::string& name, std::string_view topic);
    // To be called before a job is published, and expect() after that. `copies`: see LocalQueue.
    std::optional<ApiError> refuse_job(std::string_view topic, std::size_t size,
                                       std::uint64_t copies);
    void expect_job(std::string_view topic, std::size_t size);
    // To be called for each job with a key, and stamp_job() after that.
    std::optional<ApiError> refuse_key(std::string_view topic);
    // `arrived_at`: from next_moment(), after the request has arrived. nullopt: `on_ready` follows
    // in a later turn, and both calls are to be repeated.
    std::optional<JobStamp> stamp_job(std::string_view topic, std::uint64_t arrived_at,
                                      const std::function<void()>& on_ready);
    std::uint64_t next_moment() { return services_.next_moment(); }
    void handle_accepted(const gossip::Event& accepted) { accepted_.add(accepted); }
    // Of the batch that was accepted last. `on_stored` follows in a later turn.
    void when_stored(const JobId& job, std::function<void(const StoredJobs&)> on_stored) {
        accepted_.when_stored(job, std::move(on_stored));
    }

    api::Queues list();
    std::optional<ApiError> ask(const std::string& name, JobCommand command,
                                JobCommands::OnResult on_result);
    // `jobs` becomes the number that this host still has to hand over.
    std::optional<ApiError> retire(bool is_on, std::uint64_t& jobs);
    // See access_changes.h for these four.
    std::string warn_of_losing(const crypto::NodeId& host);
    api::Texts warn_of_decision(const std::optional<crypto::NodeId>& banned);
    std::optional<ApiError> release(const std::string& name, const crypto::NodeId& publisher);
    std::optional<ApiError> allow_import(const std::string& name, const crypto::NetworkId& former);
    // The labels of the hosts on which a worker of that queue takes no recalls.
    std::string unrecallable_workers(const std::string& name);
    // For an import. Null: there is no such queue.
    QueueDatabase* database_of(const std::string& name);
    // A file has its jobs in any order, so a keyed queue is paused while an import `goes_on`. One
    // that is broken off never ends, and leaves the queue paused.
    void note_import(const std::string& name, bool goes_on);
    // This import may be of another file, so it does not end the pauses of earlier ones.
    void begin_import();

    // Returns true if the message is one between the hosts of a queue, which no program gets.
    bool take(const gossip::Delivery& delivery);
    void handle_event(const gossip::Event& event);
    void handle_reload();
    // To be called every few seconds, as the restart of another host is not always an event.
    void look_again() { is_look_due_ = !entries_.empty(); }
    void add_patterns_to(std::set<std::string>& patterns) const;

    bool has_work() const;
    // It visits only the queues that are due. Not while the node delivers.
    void serve();
    // How often it has visited a queue.
    std::uint64_t count_visits() const { return visits_; }
    const RosterReader::Counts& count_values() const { return rosters_.counts(); }
    std::optional<Instant> next_deadline() const;
    // The daemon stops. Precondition: the node has not been told yet.
    void leave(Duration spent);
    // After that: whether the node may go. It becomes true within Handover::kStopWaitMax.
    bool has_handed_over() const;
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
        std::uint64_t number = 0;  // of that queue, in the order in which this host has met them
        Instant changed_at{};      // when its record or one of its values last did
        Instant rests_until{};     // see Roster::pause()
        // While this host is no member: from when on, and until when, its value has the record.
        Instant passes_on_from = Instant::max();
        Instant passes_on_until = Instant::max();
        // All workers and the recallable ones, when they were last announced.
        std::pair<std::size_t, std::size_t> workers{};
        // Every host saves each change of a record, so cancellations are collected.
        std::uint64_t cancelled = 0;
        Instant counted_at = Instant::min();
        Outages outages{};
        std::optional<std::uint64_t> kept_after{};    // of the database of its predecessor
        std::optional<std::uint64_t> import_pause{};  // `pauses` as an import has left them
    };

    Now now() const { return services_.now(); }
    const LocalQueue* find(const std::string& name) const;
    std::vector<LocalQueue*> all() const;
    ApiError no_such_queue(const std::string& name) const;
    ApiError unknown_queue(const std::string& name) const;
    Entry& entry_of(const std::string& name);
    void keep_after(Entry& entry, std::optional<std::uint64_t> batch) const;
    void set_record(const std::string& name, Entry& entry, const api::QueueRecord& record);
    std::optional<ApiError> refuse_change(const std::string& name, const Rosters& rosters) const;
    std::optional<ApiError> refuse_setting(const std::string& name, const Rosters& rosters) const;
    std::optional<ApiError> refuse_removal(const std::string& name);
    void change_record(const std::string& name, const api::QueueRecord& record);
    void update_record(const std::string& name, Entry& entry);
    // Returns whether it has changed the record.
    bool restore_keyed(Entry& entry);
    bool has_changed_network() const;
    void follow_network();
    bool is_stale() const {
        return are_all_stale_ || to_follow_.has_woken() || has_changed_network();
    }
    void note_change(const std::string& name, Instant not_before = {});
    void note_change_of_all();
    // These read the values of the queues that are due, and also of that queue or of all. The
    // result has no other queue.
    Rosters refresh();
    Rosters refresh(const std::string& name);
    Rosters refresh_all();
    void follow(const std::string& name, Entry& entry, const Rosters& rosters, Others others);
    void look_for_unannounced_changes();
    void learn_deletion(const std::string& name, Entry& entry, api::QueueRecord record,
                        const Rosters& rosters);
    void learn_records(const Rosters& rosters);
    void plan_passing_on(const std::string& name, Entry& entry, const Rosters& rosters);
    void announce(const std::string& name, Entry& entry);
    void handle_mail(QueueMail::Incoming mail);
    std::vector<LocalQueue*> find_takers(const gossip::OpenedBatch& batch);
    void wake_all();
    void serve(Entry& entry);

    QueueServices services_;
    Feed& feed_;
    crypto::NetworkId network_;
    std::map<std::string, Entry> entries_;
    std::vector<Entry*> living_;  // those that have a queue
    TopicIndex<Entry> by_topic_;  // likewise
    std::uint64_t last_number_ = 0;
    // Of the networks that this host is not in now. Their databases stay too.
    std::map<crypto::NetworkId, std::map<std::string, api::QueueRecord>> other_networks_;
    AcceptedBatches accepted_{services_.node};
    // A queue cannot be deleted while it hands over a holder's answer, so these wait for serve().
    std::vector<std::function<void()>> removals_;

    std::uint64_t last_stamp_ = 0;
    bool is_host_ephemeral_ = false;
    bool are_all_stale_ = true;  // as members or rules have changed
    bool is_look_due_ = false;
    bool was_draining_ = false;
    RosterReader rosters_{services_.node, true};
    QueueTimers to_follow_;  // whose values have to be read again
    Instant refreshed_at_{};
    Instant all_changed_at_{};
    Bytes hosts_;  // see describe_hosts()
    Now served_at_ = now();
    // The queues that may wait for memory, which another queue's transaction frees.
    std::set<std::string> starved_;
    std::uint64_t visits_ = 0;
    bool is_unsaved_ = false;
    bool has_stopped_ = false;
};

}  // namespace hearsay::host
