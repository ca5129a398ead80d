#pragma once

#include "daemon/messaging/durable/readers.h"
#include "daemon/messaging/groups/job_reader.h"
#include "daemon/messaging/groups/local_member.h"
#include "daemon/messaging/groups/own_value.h"

namespace hearsay::host {

// A group that this host belongs to: it finds the jobs in the message store, and keeps the
// values. The host stays in the group without workers, so that jobs wait and those that expire are
// reported.
class LocalGroup {
public:
    // A pattern that no worker here uses is kept for so long, and the group ends with its last one.
    static constexpr Duration kKeep = NamedReaders::kKeep;
    // That time is shorter while workers use other patterns, as it was probably replaced.
    static constexpr Duration kKeepBesideOthers = std::chrono::hours(1);
    static constexpr Duration kDropPause = std::chrono::milliseconds(500);
    // Between two values with its counts, which every host of the network receives.
    static constexpr Duration kStatePause = std::chrono::seconds(5);
    // After a restart the neighbours have so long to bring back the messages of open jobs, and
    // longer while they are at it. That is twice what a reader of the store waits for a batch.
    static constexpr Duration kRefetchTime = std::chrono::seconds(10);
    static constexpr Duration kLossShownFor = gossip::DeliverySnapshot::kLossShownFor;

    // For so long after its beginning a group's cut is made and told. By then the messages that are
    // dated near that beginning have expired, unless they are durable.
    static constexpr Duration kCutToldFor = std::chrono::hours(2);
    // A host that joins reads no jobs until the members have told it their cut, or for so long.
    static constexpr Duration kCutWait = std::chrono::seconds(1);

    // `left`: see api::GroupRecord.
    // Either begin() or restore() follows.
    LocalGroup(NodePort& node, std::string name, JobBudget& budget, std::uint64_t left, Now now);
    // If the values name a date, this host joins the group. Otherwise it begins it, so long ago.
    void begin(Duration since, WallTime named_date, const std::vector<std::string>& patterns,
               const Program& worker, Now now);

    // Returns whether any is new here.
    bool add_patterns(const std::vector<std::string>& patterns, const Program& worker, Now now);
    // Local rights have changed.
    void handle_reload(Now now) { track_patterns(now); }
    // Forgets patterns that have not been among these for too long. Returns whether it has.
    bool keep_patterns(const std::set<std::string>& in_use, WallTime now);
    // Those of this host's own workers.
    const std::vector<std::string>& patterns() const { return patterns_; }

    // Sets the value, if it has changed.
    std::optional<Refusal> announce(Now now);
    void follow(const Rosters& rosters, Others others, Now now);
    // The keeper has decided something, which may allow jobs again that were forbidden.
    void note_decision() { has_new_rules_ = true; }
    // Returns what was missing from the store. `may_read`: it may look for new jobs.
    gossip::Gap serve(bool may_read, Now now);
    bool has_work(bool may_read) const;
    std::optional<Instant> next_deadline() const;
    // This host leaves the group for good.
    void unset_values();
    // Open jobs that no other host of the group could do.
    std::uint64_t count_jobs_of_its_own() const;
    // The jobs whose messages have left the store, once they have been collected for kDropPause.
    std::uint64_t take_dropped(Instant now);

    // Jobs were given up, have expired, or did not fit.
    void note_lost(std::uint64_t count, Instant now);
    // It is a new group. If there is a trace of an earlier one, what that has left is counted.
    void look_for_predecessor(bool has_left_values);
    // That count, once.
    std::uint64_t take_left_behind() { return std::exchange(untold_left_behind_, 0); }

    void save(ByteWriter& writer) const;
    bool restore(ByteReader& reader, Now now);
    // The cut has a file of its own.
    Bytes save_cut() const;
    void restore_cut(ByteView bytes);
    // True once after the cut has changed.
    bool take_cut_changed() { return std::exchange(is_cut_changed_, false); }
    // Adds what only a host of the group knows.
    void describe(api::Group& listed, Now now) const;

    LocalMember& member() { return member_; }
    Group& group() { return member_.group(); }
    const Group& group() const { return member_.group(); }
    JobReader& reader() { return reader_; }
    const JobReader& reader() const { return reader_; }

    gossip::Gap untold_gap;  // waits for a worker

private:
    void track_patterns(Now now);
    void adopt_date(WallTime date, Now now);
    bool merge_cuts(gossip::Start other);
    void apply_start();
    bool has_heard_cut() const;
    void follow_start(Now now);
    // Both counts can have the same messages.
    std::uint64_t left_behind() const { return std::max(left_behind_, skipped_by_date_); }
    api::GroupState count_jobs(Instant now) const;
    void tell_state(Now now);
    gossip::Gap next_gap(bool may_read, Now now);
    bool can_tell_loss() const;
    void report_lost_retries(Now now);
    bool misses_messages() const;
    void end_refetch_if_due(Instant now);

    NodePort& node_;
    LocalMember member_;
    Group& group_ = member_.group();
    JobReader reader_{node_, group_.jobs()};
    OwnValue value_;
    OwnValue state_value_;

    std::vector<std::string> patterns_;
    std::map<std::string, WallTime> used_at_;  // of each of them
    // By pattern and account, who has given it. Those before a restart count as one, without a key.
    std::map<std::string, std::map<std::string, ProgramAccount::HiddenWithin>> givers_;
    HiddenTopics hidden_;  // from all of them
    Now made_at_;
    std::set<std::string> announced_patterns_;  // by any host of the group
    HiddenTopics announced_hidden_;
    // Both together. So the jobs of a host that has gone are still reported.
    std::vector<std::string> tracked_;
    gossip::Gap untold_loss_;  // `never_came`, which no other reason may replace
    std::optional<Instant> tell_dropped_at_;
    std::optional<Instant> farewell_due_;
    std::optional<Instant> tell_state_at_;
    std::optional<Instant> refetch_until_;
    // This host's own start, until it closes. On a host that only joins, it has no lower cut.
    std::optional<gossip::Start> own_start_;
    std::optional<Instant> close_due_;
    // The minimum of all cuts so far, with the earliest date that has come with a lower cut.
    gossip::Start cuts_;
    std::optional<gossip::Start> early_cut_;  // it has overtaken the value that names its date
    WallTime cut_told_for_;                   // the date at which this host last had a lower cut
    std::optional<Instant> cut_due_ = made_at_.monotonic + kCutWait;
    std::uint64_t told_revision_ = UINT64_MAX;
    std::uint64_t recently_lost_ = 0;
    std::uint64_t left_behind_ = 0;
    std::uint64_t skipped_by_date_ = 0;  // JobReader's count at the last turn
    std::uint64_t untold_left_behind_ = 0;
    Instant lost_until_{};  // both counts are shown until then
    Instant retries_checked_at_{};
    bool seeks_predecessor_ = false;
    bool has_predecessor_ = false;
    bool is_cut_changed_ = false;
    bool has_unread_ = false;
    bool has_new_rules_ = false;
    std::vector<std::string> restored_patterns_;  // until the first follow()
};

// Copies the counts to where programs see them.
void fill_in_counts(api::Group& listed, const api::GroupState& state, WallTime now);

}  // namespace hearsay::host
