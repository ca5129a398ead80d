#pragma once

#include "daemon/messaging/groups/view.h"

namespace hearsay::host {

// Notices that this host has suddenly lost all other hosts of a queue. One broken link is likelier
// than several crashes at once, so the others are probably still working on the backlog.
class CutOff {
public:
    // With one other host, nothing tells an outage from its crash.
    static constexpr std::size_t kLostMin = 2;
    // Several times what it takes to detect a failure.
    static constexpr Duration kLostWithin = std::chrono::seconds(10);

    void follow(const GroupView& view, const GroupView::Change& change, Now now);
    void end();
    // nullopt: this host is not cut off.
    std::optional<WallTime> since() const { return since_; }
    // The hosts that have failed, and when.
    const std::map<crypto::NodeId, Instant>& lost() const { return lost_; }

    void save(ByteWriter& writer) const;
    void restore(ByteReader& reader);

private:
    std::map<crypto::NodeId, Instant> lost_;
    std::optional<WallTime> since_;
};

}  // namespace hearsay::host
