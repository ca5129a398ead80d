#pragma once

#include "daemon/messaging/durable/feed.h"
#include "daemon/messaging/groups/local_group.h"
#include "daemon/messaging/groups/pause_watch.h"
#include "daemon/messaging/groups/worker_connections.h"

namespace hearsay::host {

// It ends the warnings of a group about lost jobs.
inline constexpr const char* kQueueHint =
    "; a durable queue (--queue) keeps each job until it is done";

// What the groups and the durable queues of a host share.
struct Dispatch {
    Dispatch(NodePort& node, const ApiClock& now) : workers(node, now) {}

    JobBudget budget;
    WorkerConnections workers;
    PauseWatch pauses;
    bool is_draining = false;  // so workers get no new jobs
};

// The queue groups of this host. It serves their operations, and passes on what the node says. A
// host that is in no group does nothing here.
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
    // A first link brings old jobs, and only a moment later the farewell that says which of them
    // are done. That is a message, which the sync state does not cover.
    static constexpr Duration kFarewellDelay = std::chrono::milliseconds(500);
    // The file is written as a whole, so the pause grows with its size. What was confirmed since
    // the last write may come again after a crash, flagged, unless another host knows better.
    static constexpr Duration kSavePauseMin = std::chrono::seconds(1);
    static constexpr std::size_t kSavedBytesPerSecond = std::size_t{256} << 10;
    // An idle group is written too, as the file says when its patterns were last used.
    static constexpr Duration kSavePauseMax = std::chrono::hours(12);

    QueueGroups(NodePort& node, Feed& feed, MemberNames& names, Dispatch& dispatch)
        : node_(node), feed_(feed), names_(names), dispatch_(dispatch) {}

    // Precondition: the options are within their bounds. A new group or pattern has to be on disk
    // before its worker gets a job: WorkerConnections::when_saved().
    std::optional<ApiError> subscribe(const WorkRequest& request, Program& client);
    // `warning` names jobs that may never be done. confirmations() tell when it is on disk.
    std::optional<ApiError> leave_group(const std::string& name, std::string& warning);
    // Which jobs may never be done without this host, of one group or all; empty: none.
    std::string warn_of_leaving(const std::optional<std::string>& only = std::nullopt) const;
    // Whether hosts that are not draining can do all jobs of this group, so that the workers here
    // can rest.
    bool has_successor(const std::string& name) const;
    // All groups of the network, or only those that this host belongs to.
    std::vector<api::Group> list(bool only_own);

    // Returns true if the message is one between the hosts of a group, which no program gets.
    bool take(const gossip::Delivery& delivery);
    void handle_event(const gossip::Event& event);
    void handle_reload();
    // To be called every few seconds.
    void forget_unused();
    void add_patterns_to(std::set<std::string>& patterns) const;
    const RosterReader::Counts& count_values() const { return rosters_.counts(); }
    bool has_any() const { return !groups_.empty(); }
    // Each group holds those whose jobs still wait for its workers.
    void hold_needed(const gossip::LeavingBatches& leaving);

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
    // The second file has their cuts: (name_size u8 | name | size u16 | gossip::Start)...
    std::optional<Bytes> take_second_file() override;
    void decode_second_file(ByteView content) override;

private:
    Now now() const { return feed_.now(); }
    std::optional<ApiError> refuse_request(const WorkRequest& request, const Program& client) const;
    bool has_room_for(const Program& client) const;
    std::optional<ApiError> join(const WorkRequest& request, const Program& client);
    // Rises when the content of the file changes.
    std::uint64_t revision() const;
    void erase(const std::string& name);
    void follow_rosters(const std::set<std::string>& names);
    bool may_read() const;
    void follow_sync();
    void tell_gap(LocalGroup& group, gossip::Gap gap);
    void report_losses(const std::string& name, LocalGroup& group);

    NodePort& node_;
    Feed& feed_;
    MemberNames& names_;
    Dispatch& dispatch_;
    WorkerConnections& workers_ = dispatch_.workers;
    std::map<std::string, LocalGroup> groups_;
    // By group, who has joined it first since this daemon started.
    std::map<std::string, uid_t> users_;
    std::set<std::string> with_successor_;
    std::uint64_t revision_ = 0;
    std::uint64_t left_ = 0;  // groups, since the daemon started
    std::uint64_t saved_revision_ = 0;
    Bytes saved_cuts_;
    Instant save_from_{};
    std::optional<Instant> farewells_due_;
    RosterReader rosters_{node_, false};
    std::map<std::string, Instant> rests_until_;  // by group: see Roster::pause()
    std::set<std::string> with_new_values_;       // the groups that wait for that time
    bool was_syncing_ = false;
    bool has_saved_ = false;
    bool are_rosters_stale_ = true;
    bool is_changed_ = true;
    bool has_left_ = false;
};

}  // namespace hearsay::host
