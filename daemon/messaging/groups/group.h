#pragma once

#include <deque>

#include "daemon/gossip/types/start.h"
#include "daemon/messaging/groups/contact_check.h"
#include "daemon/messaging/groups/cut_off.h"
#include "daemon/messaging/groups/digest.h"
#include "daemon/messaging/groups/grant_limits.h"
#include "daemon/messaging/groups/workers.h"

namespace hearsay::host {

// One host's part in a queue group (docs/decisions/queues.md). It has no socket and reads no clock.
//
// Each host finds the jobs in its own store, and claims as many as its workers have room for. One
// host, the coordinator, grants each job to the first that claims it. It needs only the ids for
// that, so it also serves jobs that it cannot read. Every host hears what the others decide, from
// themselves in a mesh and from the hub in a star (see GroupView), so any of them can take over. An
// idle group sends nothing.
class Group {
public:
    // A new job is left to its preferred host for so long, and to idle workers for twice as long.
    // That spreads jobs, and spares claims that would only be refused. The least busy host counts
    // as idle, and as preferred for the oldest job, so no job waits while that host has room.
    static constexpr Duration kHeadStart = std::chrono::milliseconds(25);
    // A job that has failed here is left to the other hosts for longer than any of them waits.
    static constexpr Duration kRetryHeadStart = 4 * kHeadStart;
    // Decisions that nobody waits for are collected for so long, to share a signature.
    static constexpr Duration kTellAfter = std::chrono::milliseconds(5);
    // The hub of a durable queue collects for so long what no member waits for. That is well within
    // the time for which a table remembers a state.
    static constexpr Duration kDigestAfter = std::chrono::seconds(2);
    static constexpr Duration kClaimAgainAfter = std::chrono::seconds(1);
    // A claim that meets a limit stands until there is room. After so long its host is told that.
    static constexpr Duration kClaimStandsAfter = kClaimAgainAfter / 2;
    // Its host renews it, and the coordinator refuses it if that does not happen. An older claim
    // could name a job whose state the coordinator has forgotten: see JobTable::kStateKeptFor.
    static constexpr Duration kClaimRenewedAfter = std::chrono::seconds(20);
    static constexpr Duration kClaimStandsMax = std::chrono::seconds(25);
    // A coordinator that lives and does not answer, as with a wrong clock, is then passed over.
    static constexpr Duration kSilenceMax = std::chrono::seconds(15);
    // The jobs and updates of a host that returns may arrive so long before its value does.
    static constexpr Duration kValueLagMax = std::chrono::seconds(2);
    // These keep an update among the messages that are flooded whole.
    static constexpr std::size_t kRangesPerUpdate = 512;
    static constexpr std::size_t kCandidateRangesMax = 1024;
    // Updates that could not be sent. Beyond it a snapshot replaces them.
    static constexpr std::size_t kUnsentMax = 4096;

    // Publishes an update for these hosts, or for all if there are none. False: try again later.
    using Send = std::function<bool(const std::vector<crypto::NodeId>& to, ByteView update)>;

    Group(Send send, JobBudget& budget, bool is_durable = false)
        : send_(std::move(send)), jobs_(budget, is_durable) {}
    Group(const Group&) = delete;
    Group& operator=(const Group&) = delete;

    void set_members(MemberId self, const std::vector<GroupMember>& members, Now now);
    // The holders of a durable queue hear at once how each job ends, also in a star.
    void set_holders(std::vector<crypto::NodeId> hosts) { view_.set_holders(std::move(hosts)); }
    // `sent` is by the sender's clock, or zero if that is not known.
    void handle_update(ByteView bytes, Now now, WallTime sent = {});
    void note_loss(const crypto::NodeId& host) { view_.note_loss(&host); }
    // This process was last stopped until then, and the others may have taken over. Only a new
    // time counts.
    void note_pause(Now resumed_at);
    // Jobs that were created until then may have been started before this host crashed.
    void note_crash(WallTime at) { doubt_until_ = std::max(doubt_until_, at); }
    WallTime doubt_until() const { return doubt_until_; }
    // Acts on all that has happened since the last call, and on the time. `awaits_farewells`: some
    // may yet come that say a job is done, so this host neither takes one nor reports it expired.
    void serve(Now now, bool awaits_farewells = false);
    // The first step of serve(). Returns whether this host may have missed what others have done:
    // one of them has come or gone, or this process was stopped.
    bool follow_view(Now now);
    // As of the last serve().
    std::optional<Instant> next_deadline() const { return deadline_; }
    // This host leaves or stops: all jobs go back, and the others are told. serve() must not
    // follow.
    void leave(Now now);
    bool has_left() const { return has_left_; }

    // A queue group's owner sets the first, and takes the second in every turn.
    const gossip::Start* cut_to_tell = nullptr;
    void send_snapshot() { is_snapshot_due_ = is_for_all_ = true; }
    std::vector<Bytes> told_cuts;

    // These are for the operators of a durable queue, to whom a parked job is running.
    struct Running {
        std::uint64_t running = 0;
        std::uint64_t delayed = 0;  // those of them that databases count as delayed
    };
    Running count_running(WallTime now) const;
    std::vector<JobId> running_jobs() const;
    std::optional<JobLease> lease_of(const JobId& id, Now now) const;
    // Finishes the jobs on all hosts. `stops`: their workers are told to end them.
    void cancel(const std::vector<JobId>& ids, bool stops, Now now);

    // What outlasts the daemon. restore() returns false if that is damaged.
    void save(ByteWriter& writer) const;
    bool restore(ByteReader& reader, Now now);

    JobTable& jobs() { return jobs_; }
    const JobTable& jobs() const { return jobs_; }
    Workers& workers() { return workers_; }
    const Workers& workers() const { return workers_; }
    const GroupView& view() const { return view_; }
    CutOff& cut_off() { return cut_off_; }
    const CutOff& cut_off() const { return cut_off_; }
    GrantLimits& limits() { return limits_; }
    const GrantLimits& limits() const { return limits_; }

    // It is known by other means than their values that the group has more hosts.
    bool expects_others = false;

private:
    enum class Stop : std::uint8_t { crash, among_others, alone };
    struct PendingClaims {
        std::uint64_t serial = 0;
        std::vector<JobClaim> claims;
        Instant since{};
        bool is_standing = false;  // as its host has been told
    };
    struct Unsent {
        std::vector<crypto::NodeId> to;
        Bytes update;
    };

    void resume_after_restart(Now now);
    void take_from_failed_host(Job& job, Now now);
    void free_orphans(Now now);
    void answer_claims(std::uint64_t last_turn, Now now);
    bool lets_stand(MemberId member, PendingClaims& pending, Now now);
    std::optional<JobRange> news_of(const JobRange& candidates, std::uint32_t offset) const;
    bool are_all_taken(const std::vector<JobClaim>& claims) const;
    void answer(MemberId member, std::uint64_t serial, const std::vector<JobClaim>& claims,
                Now now);
    std::uint64_t room_to_grant(Now now) const;
    void grant_claims(const std::vector<JobClaim>& claims, MemberId member, Now now);
    std::uint32_t grant(const JobClaim& claim, std::uint64_t wanted, MemberId member, Now now);
    void retell(const JobClaim& claim);
    void claim_jobs(Now now);
    std::vector<JobClaim> make_claims(std::uint64_t spare, Now now);
    Instant claimable_at(const Job& job, bool is_preferred, Now now) const;
    bool is_least_busy_for(const Job& job) const;
    bool is_key_busy(const Job& job, Now now);
    std::uint64_t count_demand(Instant now) const;
    bool awaits_contact(const std::vector<JobClaim>& claims, Now now);
    void handle_answer(std::uint64_t serial, Now now);
    void pass_on(const JobRange& jobs, Now now);
    void add_marker(Now now);
    void tell(Now now);
    GroupUpdate take_news(Now now);
    void tell_all(Now now);
    void tell_few(bool has_news, Now now);
    void queue_update(const std::vector<crypto::NodeId>& to, GroupUpdate whole, Now now);
    void send_unsent();
    void wake_at(std::optional<Instant> at);

    Send send_;
    GroupView view_;
    JobTable jobs_;
    Workers workers_{jobs_};
    CutOff cut_off_;
    GrantLimits limits_;
    WallTime doubt_until_;  // jobs that are older may have been started without this host knowing
    std::optional<Stop> last_stop_;  // until the first view after a restart
    Stop stop_ = Stop::crash;        // what save() says
    bool has_left_ = false;
    // From a pause of this process until the view is agreed. The others may have taken over and
    // done the jobs that they had granted to this host.
    bool has_stale_grants_ = false;
    bool was_paused_ = false;  // since the last follow_view()
    Instant resumed_at_{};
    std::optional<Instant> deadline_;

    // As the coordinator.
    std::map<MemberId, PendingClaims> pending_;
    bool may_have_orphans_ = false;
    ContactCheck contact_;
    Digest digest_;

    // As a claimant, with one update of claims under way at a time.
    std::uint64_t claim_serial_ = 0;  // 0: none is
    std::uint64_t claimed_ = 0;       // jobs that it could have got
    std::uint64_t spare_ = 0;         // candidates beyond those that are wanted
    std::uint64_t demand_ = 0;        // of all workers, when it was made
    bool is_claim_standing_ = false;
    Instant claim_at_{};
    std::optional<Instant> unanswered_since_;

    GroupUpdate next_;  // is being filled
    std::uint64_t serial_ = 0;
    std::uint64_t base_ = 1;  // the serial with which the last snapshot began
    bool is_marker_due_ = false;
    bool is_snapshot_due_ = false;
    bool is_for_all_ = false;  // the next update, also in a star
    std::optional<Instant> tell_at_;
    std::deque<Unsent> unsent_;
};

}  // namespace hearsay::host
