#include "daemon/gossip/types/inputs.h"
#include "daemon/gossip/types/outputs.h"
#include "daemon/gossip/types/replay.h"
#include "daemon/gossip/types/snapshot.h"
#include "daemon/gossip/types/sync.h"

// What the API and the command call the states and reasons of the protocol: the enumerators.
namespace hearsay::gossip {

std::string_view name_of(EventKind kind) {
    switch (kind) {
        case EventKind::accepted:
            return "accepted";
        case EventKind::member_joined:
            return "member_joined";
        case EventKind::member_updated:
            return "member_updated";
        case EventKind::member_suspected:
            return "member_suspected";
        case EventKind::member_failed:
            return "member_failed";
        case EventKind::member_left:
            return "member_left";
        case EventKind::member_recalled:
            return "member_recalled";
        case EventKind::link_moved:
            return "link_moved";
        case EventKind::offload_failed:
            return "offload_failed";
        case EventKind::requests_missed:
            return "requests_missed";
        case EventKind::sync_changed:
            return "sync_changed";
        case EventKind::link_up:
            return "link_up";
        case EventKind::link_lost:
            return "link_lost";
        case EventKind::duplicate_identity:
            return "duplicate_identity";
        case EventKind::equivocation:
            return "equivocation";
        case EventKind::clock_skew:
            return "clock_skew";
        case EventKind::pinged:
            return "pinged";
        case EventKind::duplicate_name:
            return "duplicate_name";
        case EventKind::slow_link:
            return "slow_link";
        case EventKind::banned:
            return "banned";
        case EventKind::admitted:
            return "admitted";
        case EventKind::value_changed:
            return "value_changed";
        case EventKind::overruled:
            return "overruled";
        case EventKind::value_restored:
            return "value_restored";
        case EventKind::withdrawn:
            return "withdrawn";
        case EventKind::decided:
            return "decided";
        case EventKind::messages_missed:
            return "messages_missed";
    }
    return {};
}

std::string_view name_of(ReplayGap gap) {
    switch (gap) {
        case ReplayGap::none:
            return "none";
        case ReplayGap::unknown_id:
            return "unknown_id";
        case ReplayGap::restarted:
            return "restarted";
        case ReplayGap::dropped:
            return "dropped";
        case ReplayGap::never_came:
            return "never_came";
    }
    return {};
}

std::string_view name_of(MemberState state) {
    switch (state) {
        case MemberState::alive:
            return "alive";
        case MemberState::suspect:
            return "suspect";
        case MemberState::failed:
            return "failed";
        case MemberState::left:
            return "left";
    }
    return {};
}

std::string_view name_of(SyncStage stage) {
    switch (stage) {
        case SyncStage::searching:
            return "searching";
        case SyncStage::syncing:
            return "syncing";
        case SyncStage::isolated:
            return "isolated";
        case SyncStage::current:
            return "current";
    }
    return {};
}

}  // namespace hearsay::gossip
