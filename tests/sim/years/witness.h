#pragma once

#include <map>
#include <string>
#include <vector>

#include "tests/sim/world/network.h"

namespace hearsay::sim {

// Ends hosts, and so knows which joins, failures and goodbyes have happened.
class Witness {
public:
    // Every list is true within this time of a change: docs/operate/MEMBERSHIP.md.
    static constexpr Duration kNewsTime = 15s;

    explicit Witness(Network& network) : network_(network) {}

    void crash(std::size_t node) { end(node, Stop::crash_members_kept); }
    void stop(std::size_t node) { end(node, Stop::clean); }
    // Every running host counts the running ones as alive, and no others.
    bool settle(Duration limit = kNewsTime);
    // Events since the last call that tell of what has not just happened, in words.
    std::vector<std::string> take_false_events();

private:
    struct End {
        Instant at;
        bool is_crash = false;
    };
    void end(std::size_t node, Stop how);
    bool is_true(const Noticed& noticed) const;

    Network& network_;
    std::multimap<crypto::NodeId, End> ends_;
};

}  // namespace hearsay::sim
