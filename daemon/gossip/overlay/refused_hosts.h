#pragma once

#include <map>
#include <vector>

#include "daemon/gossip/statements/membership/membership.h"

namespace hearsay::gossip {

// Remembers the hosts whose handshake was refused because they run a release before 0.6.0, so that
// a finding can name them. Such a host is no member here unless a host of 0.6.0 relays its
// presence.
//
// Bound: kCountMax hosts, of which the one refused longest ago makes room.
class RefusedHosts {
public:
    // Both sides dial again a minute after a refusal. A host that misses two turns is offline.
    static constexpr Duration kRunningFor = std::chrono::seconds(150);
    // A finding names three hosts and counts the others.
    static constexpr std::size_t kCountMax = 1024;

    explicit RefusedHosts(const Membership& membership) : membership_(membership) {}

    void note(const RefusedHost& host, std::uint64_t epoch, Instant now);
    // Returns the hosts whose refused run has not ended, as far as this host knows.
    std::vector<RefusedHost> running(Instant now) const;

private:
    struct Entry {
        Endpoint at;
        std::uint64_t epoch = 0;
        Instant refused_at;
    };

    const Membership& membership_;
    std::map<crypto::NodeId, Entry> entries_;
};

}  // namespace hearsay::gossip
