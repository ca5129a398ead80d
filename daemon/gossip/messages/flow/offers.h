#pragma once

#include "daemon/gossip/neighbour/links.h"

namespace hearsay::gossip {

// In which order neighbours get the first chunk of a very large message
// (docs/decisions/broadcast.md#offers).
//
// A node fetches the rest from whoever brought that chunk first (Fetch). If it were flooded, that
// would be the publisher for all its neighbours, and its cable would carry as many copies. So a
// node offers it to one neighbour after another until kTakersMax of them fetch from it, and the
// others mostly get it from those. A neighbour that has it already does not ask, and the next one
// is tried. A relay begins when the rest has begun to arrive, so that the offers do not outrun it.
//
// After kAllAfter everybody has been offered it, so a neighbour that takes it and passes nothing on
// costs that long. Bounds: kOffersMax messages; a further one is offered to everybody at once.
class Offers {
public:
    static constexpr std::size_t kChunksMin = 4 * wire::kFloodedChunksMax;
    static constexpr int kTakersMax = 2;
    // For a neighbour to check the signature and ask; three round trips if that is more.
    static constexpr Duration kAnswerTime = std::chrono::milliseconds(2);
    static constexpr Duration kAllAfter = std::chrono::milliseconds(250);
    static constexpr std::size_t kOffersMax = 64;

    Offers(Core& core, ChunkStore& store, Links& links)
        : core_(core), store_(store), links_(links) {}

    static bool is_staged(const wire::BatchHeader& header) {
        return header.is_large() && header.chunk_count > kChunksMin;
    }
    // Whether others could bring it to that neighbour as well.
    bool may_wait(const Link& link, Instant now) const;

    void begin(StoredBatch& batch, LinkMask to, Instant now);
    void note_flowing(const StoredBatch& batch, Instant now);
    void note_want(const Link& from, const StoredBatch& batch, const wire::WantedChunks& wanted);

    void handle_link_down(std::size_t slot);
    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;

private:
    struct Offer {
        ChunkRef batch;  // by its first chunk
        LinkMask left = 0;
        LinkMask takers = 0;  // they have asked for some of it, and not yet for its end
        Instant next_at;
        Instant all_at;

        Instant due_at() const {
            return std::popcount(takers) < kTakersMax ? std::min(next_at, all_at) : all_at;
        }
    };

    Offer* find(const StoredBatch& batch);
    void go_on(Offer& offer, StoredBatch& batch, Instant now);

    Core& core_;
    ChunkStore& store_;
    Links& links_;
    std::vector<Offer> offers_;
};

}  // namespace hearsay::gossip
