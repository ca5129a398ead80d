#include "daemon/messaging/hosts/member_names.h"

#include "daemon/messaging/hosts/labels.h"

namespace hearsay::host {
namespace {

// A snapshot costs time in its size: of few members it may be taken often, so that a name is there
// with the first message.
constexpr std::size_t kFewMembers = 64;
constexpr Duration kNamesRefreshMin = std::chrono::milliseconds(250);
constexpr Duration kNamesRefreshMinOfFew = std::chrono::milliseconds(10);

bool changes_names(gossip::EventKind kind) {
    return kind == gossip::EventKind::member_joined || kind == gossip::EventKind::member_updated ||
           kind == gossip::EventKind::member_recalled;
}

}  // namespace

void MemberNames::refresh() {
    const Instant now = now_().monotonic;
    const Duration pause = names_.size() > kFewMembers ? kNamesRefreshMin : kNamesRefreshMinOfFew;
    if (names_at_ && now - *names_at_ < pause) return;
    names_at_ = now;
    are_names_stale_ = false;
    names_.clear();
    gossip::Snapshot snapshot = node_.snapshot();
    auto labels = labels_of(snapshot);
    for (auto& member : snapshot.members)
        names_.emplace(member.id, Names{std::move(member.name), std::move(labels[member.id])});
}

const MemberNames::Names& MemberNames::of(const crypto::NodeId& id) {
    static const Names kUnknown;
    if (are_names_stale_ || !names_.contains(id)) refresh();
    const auto found = names_.find(id);
    return found == names_.end() ? kUnknown : found->second;
}

// Refreshing waits, but nobody should be told of a member without its name.
void MemberNames::handle_event(const gossip::Event& event) {
    // This event is useless unless its labels tell the two members apart.
    if (event.kind == gossip::EventKind::duplicate_name &&
        (of(event.member).label == event.name || of(event.other).label == event.name)) {
        names_at_.reset();
        refresh();
    }
    if (!changes_names(event.kind)) return;
    are_names_stale_ = true;
    Names& names = names_[event.member];
    if (names.name != event.name) names = {event.name, event.name};
}

}  // namespace hearsay::host
