#pragma once

#include <map>

#include "daemon/gossip/statements/access/deciding.h"
#include "daemon/gossip/statements/membership/membership.h"

namespace hearsay::gossip {

// The hosts that a keeper has seen while its network is open. They are listed when it is closed.
//
// Bound: the living members, and kAbsentMax others. Beyond that a host goes that has been away for
// longest in relation to how long it was known, so pods of last month go before a server that has
// been off for half a year.
class SeenHosts {
public:
    // So that the list has room for a thousand more after the closing.
    static constexpr std::size_t kAbsentMax = Decisions::kHostsInMax - 1024;

    struct Host {
        std::string name;
        std::uint64_t since_ms = 0;  // Unix time
        // When it was last a member, to the day. Zero: the stored file does not say.
        std::uint64_t last_ms = 0;
    };

    // Both return true if there is something to save.
    bool note(const Membership& membership, WallTime now);
    bool evict(const Membership& membership, WallTime now);
    const std::map<crypto::NodeId, Host>& all() const { return hosts_; }

    void restore(const crypto::NodeId& id, Host host) { hosts_[id] = std::move(host); }
    void restore_last(const crypto::NodeId& id, std::uint64_t last_ms);

private:
    std::map<crypto::NodeId, Host> hosts_;
};

}  // namespace hearsay::gossip
