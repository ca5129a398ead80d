#pragma once

#include "daemon/gossip/core/rate_limit.h"
#include "daemon/gossip/messages/flow/backpressure.h"
#include "daemon/gossip/messages/flow/leaf_filters.h"
#include "daemon/gossip/messages/flow/throttle.h"
#include "daemon/gossip/messages/flow/tree.h"

namespace hearsay::gossip {

// Tells of queues that stand before narrow links (DrainMeter), for as long as they stand:
//   - The neighbour behind the link learns that there is a backlog for it, so that it does not ask
//     others for the same (Repair, Fetch). It answers with the rate at which it receives.
//   - Each publisher whose chunks wait longer than kWaitMax gets a notice, for its Throttle. Relays
//     pass it on at once and keep nothing, so notices cannot hold each other up in a circle.
// Nobody is slowed down for a configured leaf, for what a neighbour catches up on after it was
// offline, or for that neighbour while it begins to (Backpressure::is_excused).
//
// On any link, a publisher also gets notices while the neighbour is behind it by an eighth of its
// room in the store (LagMeter). The store spares the newest half, so the publisher waits before
// anything that the neighbour lacks is evicted. A stall is no excuse for that, until Link::is_slow.
//
// Bounds: kNoticesMax publishers of a link in each kInterval, those with the longest queues, and
// those of its LagMeter in each kLagInterval; kHopsMax hops; kForwardRate notices a second are
// passed on.
class Congestion {
public:
    static constexpr Duration kWaitMax = DrainMeter::kLongQueue;
    static constexpr Duration kInterval = std::chrono::milliseconds(250);
    static constexpr Duration kBacklogInterval = std::chrono::milliseconds(500);
    static constexpr Duration kBacklogBelievedFor = 3 * kBacklogInterval;
    // Each such notice holds the publisher for twice this time.
    static constexpr Duration kLagInterval = std::chrono::milliseconds(50);
    // A neighbour that keeps up can be behind by a relay's queue, or by one large message.
    static constexpr std::uint64_t kLagMin = std::uint64_t{2} << 20;
    static constexpr std::size_t kNoticesMax = 16;
    static constexpr std::uint8_t kHopsMax = 16;
    static constexpr double kForwardRate = 500;

    Congestion(Core& core, Links& links, ChunkStore& store, Tree& tree, LeafFilters& filters,
               Throttle& throttle, const Backpressure& backpressure)
        : core_(core),
          links_(links),
          store_(store),
          tree_(tree),
          filters_(filters),
          throttle_(throttle),
          backpressure_(backpressure) {}

    void handle_backlog(Link& from, bool is_long, Instant now);
    void handle_receive_rate(const Link& from, std::uint32_t rate);
    void handle_notice(const Link& from, CongestionNotice notice, Instant now);
    void handle_link_down(std::size_t slot) { peers_[slot] = {}; }
    // Before links are flushed. While a queue drains, acks cause that often enough.
    void update(Instant now);

    // Publishers are still slowed by a notice that blames this neighbour.
    bool is_paced_for(const Link& link, Instant now) const {
        return now < peers_[link.slot()].paced_until;
    }
    // For how long neighbours have had a long queue for this host; zero: none has.
    Duration congested_for(Instant now) const;

private:
    struct Peer {
        Instant backlog_at{};  // it is told again
        Instant notice_at{};   // publishers are told again
        Instant lag_notice_at{};
        Instant paced_until{};
        std::uint32_t receive_rate = 0;
    };

    void tell_publishers(const Link& link, Peer& peer, Instant now);
    void tell_of_lags(Link& link, Peer& peer, Instant now);
    // False: the bottleneck is this host's uplink.
    bool tell(const Link& link, StoredBatch& batch, Duration wait, double share, Instant now);
    bool tell_self(const Link& link, StoredBatch& batch, CongestionNotice notice, Instant now);
    void send(const CongestionNotice& notice);

    Core& core_;
    Links& links_;
    ChunkStore& store_;
    Tree& tree_;
    LeafFilters& filters_;
    Throttle& throttle_;
    const Backpressure& backpressure_;
    std::array<Peer, kLinksMax> peers_;
    TokenBucket forwards_{kForwardRate, kForwardRate};
    Instant congested_since_{};
    Instant congested_until_{};
    Instant measured_at_{};
    std::uint64_t measured_bytes_ = 0;
    std::uint32_t receive_rate_ = 0;
};

}  // namespace hearsay::gossip
