#pragma once

#include "daemon/messaging/groups/local_member.h"
#include "daemon/messaging/groups/own_value.h"
#include "daemon/messaging/queues/done_count.h"
#include "daemon/messaging/queues/replicator.h"

namespace hearsay::host {

// Tells how a queue is doing: to operators in its listing, and to other hosts in the value with
// this holder's state. It changes no job, and decides nothing.
class QueueReport {
public:
    // Between two values with a holder's counts, which every host of the network receives.
    static constexpr Duration kStatePause = std::chrono::seconds(2);
    // While jobs only pass through, the pause is this for each host of the network. So the bytes
    // of these values do not grow with the network, until the pause has reached its maximum.
    static constexpr Duration kFlowPausePerHost = kStatePause / 8;
    static constexpr Duration kFlowPauseMax = std::chrono::seconds(30);

    // What only the LocalQueue knows.
    struct Condition {
        const LocalMember* member = nullptr;  // null: this host is no member
        bool is_disk_stalled = false;
        std::string disk_problem;
        std::string order_problem;
        std::uint64_t refused_size = 0;  // of the last job that the queue had no room for
    };

    // All references outlive this, and are kept up to date.
    QueueReport(NodePort& node, const ApiClock& now, MemberNames& names, const GroupName& name,
                const api::QueueRecord& record, const Holders& holders, QueueDatabase& database,
                const Replicator& replicator, std::function<Condition()> condition)
        : node_(node),
          now_(now),
          names_(names),
          name_(name),
          record_(record),
          holders_(holders),
          database_(database),
          replicator_(replicator),
          condition_(std::move(condition)),
          state_value_(node, {state_key(name), "", 0, true, true}, kStatePause) {}

    // To be called after the holders have been read again.
    void count_done();
    // To be called with the number of living hosts.
    void set_host_count(std::size_t count);
    // Sets the value with this holder's state, at most once in each kStatePause.
    void tell_state(Instant now, Alarm& alarm);
    OwnValue& state_value() { return state_value_; }
    // Renews the figures that take a query of the database.
    void survey(Instant now, Alarm& alarm);

    // Returns nullopt if that host is no holder, or its state is not known yet.
    std::optional<api::HolderState> state_of(const std::optional<crypto::NodeId>& source) const;
    // The counts in the listing are those of the holder `source`.
    api::Queue describe(const Rosters& rosters, const std::optional<crypto::NodeId>& source) const;

private:
    struct Running : Group::Running {
        std::optional<api::StalledJobs> stalled{};
    };

    Running count_running() const;
    api::HolderState own_state(const Running& running) const;
    bool can_wait(const api::HolderState& state, Instant now);
    std::uint64_t count_only_here() const;
    api::QueueHolder describe(const Holders::Holder& holder) const;
    void list_holders(api::Queue& listed, const Rosters& rosters) const;
    void count_copies(api::Queue& listed, const Rosters& rosters) const;

    NodePort& node_;
    const ApiClock& now_;
    MemberNames& names_;
    const GroupName& name_;
    const api::QueueRecord& record_;
    const Holders& holders_;
    QueueDatabase& database_;
    const Replicator& replicator_;
    std::function<Condition()> condition_;

    OwnValue state_value_;
    api::HolderState told_;  // in that value
    Duration flow_pause_{};
    Instant put_off_until_ = Instant::min();
    std::uint64_t seen_done_ = 0;  // when the state was last told or put off
    DoneCount done_;
    // These four take a query, so they are up to kStatePause old.
    api::Entries<std::uint64_t> causes_;
    JobStore::Retries retries_;
    std::optional<BlockedLines> blocked_;
    std::uint64_t uncopied_jobs_ = 0;
    std::tuple<std::uint64_t, std::uint64_t, std::uint64_t> surveyed_{};
    std::optional<Instant> survey_from_ = Instant::min();  // nullopt: one is under way
    Running running_;
    Instant running_counted_at_ = Instant::min();
};

}  // namespace hearsay::host
