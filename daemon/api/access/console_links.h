#pragma once

#include <chrono>
#include <deque>
#include <optional>
#include <string>

#include "crypto/hash.h"
#include "daemon/api/access/rights.h"

namespace hearsay::host {

// The links that `hearsay console` has printed. The console has no login, and a worker's error may
// quote a password. So a link carries a random key, for which the daemon shows the errors that the
// link's user may read. The keys are only in memory: a restart ends all links.
class ConsoleLinks {
public:
    // A working day. It also bounds how long a link outlasts its user's membership of a group.
    static constexpr std::chrono::hours kLifetime{12};
    // A further link of one user ends that user's oldest.
    static constexpr std::size_t kPerUserMax = 16;

    // Returns the key of a new link.
    std::string add(const Peer& user, std::uint64_t now_ms);
    // Returns nullopt if the key is unknown, or its link has expired.
    std::optional<Peer> user_of(const std::string& key, std::uint64_t now_ms) const;

private:
    struct Link {
        crypto::Hash key_hash;  // so that the time of a comparison tells nothing about the key
        Peer user;
        std::uint64_t expires_ms;
    };

    std::deque<Link> links_;  // the oldest first
};

}  // namespace hearsay::host
