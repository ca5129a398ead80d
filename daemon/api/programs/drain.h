#pragma once

#include "api/clients.h"
#include "daemon/api/access/caller.h"
#include "daemon/messaging/messaging.h"
#include "daemon/node/commands.h"

namespace hearsay::host {

// Whether this host is draining, and what it waits for (docs/decisions/services.md). The state is a
// tag, which can also change by `tags.set` or a reload, so this follows the tag.
class HostDrain {
public:
    // Other hosts hear of a tag within this. It is also how long no request may have come.
    static constexpr Duration kQuietFor = std::chrono::seconds(1);

    HostDrain(NodeCommands& node, Messaging& messaging, const ApiClock& now)
        : node_(node), messaging_(messaging), now_(now) {
        follow_tag();
    }

    std::optional<ApiError> set(bool is_on);
    bool has_tag_changed() const;
    void follow_tag();
    // nullopt: this host is not draining.
    std::optional<api::Drain> describe(const Caller& caller);

private:
    using Waits = std::vector<api::DrainWait>;

    bool has_heard_from_others(const gossip::Snapshot& snapshot) const;
    void add_requests(Waits& waits) const;
    void add_jobs(Waits& waits);
    void add_queues(const gossip::Snapshot& snapshot, Waits& waits);
    void add_duties(const gossip::Snapshot& snapshot, Waits& waits) const;
    void add_messages(const gossip::Snapshot& snapshot, Waits& waits) const;

    NodeCommands& node_;
    Messaging& messaging_;
    const ApiClock& now_;
    std::optional<Instant> since_;
    Instant asked_at_{};  // when an operator has last asked for the drain
};

}  // namespace hearsay::host
