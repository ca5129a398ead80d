#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

namespace hearsay::gossip {

// How far a host has caught up with one kind of replicated state since its start. Only in `current`
// does the absence of a member, decision, value or durable message mean that there is none.
enum class SyncStage : std::uint8_t {
    searching,  // Other hosts are expected, and none is linked.
    syncing,    // Neighbours are sending what they have.
    isolated,   // The deadline has passed. Work goes on with incomplete knowledge.
    current,    // What a neighbour had when its link opened is here, or nobody is expected.
};

std::string_view name_of(SyncStage stage);

// Whether work that depends on the knowledge should still wait for it.
constexpr bool is_catching_up(SyncStage stage) { return stage < SyncStage::isolated; }

// Held values depend on who is alive and on who is admitted, so `values` is current only if
// `members` and `access` are. EventKind::sync_changed follows every change.
struct SyncStatus {
    SyncStage members = SyncStage::current;
    SyncStage access = SyncStage::current;
    SyncStage values = SyncStage::current;
    SyncStage kept = SyncStage::current;  // durable messages
    // Whether `values` has been current at any time since the start.
    bool has_been_current = true;

    SyncStage overall() const { return std::min({members, access, values, kept}); }
    bool operator==(const SyncStatus&) const = default;
};

}  // namespace hearsay::gossip
