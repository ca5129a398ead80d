#pragma once

#include <functional>
#include <map>
#include <set>

#include "base/bytes.h"
#include "daemon/gossip/told/snapshot.h"

namespace hearsay::host {

struct RememberedHost {
    gossip::MemberSnapshot member;  // as failed
    bool is_replaced = false;       // another host has taken its name while it was offline
};

// The hosts that were alive in the last 30 days, with name and tags: those that a kept message may
// wait for. The list of members forgets who is off after a day, and with every restart.
//
// Bound: kCountMax hosts; those that come then are not noted.
class Roll {
public:
    static constexpr std::uint64_t kDays = 30;
    static constexpr std::size_t kCountMax = 8192;
    // Whom a person has put out or forgotten.
    using IsUnlisted = std::function<bool(const crypto::NodeId&)>;

    Roll() = default;
    // What encode() returned; of damaged bytes what stands before the damage.
    explicit Roll(ByteView saved);
    // Changes once a day while the hosts stay the same.
    Bytes encode() const;

    // A living member replaces an offline namesake, unless it is among `doubted`.
    void note(const gossip::Snapshot& snapshot, const IsUnlisted& is_unlisted, WallTime now,
              const std::set<crypto::NodeId>& doubted = {});
    std::vector<RememberedHost> all() const;
    // The living members of `snapshot`, and as failed ones those that may come back.
    gossip::Snapshot with_absent(gossip::Snapshot snapshot) const;

private:
    struct Host {
        std::string name;
        std::vector<config::Tag> tags;
        bool keeps_messages = false;
        std::uint64_t day = 0;  // since 1970, when it was last alive
        bool opens_sealed = false;
        bool is_replaced = false;
    };
    std::map<crypto::NodeId, Host> hosts_;
};

}  // namespace hearsay::host
