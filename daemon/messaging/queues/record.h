#pragma once

#include "daemon/messaging/groups/roster.h"

// A queue's record, and who holds its jobs.
namespace hearsay::host {

// The result does not depend on the order of merging. Two queues of one name that were created
// apart become one, unless one of them has been deleted.
api::QueueRecord merged(const api::QueueRecord& one, const api::QueueRecord& other);
// The same for a record that a living host shows. If the two queues were created apart and share no
// holder, the one with more holders keeps them. So a new host that has created the queue
// before its network was up displaces nobody. That takes a new term.
api::QueueRecord merged_with_living(const api::QueueRecord& own, const api::QueueRecord& told);

// Since when messages on the topic are its jobs; nullopt: they are not.
std::optional<std::uint64_t> jobs_since(const api::QueueRecord& record, std::string_view topic);

// Whether a publisher that has not heard of a `queue set` takes such a message for a job.
bool was_job_topic(const api::QueueRecord& record, std::string_view topic);

// How the record names a holder.
std::string holder_name(const crypto::NodeId& host);
bool is_stranded(const api::QueueRecord& record, const crypto::NodeId& host);
void set_holders(api::QueueRecord& record, api::Texts holders, const crypto::NodeId& by);

// The holders of a record, as this host sees them.
struct Holders {
    struct Holder {
        std::string name;
        crypto::NodeId id{};  // zero: no member has that name
        std::uint64_t epoch = 0;
        bool is_self = false;
        bool is_alive = false;
        std::optional<api::HolderState> state{};
        // LocalQueue fills in these two. See Replicator::is_silent() and lag_of().
        bool is_silent = false;
        std::optional<Duration> reported_lag{};  // the longest that another holder has told

        bool is_other() const { return is_alive && !is_self; }
        bool is_able() const { return is_alive && !(state && state->is_failing); }
        bool is_unreadable() const { return state && (state->is_stalled || state->is_broken); }
        bool has_all() const { return is_able() && state && !state->is_filling; }
    };

    std::vector<Holder> all;
    std::uint64_t term = 0;
    bool has_self = false;
    bool are_known = false;  // this host has had time to hear of them
    // So many of them need a job before this host, if it is none of them, drops its copy.
    std::size_t needed = 2;
    bool is_single = false;  // an operator has named just one

    // Whether a copy on this host stays until two holders have the job.
    bool keeps_own_copy() const { return has_self || needed > 1; }

    std::size_t count_able_others() const;
    bool has_living_other() const;
    std::vector<crypto::NodeId> hosts() const;
};

// What only this host knows of its own copy.
struct OwnCopy {
    bool is_stopping = false;
    bool is_copied = false;               // a holder that goes on has all of it
    std::set<crypto::NodeId> stopping{};  // other holders that have said that they stop too
    std::set<crypto::NodeId> emptied{};   // stranded hosts that have handed all their jobs over

    bool may_rely_on(const Holders::Holder& holder) const {
        return !holder.is_self && holder.is_able() && !stopping.contains(holder.id);
    }
};

// Keeps three living hosts among the holders. All hosts run it, and by its rules one of them acts.
class HolderChoice {
public:
    static constexpr std::size_t kWanted = 3;
    static constexpr std::size_t kNamedMax = 5;
    // Longer than a reboot, which should move no jobs.
    static constexpr Duration kReplaceAfter = std::chrono::minutes(5);
    // The last living holder then adds others. Longer than a restart of their daemons.
    static constexpr Duration kRecruitAfter = std::chrono::seconds(20);
    // A host that has just appeared is added only after this, as its values may show that the queue
    // has holders already. They follow its presence within a few round trips.
    static constexpr Duration kAddAfter = std::chrono::milliseconds(500);

    explicit HolderChoice(GroupName queue) : queue_(std::move(queue)) {}

    // `are_known`: this host knows the others, so it may change the record.
    Holders update(api::QueueRecord& record, const Rosters& rosters, bool are_known,
                   const OwnCopy& own, Instant now);
    // When a holder will have been away for too long.
    std::optional<Instant> next_deadline(Instant now) const;
    // The hosts that could hold the queue, best first.
    std::vector<crypto::NodeId> candidates(const Rosters& rosters) const;
    bool is_barred(const Rosters& rosters, const crypto::NodeId& host) const;
    // To be called before the holders are replaced. If none that an ACL allows has all jobs, the
    // others become stranded, which lets them hand theirs over.
    void strand_barred(api::QueueRecord& record, const Rosters& rosters) const;

private:
    Holders resolve(const api::QueueRecord& record, const Rosters& rosters) const;
    api::Texts still_stranded(const api::QueueRecord& record, const Holders& holders,
                              const Rosters& rosters, const OwnCopy& own) const;
    bool is_last(const Holders& holders, const OwnCopy& own, Instant now) const;
    void recruit(api::QueueRecord& record, const Holders& holders, const Rosters& rosters,
                 const OwnCopy& own) const;
    void choose(api::QueueRecord& record, const Holders& holders, const Rosters& rosters,
                Instant now);

    GroupName queue_;
    std::map<std::string, Instant> away_since_;
    std::optional<Instant> add_at_;
};

}  // namespace hearsay::host
