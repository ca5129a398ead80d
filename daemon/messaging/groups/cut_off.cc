#include "daemon/messaging/groups/cut_off.h"

#include <algorithm>

#include "api/cut_off.h"
#include "daemon/messaging/groups/job_table.h"

namespace hearsay::host {
namespace {

api::Census census_of(const gossip::Snapshot& snapshot) {
    api::Census census;
    for (const gossip::MemberSnapshot& host : snapshot.members) {
        if (!host.is_gone())
            ++census.alive;
        else
            (host.state == gossip::MemberState::left ? census.left : census.lost)
                .push_back(host.age);
    }
    return census;
}

}  // namespace

std::optional<Duration> time_since_cut_off(const gossip::Snapshot& snapshot) {
    return api::time_since_cut_off(census_of(snapshot));
}

void CutOff::follow(const gossip::Snapshot& snapshot, const std::vector<GroupMember>& members,
                    const IsKnown& is_known, Now now) {
    const api::Census census = census_of(snapshot);
    const auto is_recent = [](Duration age) { return age <= api::kLostTogetherWithin; };
    is_possible_ = census.alive + (std::ranges::any_of(census.lost, is_recent) ? 1 : 0) > 2;

    // An operator who forgets a host says that it will not work on the backlog.
    std::erase_if(lost_, [&](const crypto::NodeId& host) { return !is_known(host); });
    for (const gossip::MemberSnapshot& host : snapshot.members)
        if (host.state != gossip::MemberState::failed) lost_.erase(host.id);
    if (lost_.size() <= census.alive) {
        lost_.clear();
        end();
    }

    const auto age = api::time_since_cut_off(census);
    if (!age) return;
    std::set<crypto::NodeId> lost;
    // Jobs that this host has published since it last heard from them have reached none of them.
    Duration unheard_for = *age + api::kLostTogetherWithin;
    for (const gossip::MemberSnapshot& host : snapshot.members) {
        if (host.state != gossip::MemberState::failed || host.age < *age ||
            !is_recent(host.age - *age))
            continue;
        lost.insert(host.id);
        unheard_for = std::min(unheard_for, host.last_heard);
    }
    const auto is_lost = [&](const GroupMember& member) { return lost.contains(member.host); };
    if (std::ranges::includes(lost_, lost) || std::ranges::none_of(members, is_lost)) return;
    lost_ = std::move(lost);
    since_ = WallTime{now.wall.ms - std::min(now.wall.ms, whole_ms(unheard_for))};
}

void CutOff::save(ByteWriter& writer) const {
    writer.u32(static_cast<std::uint32_t>(since_ ? lost_.size() : 0));
    if (!since_) return;
    for (const crypto::NodeId& host : lost_) writer.bytes(host.view());
    writer.u64(since_->ms);
}

void CutOff::restore(ByteReader& reader) {
    for (std::uint32_t left = reader.u32(); left > 0 && reader.ok(); --left)
        lost_.insert(reader.fixed<crypto::NodeId>());
    if (!lost_.empty()) since_ = WallTime{reader.u64()};
}

}  // namespace hearsay::host
