#pragma once

#include "daemon/gossip/messages/flow/congestion.h"

namespace hearsay::gossip {

// Tells a neighbour in each second in which it holds publishers back that it is too slow
// (AutoLeaf).
//
// Before a wide link the queue then stands nearly all the time (Backpressure). But the bottleneck
// may be this host or its uplink. So if other links are busy too, one of them must take about as
// much without a queue or a delay. For a narrow link publishers are paced (Throttle), so that its
// queue stands only now and then.
class QueueWatch {
public:
    static constexpr Duration kPeriod = std::chrono::seconds(1);

    QueueWatch(Links& links, const Congestion& congestion)
        : links_(links), congestion_(congestion) {}

    // After links were flushed. It needs no deadline: acks make turns while a queue drains.
    void update(Instant now);
    void handle_link_down(std::size_t slot);

private:
    struct Peer {
        Duration queued_for{};          // in this period
        std::uint64_t sent_before = 0;  // bytes
    };

    bool is_to_blame(const Link& link) const;

    Links& links_;
    const Congestion& congestion_;
    std::array<Peer, kLinksMax> peers_;
    LinkMask queued_ = 0;  // at `updated_at_`
    Instant updated_at_{};
    Instant period_began_{};
};

}  // namespace hearsay::gossip
