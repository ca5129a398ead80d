#pragma once

#include <functional>
#include <map>
#include <set>

#include "base/time.h"
#include "daemon/messaging/durable/reader.h"
#include "daemon/messaging/groups/update.h"

namespace hearsay::host {

// A host of a group, as its value describes it.
struct GroupMember {
    crypto::NodeId host;
    MemberId id = 0;
    std::uint64_t stamp = 0;  // when the value was set, in Unix milliseconds
    std::uint64_t workers = 0;
    bool is_leaf = false;
    bool is_alive = true;  // false: only the value is left
    bool takes_star = false;

    bool operator==(const GroupMember&) const = default;
};

// Which hosts a group has, which of them coordinates, and whether they agree on that.
//
// The coordinator follows from the view, so hosts with the same view have the same one. After each
// change every host sends a marker, and the coordinator grants nothing until it has all of them and
// what came before them. So it knows all that its predecessor granted. This is the view change of
// virtual synchrony (Birman and Joseph, 1987), but without a quorum: it waits only for kAgreeMax.
//
// A small view is a mesh, in which each member tells all others. A larger one is a star: members
// tell only its hub, which is the coordinator, and the holders of a queue. The hub sends its marker
// once it has all others, so that is the only one for which a member waits.
class GroupView {
public:
    // The last update of a host that stops may arrive after the news that it has gone.
    static constexpr Duration kLinger = std::chrono::milliseconds(200);
    // This is longer than it takes to detect a failure, which changes the view again.
    static constexpr Duration kAgreeMax = std::chrono::seconds(4);
    // In a larger mesh each update would be flooded: see DirectLetters::kRecipientsMax.
    static constexpr std::size_t kMeshMax = 9;
    // Senders that no value lists, of which the oldest are forgotten.
    static constexpr std::size_t kUnlistedMax = 256;

    // What a change of the view asks of this host.
    struct Change {
        bool has_changed = false;
        bool has_new_hosts = false;  // one has come or gone, so not all may know the same
        // Jobs may have ended without this host hearing of it. In a star only the hub and the
        // holders would have told it.
        bool may_have_missed = false;
        bool has_failure = false;  // a host may have started jobs that this one does not know of
        std::vector<crypto::NodeId> failed{};  // they have gone without a farewell
    };

    // `members` includes this host, unless it is not in the group for now.
    void set_members(MemberId self, const std::vector<GroupMember>& members, Instant now);
    void set_holders(std::vector<crypto::NodeId> hosts) { holders_ = std::move(hosts); }
    void note_update(const GroupUpdate& update, Instant now);
    // Leaves a member that does not answer out of the view, until it is heard again.
    void exclude(MemberId member);
    // Updates of that host, or of all if it is null, may have been lost.
    void note_loss(const crypto::NodeId* host);
    // Acts on all of the above, and on the time.
    Change refresh(Instant now);
    std::optional<Instant> next_deadline() const;

    MemberId self() const { return self_; }
    std::uint64_t id() const { return id_; }
    const std::vector<GroupMember>& members() const { return members_; }
    bool contains(MemberId member) const;
    // Whether another host has a value, alive or not.
    bool lists_others() const;
    bool has_said_farewell(MemberId member) const;
    bool has_been_in_view(MemberId member) const;
    // Zero if no value has named it.
    crypto::NodeId host_of(MemberId member) const;
    // Whether a host of the group, given by first_bytes_of(), has been out of the view since then.
    bool misses_since(std::uint64_t host, Instant since) const;
    // Whether another host has a worker that is not suspect. A hub speaks for all hosts.
    bool has_healthy_workers() const;
    // Up to `count` other members that answer a request for an echo.
    std::vector<MemberId> witnesses(std::size_t count) const;
    // The newest stamp of a host that has gone without a farewell; 0 if there is none.
    std::uint64_t newest_failed_stamp() const;
    std::vector<crypto::NodeId> other_hosts() const;
    // The hosts of the other members that are holders.
    std::vector<crypto::NodeId> other_holders() const;
    std::uint64_t other_workers() const;
    MemberId coordinator() const { return members_.empty() ? 0 : members_.front().id; }
    bool is_star() const { return is_star_; }
    bool is_hub() const { return is_star_ && coordinator() == self_; }
    // Whether this host is in a star, and not its hub.
    bool is_spoke() const { return is_star_ && coordinator() != self_; }
    bool is_agreed() const { return !agree_until_; }
    bool may_grant() const { return coordinator() == self_ && is_agreed(); }
    // Of the hosts that were in the last agreed view, one sends all it knows in its snapshot.
    bool is_spokesman() const { return is_spokesman_; }
    // Spreads new jobs over the hosts, in proportion to their workers.
    bool is_preferred_for(const JobId& job) const;
    // About so many hosts come before this one for the job, beginning with the preferred one.
    std::uint64_t distance_to(const JobId& job) const;
    // Whether this host holds the fewest jobs for each worker. Of several such hosts, that is the
    // one that the job prefers, or else the next after it.
    bool is_least_busy_for(const JobId& job,
                           const std::function<std::uint64_t(MemberId)>& held_by) const;
    // Those whose snapshot this host needs, although they may not know that.
    std::vector<MemberId> take_asked();
    // The hosts to which the hub of a queue sends its finished jobs: the holders, and the members
    // that may have missed a digest since the last call.
    std::vector<crypto::NodeId> take_snapshot_recipients();

private:
    struct Peer {
        GroupMember member;
        bool is_listed = false;
        bool is_excluded = false;
        bool is_in_view = false;
        bool has_been_in_view = false;
        bool has_said_farewell = false;
        bool needs_snapshot = false;  // it has asked for one, or has been out of the view
        bool answers_echoes = false;
        bool has_only_suspects = false;
        Instant lingers_until = Instant::min();
        Instant heard_at{};
        NumberRanges serials;  // of the updates that have come
        std::optional<GroupUpdate::Marker> marker;
        std::uint64_t marker_serial = 0;
    };

    std::vector<GroupMember> living_members(Instant now);
    Change adopt(std::vector<GroupMember> members);
    bool is_holder(const GroupMember& member) const;
    // Whether this host needs its marker.
    bool awaits(MemberId member) const;
    bool agrees(const GroupMember& member) const;
    std::uint64_t share_of(const JobId& job) const;

    MemberId self_ = 0;
    std::map<MemberId, Peer> peers_;           // with this host
    std::vector<GroupMember> members_;         // the coordinator is the first
    std::vector<GroupMember> agreed_members_;  // of the last view that all had adopted
    std::vector<crypto::NodeId> holders_;
    std::uint64_t id_ = 0;
    std::set<MemberId> asked_;
    std::map<std::uint64_t, Instant> missing_;  // listed hosts, and when they left the view
    std::optional<Instant> agree_until_;
    std::optional<Instant> changes_at_;  // the members may differ from then on
    // A job's share is a number below `shares_`. This host has `own_shares_` from `first_share_`
    // on.
    std::uint64_t shares_ = 0;
    std::uint64_t first_share_ = 0;
    std::uint64_t own_shares_ = 0;
    bool is_spokesman_ = true;
    bool is_star_ = false;
    bool has_loss_ = false;
};

}  // namespace hearsay::host
