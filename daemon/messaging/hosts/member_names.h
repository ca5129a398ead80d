#pragma once

#include <functional>
#include <map>
#include <string>

#include "daemon/messaging/port/node_port.h"

namespace hearsay::host {

// Names of members, copied from a snapshot when an event says they may have changed; when there are
// many at most four times a second, as a snapshot costs time in its size.
class MemberNames {
public:
    struct Names {
        std::string name;
        std::string label;  // labels.h
    };

    MemberNames(const NodePort& node, const ApiClock& now) : node_(node), now_(now) {}

    // Both are empty for a host that is no member. Valid until the next call.
    const Names& of(const crypto::NodeId& id);
    void handle_event(const gossip::Event& event);

private:
    void refresh();

    const NodePort& node_;
    const ApiClock& now_;
    std::map<crypto::NodeId, Names> names_;
    bool are_names_stale_ = true;
    std::optional<Instant> names_at_;
};

}  // namespace hearsay::host
