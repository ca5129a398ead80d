#pragma once

#include <map>
#include <mutex>
#include <utility>

#include "addons/files/store/shape.h"
#include "base/endpoint.h"

namespace hearsay::files {

// The service of another host, known by the hash of its key for TLS.
using PeerKey = Hash;

struct Peer {
    std::string host;  // its key in the network
    std::string label;
    std::vector<Endpoint> addresses;
    // The daemon has a link to it, at the first address; and that is not one of its own.
    bool is_linked = false;
    bool is_behind_nat = false;

    bool operator==(const Peer&) const = default;
};

// The services of the members that are alive and belong, as the daemon has last told. Nobody else
// is talked to, nor a moment longer. For any thread.
//
// Any member can announce any key. Each speaks only for itself, so a key stands for all hosts that
// announce it, and none displaces another.
class Peers {
public:
    using All = std::multimap<PeerKey, Peer>;

    // Whether that is a change.
    bool replace(const All& all) {
        const std::lock_guard lock(mutex_);
        return std::exchange(all_, all) != all;
    }
    All all() const {
        const std::lock_guard lock(mutex_);
        return all_;
    }
    std::vector<std::string> hosts_of(const PeerKey& key) const {
        const std::lock_guard lock(mutex_);
        std::vector<std::string> hosts;
        for (auto [peer, last] = all_.equal_range(key); peer != last; ++peer)
            hosts.push_back(peer->second.host);
        return hosts;
    }
    bool has(const PeerKey& key) const {
        const std::lock_guard lock(mutex_);
        return all_.contains(key);
    }

private:
    mutable std::mutex mutex_;
    All all_;
};

}  // namespace hearsay::files
