#pragma once

#include <map>
#include <optional>
#include <vector>

#include "daemon/gossip/types/inputs.h"
#include "tests/sim/world/bottleneck.h"

namespace hearsay::sim {

// One address of a host that has several.
struct Attachment {
    gossip::Interface interface;
    std::optional<std::size_t> segment{};  // unset: it leads nowhere, like a bridge of containers
    bool has_gateway = false;              // it also leads to other subnets
};

// Separate networks, such as a cable and Wi-Fi, that connect the hosts attached to them. Each host
// has an uplink of its own to each. A datagram for an address on another segment, behind a bridge
// or a gateway, passes both.
class Segments {
public:
    // The segment is up from now on, and its queues are empty.
    void set(std::size_t segment, const LinkShape& shape) { segments_[segment] = {shape, {}}; }
    // Its hosts keep their addresses, and what they send vanishes.
    void cut(std::size_t segment) { segments_.erase(segment); }

    // Returns when a frame that this node sends now arrives, or nullopt if it is lost.
    std::optional<Instant> pass(std::size_t segment, std::size_t node, std::size_t frame_bytes,
                                Instant now) {
        const auto found = segments_.find(segment);
        if (found == segments_.end()) return std::nullopt;
        auto& [shape, uplinks] = found->second;
        return uplinks.try_emplace(node, shape).first->second.pass(frame_bytes, now);
    }

private:
    struct Segment {
        LinkShape shape;
        std::map<std::size_t, Bottleneck> uplinks;
    };
    std::map<std::size_t, Segment> segments_;
};

}  // namespace hearsay::sim
