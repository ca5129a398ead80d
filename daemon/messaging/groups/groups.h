#pragma once

#include "daemon/messaging/durable/feed.h"
#include "daemon/messaging/groups/local_group.h"
#include "daemon/messaging/groups/worker_connection.h"
#include "daemon/messaging/hosts/member_names.h"

namespace hearsay::host {

// What a worker asks for. An option that is not given stays as it was.
struct WorkRequest {
    std::string group;
    std::vector<std::string> topics;
    std::optional<Duration> since{};  // of a new group
    std::optional<std::uint64_t> limit{};
    std::optional<Duration> timeout{};
    std::optional<std::uint64_t> attempts{};
};

// The queue groups of this host and the connections that work in them. It serves their operations,
// and passes on what the node says. A host that is in no group does nothing here.
class QueueGroups final : public Persistent {
public:
    // A new group replaces none, since that would drop its jobs without a report.
    // The first kCountMax are anybody's. So that one user cannot shut out the others, a user with
    // fewer than kShare may join more, up to kReserved for all, and root kShare beyond those.
    static constexpr std::size_t kCountMax = 64;
    static constexpr std::size_t kShare = 8;
    static constexpr std::size_t kReserved = 32;
    static constexpr std::size_t kRestrictedMax = 16;  // of a user with an allow list
    static constexpr std::size_t kPatternsMax = 1024;  // of one group
    static constexpr std::uint64_t kLimitMax = NamedReader::kUnconfirmedMax;
    // Of `since`, a timeout and a delay: no job lives longer.
    static constexpr Duration kJobTimeMax =
        std::chrono::milliseconds(gossip::KeptMessage::kLifetimeMsMax);
    // After its first link a host needs a moment to learn who else is in its groups. After its
    // start it waits for that link, but not for ever.
    static constexpr Duration kLearnTime = std::chrono::milliseconds(500);
    static constexpr Duration kLinkWaitMax = std::chrono::seconds(3);
    // So long after that it may still be fetching older messages (docs/DELIVERY.md).
    static constexpr Duration kCatchUpTime = std::chrono::seconds(5);
    // The file is written as a whole, so the pause grows with its size. What was confirmed since
    // the last write may come again after a crash, flagged, unless another host knows better.
    static constexpr Duration kSavePauseMin = std::chrono::seconds(1);
    static constexpr std::size_t kSavedBytesPerSecond = std::size_t{256} << 10;
    // An idle group is written too, as the file says when its patterns were last used.
    static constexpr Duration kSavePauseMax = std::chrono::hours(12);

    QueueGroups(NodePort& node, Feed& feed, MemberNames& names)
        : node_(node),
          feed_(feed),
          names_(names),
          others_known_at_(now().monotonic + kLinkWaitMax) {}

    // Jobs were lost. `kind` is the name of the event.
    std::function<void(const std::string& group, std::string_view kind,
                       const std::vector<JobTable::Lost>& jobs)>
        on_report;
    std::function<void(std::string_view sentence)> warn;

    // Precondition: the options are within their bounds.
    std::optional<ApiError> subscribe(const WorkRequest& request, Program& client);
    // A new group or pattern is on disk before its worker gets a job. Precondition: is_unsaved.
    void when_saved(const Program& client, OnSaved on_saved);
    // Without patterns: from all. Precondition of these four: it is a worker.
    void unsubscribe(const std::optional<std::vector<std::string>>& patterns,
                     const Program& client);
    // Each returns false if the worker does not hold the job.
    bool confirm(const JobId& job, const Program& client);
    bool extend(const JobId& job, const Program& client);
    bool release(const JobId& job, Duration delay, bool has_failed, const Program& client);
    // `warning` names jobs that may never be done. confirmations() tell when it is on disk.
    std::optional<ApiError> leave_group(const std::string& name, std::string& warning);
    // All groups of the network, or only those that this host belongs to.
    std::vector<api::Group> list(bool only_own);

    // Why a worker of this host was not given a sealed job of the group; empty: none was withheld.
    std::string why_withheld(const std::string& group) const;

    // Null: it works in no group.
    const WorkerConnection* worker_of(const Program& client) const;
    // Whether it takes jobs although the ACLs of the network no longer let this host.
    bool is_barred(const Program& client) const;
    // It gets no more jobs. Its requests that are still unread can confirm those that it has.
    void stop_listening(const Program& client);
    void remove(const Program& client);
    // A worker that has unsubscribed and holds no job may become something else.
    void remove_if_drained(const Program& client);

    // Returns true if the message is one between the hosts of a group, which no program gets.
    bool take(const gossip::Delivery& delivery);
    void handle_event(const gossip::Event& event);
    void handle_reload();
    // To be called every few seconds.
    void forget_unused();
    void add_patterns_to(std::set<std::string>& patterns) const;

    bool has_work() const;
    // Not while the node delivers.
    void serve();
    std::optional<Instant> next_deadline() const;
    // The daemon stops. Precondition: the node has not been told yet.
    void leave();

    // The file exists only once there has been a group.
    bool decode(ByteView content) override;
    std::optional<Instant> save_due() const override;
    bool saves_at_end() const override { return has_saved_ || revision() != saved_revision_; }
    Bytes begin_saving() override;

private:
    Now now() const { return feed_.now(); }
    std::optional<ApiError> refuse_request(const WorkRequest& request, const Program& client) const;
    bool has_room_for(const Program& client) const;
    void note_withheld(const std::string& group, uid_t user, const std::string& topic);
    std::optional<ApiError> join(const WorkRequest& request);
    void enter(WorkerConnection& worker);
    template <typename Act>
    bool act_on_job(const Program& client, const Act& act);
    // Rises when the content of the file changes.
    std::uint64_t revision() const;
    void erase(const std::string& name);
    void follow_rosters();
    bool may_read() const;
    void tell_gap(const std::string& name, LocalGroup& group, gossip::Gap gap);
    void report_losses(const std::string& name, LocalGroup& group);

    NodePort& node_;
    Feed& feed_;
    MemberNames& names_;
    std::map<std::string, LocalGroup> groups_;
    std::map<const Program*, WorkerConnection> workers_;
    // By group, who has joined it first since this daemon started.
    std::map<std::string, uid_t> users_;
    std::map<std::string, std::string> withheld_;  // by group: why_withheld()
    std::set<crypto::NodeId> links_;
    Instant others_known_at_;
    std::uint64_t revision_ = 0;
    std::uint64_t left_ = 0;  // groups, since the daemon started
    std::uint64_t saved_revision_ = 0;
    Instant save_from_{};
    bool has_saved_ = false;
    bool are_rosters_stale_ = true;
    bool is_changed_ = true;
    bool has_left_ = false;
};

}  // namespace hearsay::host
