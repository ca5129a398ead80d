#pragma once

#include "daemon/gossip/messages/publish/direct_letters.h"
#include "daemon/gossip/messages/publish/publishing.h"
#include "daemon/gossip/messages/repair/inventory.h"
#include "daemon/gossip/overlay/overlay.h"
#include "daemon/gossip/routes/carrier.h"
#include "daemon/gossip/statements/durable/kept.h"

namespace hearsay::gossip {

// A clean stop, in three steps:
//   1. The node goes on as usual, and dials whoever it can, until a full host has acknowledged each
//      of its living messages, and a neighbour has its kept messages, values and decisions. Once
//      every message has that copy, it hands over spare copies of routed ones. All this
//      ends after kDrainTimeMax, and at once if there is nobody to dial. In the last kCopyTime,
//      another host also gets what the members of a route have been too slow for.
//   2. It floods its goodbye, and serves its neighbours until they have asked for nothing of its
//      own for kGoodbyeTime. It accepts no further message, since that might not leave in time.
//   3. It closes its links.
class Departure {
public:
    // Together they stay below the two seconds that the host allows.
    static constexpr Duration kDrainTimeMax = std::chrono::milliseconds(1500);
    static constexpr Duration kGoodbyeTime = std::chrono::milliseconds(300);
    // It is short, since on a slow uplink the copies take the room of the originals.
    static constexpr Duration kCopyTime = std::chrono::milliseconds(300);
    // A look at the messages takes time in their number.
    static constexpr Duration kLookPause = std::chrono::milliseconds(10);
    // So long after its start, an answer to the node's first beacons may still come.
    static constexpr Duration kDiscoveryTime = std::chrono::seconds(2);

    Departure(Core& core, MessageParts parts, const PublishGate& gate, const DirectLetters& direct,
              RouteCarrier& routes, const Kept& kept, Inventory& inventory, Overlay& overlay)
        : core_(core),
          parts_(parts),
          gate_(gate),
          direct_(direct),
          routes_(routes),
          kept_(kept),
          inventory_(inventory),
          overlay_(overlay) {}

    // `has_seeds`: their names may not have been looked up yet.
    void begin(bool has_seeds) {
        is_asked_ = true;
        has_seeds_ = has_seeds;
    }
    // This node has signed a value, a decision or a withdrawal.
    void note_statement(Instant now) { stated_at_ = now; }

    bool is_asked() const { return is_asked_; }
    bool has_said_goodbye() const { return close_at_.has_value(); }
    bool has_left() const { return has_left_; }
    // Messages of this node that no other host has, by topic: living ones, and those that have
    // expired since begin(). Takes time in their number.
    std::map<std::string, std::size_t> unsent() const;

    void handle_timeout(Now now);
    std::optional<Instant> next_deadline() const;

private:
    using Counts = std::map<std::string, std::size_t>;

    static Counts counts_of(const StoredBatch& batch);
    template <typename Visit>
    void for_each_unsent(const Visit& visit) const;
    bool are_all_others_leaves() const;
    bool have_leaves_got(StoredBatch& batch) const;
    void settle_statement(Instant now);
    bool note_unsent();
    bool has_to_wait(bool has_unsent_batch, Instant now) const;
    bool is_serving(Instant now) const;

    Core& core_;
    MessageParts parts_;
    const PublishGate& gate_;
    const DirectLetters& direct_;
    RouteCarrier& routes_;
    const Kept& kept_;
    Inventory& inventory_;
    Overlay& overlay_;
    bool is_asked_ = false;
    bool has_seeds_ = false;
    bool has_left_ = false;
    std::optional<Instant> stated_at_;  // unset once a neighbour has the statement
    Instant turn_at_;
    std::optional<Instant> drain_until_;
    Instant look_at_;
    std::map<crypto::Uid, Counts> awaited_;  // unsent at the last look, or until they expired
    std::optional<Instant> close_at_;
};

}  // namespace hearsay::gossip
