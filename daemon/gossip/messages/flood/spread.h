#pragma once

#include <deque>

#include "daemon/gossip/messages/delivery/deliveries.h"
#include "daemon/gossip/messages/flow/fetch.h"
#include "daemon/gossip/messages/flow/leaf_filters.h"
#include "daemon/gossip/messages/flow/offers.h"
#include "daemon/gossip/messages/flow/tree.h"

namespace hearsay::gossip {

// Who gets it? A chunk that is in the store goes to every neighbour not known to hold it: at once
// along its publisher's tree, while the others are only told, by Repair. Records go to everybody,
// the first chunk of a very large message as Offers says, the rest of a large message to who asks,
// and an answer back the way that its question came.
// A leaf gets what passes its filter, and passes on no message of others. Old messages that this
// node has fetched are announced and never pushed.
class Spread {
public:
    // After a mass failure the network is in pieces just when most is accused. Whoever links again
    // is told the accusations of the last seconds, the newest if there are more; nothing else
    // would tell it, as accusations are no state that record repair compares. A death makes two or
    // three of them: there is room for half of limits.members.
    static constexpr Duration kAccusationRelayTime = std::chrono::seconds(10);
    static constexpr std::size_t kAccusationsMax = 8192;
    // With a repair, that is within the 0.5 s by which a failed relay may delay a message.
    static constexpr Duration kAnnounceDelayMax = std::chrono::milliseconds(400);
    // Overlay::kEveryoneMax. Up to so many members, one of them may have dialled nobody.
    static constexpr std::size_t kFullMeshMax = 9;

    Spread(const Core& core, Links& links, ChunkStore& store, Tree& tree, Fetch& fetch,
           Offers& offers, LeafFilters& filters, const Deliveries& deliveries,
           const Membership& membership)
        : core_(core),
          links_(links),
          store_(store),
          tree_(tree),
          fetch_(fetch),
          offers_(offers),
          filters_(filters),
          deliveries_(deliveries),
          membership_(membership) {}

    // Passes on `count` consecutive chunks that have just been stored.
    void relay(StoredBatch& batch, std::uint16_t first, std::size_t count, Instant now);
    void relay_answer(StoredBatch& answer, const MessageId& question, Instant now);
    // The link that brought the question; null: it has gone, or the question, or it takes no
    // answers.
    Link* way_back(const MessageId& question);
    void note_whole(StoredBatch& message, Instant now);
    // Of a large message.
    void note_want(const Link& from, const StoredBatch& batch, const wire::WantedChunks& wanted) {
        fetch_.note_want(from, batch, wanted);
        offers_.note_want(from, batch, wanted);
    }
    // Also for links that come up while it is in the store.
    void note_accusation(const StoredBatch& batch);

    void handle_link_up(Link& link);
    // The neighbour gets this publisher's messages sooner from others.
    void handle_prune(Link& from, const crypto::NodeId& publisher, Instant now);

    // Links that are only told of messages and have not been told of all; none afterwards.
    LinkMask take_untold() { return std::exchange(untold_, 0); }
    bool has_untold() const { return untold_ != 0; }
    // Those that are to be told with the heartbeat that is due now.
    LinkMask take_told_with_heartbeat(Instant now);

private:
    LinkMask lazy_for(const StoredBatch& message, Instant now);
    void announce(const StoredBatch& message, LinkMask to, Instant now);
    void push(Link& link, StoredBatch& batch, std::uint16_t first, std::size_t count, Instant now);
    bool is_relayed(const StoredBatch& batch) const;

    const Core& core_;
    Links& links_;
    ChunkStore& store_;
    Tree& tree_;
    Fetch& fetch_;
    Offers& offers_;
    LeafFilters& filters_;
    const Deliveries& deliveries_;
    const Membership& membership_;
    std::deque<ChunkRef> accusations_;  // oldest first; some may have left the store
    LinkMask untold_ = 0;
    LinkMask untold_until_heartbeat_ = 0;
};

}  // namespace hearsay::gossip
