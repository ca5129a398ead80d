#pragma once

#include <array>
#include <vector>

#include "daemon/gossip/messages/flow/tree.h"

namespace hearsay::gossip {

// A publisher must not be faster than the slowest way its messages take. Each node tells the
// neighbours it gets a publisher's chunks from how much of them it will still queue: the room of
// its own fullest queue for that publisher, or what the neighbour behind that has told, if less.
// So the news of a jam travels back, hop by hop, to the publisher, which takes no new messages from
// its applications until there is room (credit-based flow control, as in Kung, Blackwell, Chapman
// 1994, with the queue's room in place of counted buffers).
//
// A neighbour that lies may tell of a jam for ever, or make one by acknowledging just enough not to
// be slow. What is told slows a publisher down to one batch each kToldPause, and never stops it;
// its own queues do. And no jam counts that has lasted for kJamMax without a pause, until it has
// ended once. This is for queues that come and go within milliseconds; those before a narrow link
// last, and Congestion deals with them.
//
// Nothing else waits for credit: relays always pass on, so two nodes cannot wait for each other.
// Configured leaves and slow links (Link::is_slow) do not count. Nor does a host that is catching
// up, or that has stalled, and then for twice as long as the stall has lasted. That ends at
// kExcusedQueueMax: a flood that fills it so soon would also push what the host misses out of the
// stores.
//
// Credit rides on acks and is told while there is less than half, and once more when there is more
// again. It is believed for kBelievedFor, so a lost update ends a wait late, not never.
//
// Bounds: kPublishersMax publishers per link and direction, the oldest forgotten.
class Backpressure {
public:
    static constexpr std::size_t kPublishersMax = wire::kCreditsMax;
    // Chunks queued on a link at which its node has no room. A chunk is about 1 KB.
    static constexpr std::size_t kQueueMax = 1024;
    // A neighbour that has just died must not stop who says some hundred things a second. A flood
    // would be stopped anyway, and waits better unsigned, where it can be overtaken.
    static constexpr std::size_t kOwnQueueMax = 256;
    static constexpr std::size_t kFloodQueueMax = wire::kFloodedChunksMax;
    // Each publisher is judged by its own lane, until all together are so long.
    static constexpr std::size_t kAllQueuedMax = Link::kChunksQueuedMax / 4;
    static constexpr std::size_t kExcusedQueueMax = Link::kChunksQueuedMax / 4 * 3;
    static constexpr std::uint32_t kChunkBytes = 1000;
    static constexpr std::uint32_t kFull = kQueueMax * kChunkBytes;
    static constexpr Duration kBelievedFor = std::chrono::milliseconds(200);
    static constexpr Duration kToldPause = std::chrono::milliseconds(100);
    static constexpr Duration kJamMax = std::chrono::seconds(3);
    static constexpr Duration kRecently = std::chrono::seconds(1);

    Backpressure(Core& core, Links& links, Tree& tree)
        : core_(core), links_(links), tree_(tree) {}

    // `from` has brought something new of this publisher.
    void note_received(const Link& from, const crypto::NodeId& publisher, Instant now);
    // The links that have done so within kRecently.
    LinkMask bringers(const crypto::NodeId& publisher, Instant now) const;
    void handle_credits(const Link& from, std::span<const wire::Credit> credits, Instant now);
    void handle_link_down(std::size_t slot) { sides_[slot] = {}; }

    // Whether this node may sign another batch.
    bool has_room(Instant now, bool is_flood);
    void note_published(Instant now) { published_at_ = now; }
    // The neighbour with least room when that was last asked.
    const crypto::NodeId& narrowest() const { return narrowest_; }
    // Whether that neighbour is catching up, after a stall or an outage.
    bool is_excused(const Link& link, Instant now) const {
        return now < sides_[link.slot()].excused_until || link.is_catching_up(now);
    }
    // Tells the links what has changed, with their next ack. Called before links are flushed.
    void update(Instant now);

private:
    struct Told {
        crypto::NodeId publisher;
        std::uint32_t bytes = kFull;
        Instant at{};         // of what was received last; of the credit
        Instant low_since{};  // of the credit: since when it has been too low to publish
        bool is_doubted = false;
    };
    struct Lane {
        std::uint8_t flow;
        // Just where it holds its publisher back, so that a queue which does that has pauses.
        std::size_t jammed_at;
        auto operator<=>(const Lane&) const = default;
    };
    struct Side {
        std::vector<Told> brings;   // publishers whose chunks come over this link
        std::vector<Told> credits;  // that its node has told us
        std::map<Lane, Instant> jammed_since;
        Instant excused_until{};  // after a stall, to take what has queued up meanwhile
    };

    // When it is told less than this a publisher waits.
    static constexpr std::uint32_t kLeast = kFull / 4 * 3;

    static std::size_t length_of(const Link& link, Lane lane);
    static bool is_jammed(const Link& link, Lane lane);
    std::size_t queued_for(const Link& link, Lane lane, Instant now);
    static Told& entry_of(std::vector<Told>& list, const crypto::NodeId& publisher);
    // The least over the links that get this publisher's chunks, but for some: of what they have
    // queued, and of what their nodes have told.
    struct Room {
        std::uint32_t queued = kFull;
        std::uint32_t told = kFull;
        const Link* narrowest = nullptr;
    };
    Room room(const crypto::NodeId& publisher, LinkMask but, std::size_t jammed_at, Instant now);

    Core& core_;
    Links& links_;
    Tree& tree_;
    std::array<Side, kLinksMax> sides_;
    Instant published_at_{};
    crypto::NodeId narrowest_;
};

}  // namespace hearsay::gossip
