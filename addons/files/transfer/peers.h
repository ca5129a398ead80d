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
class Peers {
public:
    using All = std::map<PeerKey, Peer>;

    // Whether that is a change.
    bool replace(const All& all) {
        const std::lock_guard lock(mutex_);
        return std::exchange(all_, all) != all;
    }
    All all() const {
        const std::lock_guard lock(mutex_);
        return all_;
    }
    // Empty: that is no peer.
    std::string host_of(const PeerKey& key) const {
        const std::lock_guard lock(mutex_);
        const auto found = all_.find(key);
        return found == all_.end() ? "" : found->second.host;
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
