#include "daemon/messaging/groups/view.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/deadline.h"
#include "crypto/hash.h"
#include "daemon/gossip/types/letter.h"

namespace hearsay::host {
namespace {

// Holes in a sender's serials that are remembered. Only the newest matter for its marker.
constexpr std::size_t kSerialRangesMax = 1024;

// A host with workers coordinates, so that a group that works on one host needs no network.
auto rank_of(const GroupMember& member) {
    return std::tuple(member.workers == 0, member.is_leaf, member.id);
}

std::uint64_t id_of_view(const std::vector<GroupMember>& members) {
    Bytes bytes;
    ByteWriter writer(bytes);
    for (const GroupMember& member : members) {
        writer.u64(member.id);
        writer.u64(member.stamp);
    }
    return ByteReader(crypto::blake2b({bytes}).view()).u64();
}

}  // namespace

void GroupView::set_members(MemberId self, const std::vector<GroupMember>& members, Instant now) {
    self_ = self;
    changes_at_ = now;
    for (auto& [id, peer] : peers_) {
        if (peer.is_listed && peer.member.is_alive && id != self)
            peer.lingers_until = now + kLinger;
        peer.is_listed = false;
    }
    missing_.clear();
    for (const GroupMember& member : members) {
        Peer& peer = peers_[member.id];
        if (!member.is_alive) missing_[gossip::first_bytes_of(member.host)] = peer.lingers_until;
        peer.member = member;
        peer.is_listed = true;
        peer.heard_at = now;
    }
}

void GroupView::note_update(const GroupUpdate& update, Instant now) {
    Peer& peer = peers_[update.sender];
    peer.heard_at = now;
    if (std::exchange(peer.is_excluded, false)) changes_at_ = now;
    peer.has_said_farewell |= update.is_farewell;
    peer.needs_snapshot |= std::ranges::count(update.asked, self_) > 0;
    peer.answers_echoes = update.answers_echoes;
    if (peer.serials.all().empty() || update.serial > peer.serials.all().back().last)
        peer.has_only_suspects = update.has_only_suspects;
    peer.serials.add({update.serial, update.serial, update.serial});
    if (peer.serials.all().size() > kSerialRangesMax) peer.serials.forget(kSerialRangesMax / 2);
    if (update.marker && update.serial > peer.marker_serial) {
        peer.marker = update.marker;
        peer.marker_serial = update.serial;
    }
    const auto age = [](const auto& entry) {
        return std::pair(entry.second.is_listed, entry.second.heard_at);
    };
    if (peers_.size() <= members_.size() + kUnlistedMax) return;
    const auto oldest = std::ranges::min_element(peers_, {}, age);
    if (!oldest->second.is_listed && !contains(oldest->first)) peers_.erase(oldest);
}

void GroupView::exclude(MemberId member) {
    peers_.at(member).is_excluded = true;
    changes_at_ = Instant{};
}

void GroupView::note_loss(const crypto::NodeId* host) {
    for (const GroupMember& member : members_) {
        if (!awaits(member.id) || (host != nullptr && member.host != *host)) continue;
        peers_.at(member.id).marker.reset();
        asked_.insert(member.id);
        has_loss_ = true;
    }
}

// In the order of the view.
std::vector<GroupMember> GroupView::living_members(Instant now) {
    changes_at_.reset();
    std::vector<GroupMember> members;
    for (const auto& [id, peer] : peers_) {
        const bool is_alive = peer.is_listed && peer.member.is_alive;
        if (peer.is_excluded || (!is_alive && now >= peer.lingers_until)) continue;
        if (!is_alive) changes_at_ = earliest(peer.lingers_until, changes_at_);
        members.push_back(peer.member);
        members.back().is_alive = true;
    }
    std::ranges::sort(members, {}, rank_of);
    return members;
}

GroupView::Change GroupView::refresh(Instant now) {
    Change change;
    if (changes_at_ && *changes_at_ <= now)
        if (auto members = living_members(now); members != members_)
            change = adopt(std::move(members));
    change.may_have_missed |= has_loss_ && is_star_;
    change.has_changed |= std::exchange(has_loss_, false);
    if (change.has_changed) agree_until_ = now + kAgreeMax;
    if (!agree_until_) return change;
    const bool is_agreed =
        std::ranges::all_of(members_, [&](const auto& one) { return agrees(one); });
    if (is_agreed || now >= *agree_until_) {
        agree_until_.reset();
        change.has_failure |= !is_agreed;
        agreed_members_ = members_;
    }
    return change;
}

std::optional<Instant> GroupView::next_deadline() const {
    return earliest(changes_at_, agree_until_);
}

GroupView::Change GroupView::adopt(std::vector<GroupMember> members) {
    Change change{.has_changed = true};
    const bool was_star = is_star_;
    const bool was_spoke = is_spoke();
    const std::vector<GroupMember> before = std::exchange(members_, std::move(members));
    id_ = id_of_view(members_);
    is_star_ =
        members_.size() > kMeshMax && std::ranges::all_of(members_, &GroupMember::takes_star);
    std::set<MemberId> stayed;
    for (const GroupMember& member : members_)
        if (std::exchange(peers_.at(member.id).is_in_view, true)) stayed.insert(member.id);
    for (const GroupMember& member : before)
        peers_.at(member.id).is_in_view = stayed.contains(member.id);
    // A hub that has failed, or has been apart, may have taken a digest with it.
    const auto note_new_host = [&](const GroupMember& member, bool is_missed_hub) {
        change.has_new_hosts = true;
        change.may_have_missed |=
            !is_star_ || is_missed_hub || member.id == self_ || is_holder(member);
    };
    is_spokesman_ = std::ranges::none_of(agreed_members_, [&](const GroupMember& member) {
        return member.id < self_ && contains(member.id);
    });
    // Of what the last hub has done lately, only the holders are sure to have heard. When a star
    // becomes a mesh, its hub may have failed without this host knowing yet.
    const bool has_lost_hub =
        is_star_ ? !before.empty() && before.front().id != coordinator() : was_star;
    is_spokesman_ |= has_lost_hub && contains(self_) && is_holder(peers_.at(self_).member);
    for (const GroupMember& member : before) {
        if (contains(member.id)) continue;
        Peer& peer = peers_.at(member.id);
        peer.marker.reset();
        note_new_host(member, member.id == before.front().id && !peer.has_said_farewell);
        change.has_failure |= !peer.has_said_farewell;
        if (!peer.has_said_farewell) change.failed.push_back(member.host);
    }
    shares_ = own_shares_ = 0;
    for (const GroupMember& member : members_) {
        if (member.id == self_) {
            first_share_ = shares_;
            own_shares_ = member.workers;
        }
        shares_ += member.workers;
        if (stayed.contains(member.id)) continue;
        note_new_host(member, member.id == coordinator() && has_been_in_view(member.id));
        // One that was only paused or cut off may not have noticed that it was missed.
        Peer& peer = peers_.at(member.id);
        if (!std::exchange(peer.has_been_in_view, true)) continue;
        asked_.insert(member.id);
        peer.needs_snapshot = true;
    }
    // A view can come again, as when a hub fails twice. The markers that are here from its last
    // time would pass for new ones, since those in between went only to the hub.
    if (was_spoke && coordinator() == self_)
        for (const GroupMember& member : members_)
            if (member.id != before.front().id &&
                std::exchange(peers_.at(member.id).marker, std::nullopt))
                asked_.insert(member.id);
    // A new member reads jobs at once, and gets digests only from when the hub has seen its value.
    if (is_spoke() && std::ranges::count(agreed_members_, self_, &GroupMember::id) == 0)
        asked_.insert(coordinator());
    return change;
}

bool GroupView::is_holder(const GroupMember& member) const {
    return std::ranges::count(holders_, member.host) > 0;
}

bool GroupView::awaits(MemberId member) const {
    return member != self_ && (!is_spoke() || member == coordinator());
}

bool GroupView::agrees(const GroupMember& member) const {
    if (!awaits(member.id)) return true;
    const Peer& peer = peers_.at(member.id);
    return peer.marker && peer.marker->view == id_ &&
           std::ranges::any_of(peer.serials.all(), [&](const NumberRanges::Range& range) {
               return range.first <= peer.marker->base && range.last >= peer.marker_serial;
           });
}

bool GroupView::contains(MemberId member) const {
    const auto found = peers_.find(member);
    return found != peers_.end() && found->second.is_in_view;
}

bool GroupView::lists_others() const {
    return std::ranges::any_of(
        peers_, [&](const auto& entry) { return entry.first != self_ && entry.second.is_listed; });
}

bool GroupView::has_said_farewell(MemberId member) const {
    const auto found = peers_.find(member);
    return found != peers_.end() && found->second.has_said_farewell;
}

bool GroupView::has_been_in_view(MemberId member) const {
    const auto found = peers_.find(member);
    return found != peers_.end() && found->second.has_been_in_view;
}

crypto::NodeId GroupView::host_of(MemberId member) const {
    const auto found = peers_.find(member);
    return found == peers_.end() ? crypto::NodeId{} : found->second.member.host;
}

bool GroupView::misses_since(std::uint64_t host, Instant since) const {
    const auto found = missing_.find(host);
    return found != missing_.end() && found->second <= since + kLinger;
}

bool GroupView::has_healthy_workers() const {
    return std::ranges::any_of(members_, [&](const GroupMember& member) {
        return member.id != self_ && member.workers > 0 &&
               !peers_.at(is_spoke() ? coordinator() : member.id).has_only_suspects;
    });
}

std::vector<MemberId> GroupView::witnesses(std::size_t count) const {
    std::vector<MemberId> found;
    for (const GroupMember& member : members_) {
        const Peer& peer = peers_.at(member.id);
        if (found.size() < count && peer.answers_echoes && !peer.has_said_farewell)
            found.push_back(member.id);
    }
    return found;
}

std::uint64_t GroupView::newest_failed_stamp() const {
    std::uint64_t newest = 0;
    for (const auto& [id, peer] : peers_)
        if (peer.is_listed && !peer.member.is_alive && !peer.has_said_farewell && !contains(id))
            newest = std::max(newest, peer.member.stamp);
    return newest;
}

std::vector<crypto::NodeId> GroupView::other_hosts() const {
    std::vector<crypto::NodeId> hosts;
    for (const GroupMember& member : members_)
        if (member.id != self_) hosts.push_back(member.host);
    return hosts;
}

std::vector<crypto::NodeId> GroupView::other_holders() const {
    std::vector<crypto::NodeId> hosts;
    for (const GroupMember& member : members_)
        if (member.id != self_ && is_holder(member)) hosts.push_back(member.host);
    return hosts;
}

std::uint64_t GroupView::other_workers() const { return shares_ - own_shares_; }

// Consecutive jobs share their entries in claims, grants and databases. The first jobs of a batch
// are still dealt singly, so that a few slow ones reach as many hosts.
std::uint64_t GroupView::share_of(const JobId& job) const {
    constexpr std::uint32_t kRun = 16;
    const std::uint32_t turn = job.index < kRun ? job.index : kRun - 1 + job.index / kRun;
    return (std::uint64_t{ByteReader(job.uid.view()).u32()} + turn) % shares_;
}

bool GroupView::is_preferred_for(const JobId& job) const {
    if (other_workers() == 0 || shares_ == 0) return true;
    const std::uint64_t share = share_of(job);
    return share >= first_share_ && share < first_share_ + own_shares_;
}

std::uint64_t GroupView::distance_to(const JobId& job) const {
    if (is_preferred_for(job)) return 0;
    return (first_share_ + shares_ - share_of(job)) % shares_ * members_.size() / shares_;
}

bool GroupView::is_least_busy_for(const JobId& job,
                                  const std::function<std::uint64_t(MemberId)>& held_by) const {
    if (other_workers() == 0 || shares_ == 0) return true;
    const std::uint64_t share = share_of(job);
    std::tuple<std::uint64_t, std::uint64_t, MemberId> least{UINT64_MAX, 0, 0};
    std::uint64_t shares_end = 0;
    for (const GroupMember& member : members_) {
        if (member.workers == 0) continue;
        shares_end += member.workers;
        const std::uint64_t distance = (shares_end - 1 + shares_ - share) % shares_;
        least = std::min(least, {held_by(member.id) / member.workers, distance, member.id});
    }
    return std::get<2>(least) == self_;
}

std::vector<MemberId> GroupView::take_asked() {
    std::vector<MemberId> asked;
    for (const MemberId member : std::exchange(asked_, {}))
        if (awaits(member)) asked.push_back(member);
    return asked;
}

std::vector<crypto::NodeId> GroupView::take_snapshot_recipients() {
    std::vector<crypto::NodeId> hosts;
    for (const GroupMember& member : members_)
        if (member.id != self_ &&
            (std::exchange(peers_.at(member.id).needs_snapshot, false) || is_holder(member)))
            hosts.push_back(member.host);
    return hosts;
}

}  // namespace hearsay::host
