#pragma once

#include "daemon/gossip/neighbour/links.h"

namespace hearsay::gossip {

// Large messages: those of more than wire::kFloodedChunksMax chunks. To flood them would bring
// every node a copy over each eager link, so only the first chunk floods, which has the header and
// the signature. Whoever has checked it asks for the rest, each chunk of one neighbour.
//
// 1. The sources of a message are the neighbours that had brought its first chunk when it was found
//    good here. They had checked it before, so nobody waits in a circle: along the sources every
//    node reaches the publisher.
// 2. Each source is asked for up to kWindow chunks, dealt out to them in pieces, and for more when
//    half of those have come. So a fast neighbour brings more than a slow one.
// 3. A want stands: what a source lacks it sends as soon as it has it (StoredChunk::wanted_by).
//    So chunks cross the network close behind each other, and nobody tells who has which.
// 4. A source that sends nothing for kPatience, or no whole piece in kPieceTime, has failed, and
//    its chunks are asked for again, of those that have failed least. That may be the same: wants
//    are not acknowledged. Neighbours that showed only later that they know the message may
//    themselves wait for this node; they count as having failed once.
// 5. Hosts behind one narrow link share a copy. When a distant source has a backlog or has failed,
//    a much nearer neighbour becomes the relay, and is alone asked for the rest. It has a lower key
//    than this host, so relays form no circle. It may have to wait for its own source, so it is
//    replaced only after kRelayFailuresMax failures.
//
// Whoever has all of it announces it (Repair), and is a source from then on for those who still
// lack some. So the promise rests on repair here too, and a neighbour that promises and does not
// send costs kPatience.
//
// Bounds: kFetchesMax messages that are not whole, kPerPublisherMax of one publisher. When there is
// no room, the one that has got nothing for longest gives way if that is kStalledAfter, else the
// newcomer; both are counted, and may come again. A message takes a byte a chunk here;
// the chunks, and the links that wait for them, are in the store.
class Fetch {
public:
    static constexpr std::size_t kWindow = 512;  // about 270 KB of a message of 1 MiB
    static constexpr std::size_t kPiece = wire::kRowSize;
    static constexpr Duration kPatience = std::chrono::milliseconds(50);
    static constexpr Duration kPatienceMax = std::chrono::seconds(1);
    static constexpr Duration kPieceTime = std::chrono::seconds(2);
    // For a source that says that it has a queue for us: another would only add to the congestion.
    static constexpr Duration kBacklogPatience = std::chrono::seconds(30);
    // In round trips, which a queue before this host's own link lengthens all alike. A guess.
    static constexpr int kRelayNearerBy = 4;
    // They take about five seconds of silence, or 16 s if the relay sends too little.
    static constexpr unsigned kRelayFailuresMax = 8;
    static constexpr std::size_t kFetchesMax = 64;
    static constexpr std::size_t kPerPublisherMax = 8;
    static constexpr Duration kStalledAfter = std::chrono::seconds(1);
    // The longest that a large message of ours holds the next one up.
    static constexpr Duration kSpreadTime = std::chrono::seconds(1);

    Fetch(Core& core, ChunkStore& store, Links& links)
        : core_(core), store_(store), links_(links) {}

    // ---- what this node lacks

    // Whether another message of `charged` can be begun. `stalled` is what has to leave the store
    // for it, if anything.
    bool has_room(const crypto::NodeId& charged, Instant now, StoredBatch*& stalled);
    bool is_full(const crypto::NodeId& charged) const;
    // Precondition: has_room(), and the batch is large and not whole.
    void begin(const StoredBatch& batch, const crypto::NodeId& charged, LinkMask sources,
               Instant now);
    // The far end of this link holds some of it, or all.
    void add_source(const StoredBatch& batch, const Link& link, bool has_all);
    // It was not here before.
    void note_chunk(const StoredBatch& batch, std::uint16_t index, const Link& from, Instant now);
    // It came and was of no use: if it was asked of this neighbour, it is asked for again.
    void note_useless(const StoredBatch& batch, std::uint16_t index, const Link& from);

    // ---- what others lack

    void note_want(const Link& from, const StoredBatch& batch, const wire::WantedChunks& wanted);
    // A chunk is here: it goes to those that have asked for it.
    void pass_on(StoredBatch& batch, std::uint16_t index);

    // ---- messages of our own: each is signed when the one before is on its way

    void note_published(const StoredBatch& batch, Instant now);
    bool may_publish(Instant now) const;

    void handle_link_down(std::size_t slot);
    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;
    std::size_t size() const { return fetches_.size(); }
    void check_invariants() const;

private:
    struct Source {
        std::size_t slot = 0;
        unsigned failures = 0;
        bool was_slow = false;  // it has had a backlog or a failure
        bool is_relay = false;
        std::size_t asked = 0;  // chunks that have not come
        std::size_t came = 0;   // of the piece that is timed
        Instant heard_at{};     // or asked, when it owed nothing
        Instant piece_since{};
        std::vector<wire::WantedChunks> wants{};  // being put together
    };
    struct Fetching {
        ChunkRef batch;  // by its first chunk
        crypto::NodeId charged;
        std::vector<std::uint8_t> asked_of;  // for each chunk the slot and one; 0: nobody
        std::size_t next = 0;                // all before it are here or asked for
        std::vector<Source> sources;
        Instant progress_at;

        Source* source(std::size_t slot);
    };

    Fetching* find(const StoredBatch& batch);
    Instant due_at(const Source& source) const;
    void choose_relay(Fetching& fetching, Instant now);
    void free_chunks(Fetching& fetching, Source& source);
    void ask(Fetching& fetching, const StoredBatch& batch, Instant now);
    static std::optional<wire::WantedChunks> take_piece(Fetching& fetching,
                                                        const StoredBatch& batch);
    void send_wants(Source& source);

    Core& core_;
    ChunkStore& store_;
    Links& links_;
    std::vector<Fetching> fetches_;
    bool is_due_ = false;  // somebody can be asked for something
    std::optional<ChunkRef> own_;  // the last of ours, until somebody has asked for its end
    Instant own_since_{};
};

}  // namespace hearsay::gossip
