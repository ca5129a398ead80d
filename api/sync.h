#pragma once

#include "api/reply.h"
#include "api/words.h"

namespace hearsay::api {

// How long a host that knows no other waits before it assumes that it is alone. It may have missed
// a beacon, of which one comes every five seconds.
inline constexpr std::chrono::seconds kAssumedSyncTime{6};
// From the daemon's start until programs that have to act stop waiting for it to catch up. It
// allows for a network that is 30 seconds late, and for three beacons after that.
inline constexpr std::chrono::seconds kSyncPatience{45};

enum class SyncStage : std::uint8_t { searching, syncing, isolated, current, unknown };
constexpr auto words_of(SyncStage) {
    return std::array{"searching", "syncing", "isolated", "current", "unknown"};
}

// How far the daemon has caught up with the other hosts.
struct Sync {
    SyncStage state = SyncStage::unknown;  // the earliest of the others
    SyncStage members = SyncStage::unknown;
    SyncStage access = SyncStage::unknown;
    SyncStage values = SyncStage::unknown;
    SyncStage kept = SyncStage::unknown;

    static void fields(auto& field, auto& self) {
        field.required("state", self.state);
        field.required("members", self.members);
        field.required("access", self.access);
        field.required("values", self.values);
        field.required("kept", self.kept);
    }
};

}  // namespace hearsay::api
