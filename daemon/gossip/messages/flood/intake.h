#pragma once

#include "daemon/gossip/core/verify_desk.h"
#include "daemon/gossip/messages/batch/batch_content.h"
#include "daemon/gossip/messages/batch/chunk_proofs.h"
#include "daemon/gossip/messages/delivery/deliverer.h"
#include "daemon/gossip/messages/flood/dedup_cache.h"
#include "daemon/gossip/messages/flood/forbidden.h"
#include "daemon/gossip/messages/flood/pending_batches.h"
#include "daemon/gossip/messages/flood/rates.h"
#include "daemon/gossip/messages/flood/spread.h"
#include "daemon/gossip/messages/flow/backpressure.h"
#include "daemon/gossip/messages/flow/fetch.h"
#include "daemon/gossip/messages/publish/publishing.h"
#include "daemon/gossip/statements/access/keeping.h"
#include "daemon/gossip/statements/membership/membership.h"
#include "daemon/gossip/store/streams.h"

namespace hearsay::gossip {

// The parts a batch passes through; the engine owns them.
struct MessageParts {
    Links& links;
    ChunkStore& store;
    Streams& streams;
    Records& records;
    Membership& membership;
    VerifyDesk& desk;
    Keeping& keeping;
    Tree& tree;
    Backpressure& backpressure;
    Fetch& fetch;
    PublishPace& pace;
    LeafFilters& filters;
    Forbidden& forbidden;
};

// Of a chunk that said `hops` when it came: it has crossed one link more.
constexpr std::uint8_t hops_after(std::uint8_t hops) {
    return hops == 255 ? hops : static_cast<std::uint8_t>(hops + 1);
}

constexpr StreamKey stream_of(const wire::BatchHeader& header) {
    return {header.publisher, header.epoch};
}

// Is it genuine, and is it new? The one way into the store, for batches from a link and for those
// that this node signs. Each is checked once; its chunks go on to Spread, and when it is whole it
// goes to the Deliverer, once.
//
// Checks run cheapest first, and memory comes last; no step leaves a trace in a table of a later
// one (handle_chunk is the order):
//   counts and sizes agree -> lifetime window -> settled or held already -> same header already
//   being checked -> link's and publisher's rate -> hash -> parking space -> verify budget
//   -> Ed25519 -> ACL -> dedup, stream, store -> deliver when whole, relay
// Copies come over every link, so only what is new is charged to a rate.
class Intake {
public:
    // A presence or leave stays in the chunk store only while it spreads; its home is the record
    // table, and what is lost on the way is found missing there.
    static constexpr Duration kRecordRelayTime = std::chrono::seconds(4);

    static constexpr Duration kAnswerRelayTime = std::chrono::seconds(4);

    // Repair takes less: a Have, a Want and one retry.
    static constexpr Duration kHistoryAge = std::chrono::milliseconds(500);

    static constexpr Duration kExpiryPause = std::chrono::milliseconds(250);

    Intake(Core& core, MessageParts parts, Spread& spread, Deliverer& deliverer);

    // Before the chunks of a datagram are handled, one by one: none of an earlier one is known any
    // more.
    void look_ahead(ByteView plaintext, wire::Codec& codec, wire::FrameArena& arena);
    void handle_chunk(Link& from, const wire::Chunk& chunk, Now now);
    void handle_bundle(Link& from, const wire::Bundle& bundle, Now now);
    void handle_verdict(std::uint64_t pending, bool is_valid, Now now);
    // The verdict never came. That is nobody's fault: the batch may come again.
    void forget_check(std::uint64_t pending);

    // A whole batch that has come on a direct link, and whose signature is good. It stays off the
    // flood.
    void accept_routed(PendingBatch& pending, Instant published_at, Now now);
    // Puts a batch that is_routed on the flood, which then carries it like any other.
    void flood(StoredBatch& batch, Instant now);
    // The same for all among these numbers.
    void flood(const StreamKey& key, wire::NumberRange numbers, Instant now);

    // After a decision: delivers the stored batches that are no longer forbidden. Of one that was
    // delivered in part, the rest is lost, as a batch has one place in what readers see: returned.
    std::vector<std::pair<StreamKey, MissedBatches>> judge_again(Now now);

    // Signs it, stores it, delivers it here and, unless it has a route, relays it. Returns the id
    // of its first message. Its contents have been checked by the engine.
    MessageId publish(const Draft& draft, Now now);
    void publish_record(const Publication& publication, Now now);

    // Whether this seq is not settled, whole, forbidden or being checked: worth asking for.
    bool is_missing(const StreamKey& key, std::uint64_t seq) const;
    // Whose share of large messages that are not whole a publisher's count to: its own, or the one
    // of all that have no presence here.
    crypto::NodeId charged_for(const crypto::NodeId& publisher) const;

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;

    // A new epoch counts from one again.
    void start_own_stream() { own_streams_.clear(); }
    const DedupCache& dedup() const { return dedup_; }

    void configure() { rates_.configure(); }
    void check_invariants() const;

private:
    enum class Gate { pass, refused };
    struct OwnStream {
        std::uint64_t top = 0;
        std::uint64_t last_read = 0;  // that subscribers get: no question, answer or copy
    };

    StoredBatch* find_stored(const wire::Chunk& chunk) const;
    bool is_news(const wire::Chunk& chunk) const;
    Gate check_lifetime(const wire::BatchHeader& header, WallTime now);
    Gate check_known(Link& from, const wire::Chunk& chunk, Now now);
    Gate check_message(Link& from, const wire::Chunk& chunk, Now now);
    Gate check_right(const wire::BatchHeader& header);
    std::optional<Duration> age_if_past(const Record& record, const Link* from, Now now) const;
    Gate check_record(Link& from, const wire::Chunk& chunk, Instant now);
    void start_check(Link& from, const wire::Chunk& chunk, Now now);
    void handle_known_chunks(Link& from, StoredBatch& batch, std::span<const wire::Chunk> chunks,
                             Now now);
    bool add_known_chunk(Link& from, StoredBatch& batch, const wire::Chunk& chunk, Instant now);

    void accept(PendingBatch& pending, Now now);
    void accept_record(PendingBatch& pending, Now now);
    void accept_message(PendingBatch& pending, Now now);
    StoredBatch* admit_message(PendingBatch& pending, Stream& stream, Now now);
    void accept_later(PendingBatch& pending, Now now);
    bool accept_answer(PendingBatch& pending, Now now);
    std::optional<MessageId> send_back(wire::BatchHeader header, const BuiltBatch& built,
                                       const Letter& letter, Now now);
    void remember_later(const StoredBatch& batch, Now now);
    static Instant end_of(const wire::BatchHeader& header, Now now);
    void store_chunks(StoredBatch& batch, PendingBatch& pending, Now now);
    void note_arrivals(const PendingBatch& pending, const StoredBatch& batch, Instant now);
    Gate check_room_for_large(const wire::BatchHeader& header, Instant now);
    void fetch_rest(const StoredBatch& batch, const PendingBatch& pending, Instant now);
    void note_age(Stream& stream, StoredBatch& batch, const Link* from, Now now);
    Instant best_date_of(const StoredBatch& batch) const;
    void note_spared(StoredBatch& batch, Instant published_by, Instant now) const;
    void note_stored(Stream& stream, StoredBatch& batch, Instant now);
    std::span<const Section> sections_of(const StoredBatch& batch);
    bool is_request(const StoredBatch& batch);
    void note_content(const StoredBatch& batch);
    void note_topics(StoredBatch& batch, std::span<const Section> sections);
    void settle(StoredBatch& batch, Now now);
    void make_room(const StoredBatch& batch);
    void note_removed(const std::vector<RemovedBatch>& removed);
    void settle_unfetched(Instant now);
    void note_equivocation(const crypto::NodeId& publisher, std::uint64_t seq);
    StoredBatch& sign_and_store(const wire::BatchHeader& header, const BuiltBatch& built,
                                Instant deadline);
    void give_number(wire::BatchHeader& header, std::uint64_t route, bool is_read);

    Core& core_;
    MessageParts parts_;
    Spread& spread_;
    Deliverer& deliverer_;
    PendingBatches pending_;
    DedupCache dedup_;
    FloodRates rates_;
    ChunkProofs proofs_;
    TokenBucket equivocation_bucket_;
    std::map<std::uint64_t, OwnStream> own_streams_;  // by epoch
    std::uint64_t sent_back_ = 0;
    std::uint64_t dedup_evicted_ = 0;
    std::vector<RemovedBatch> removed_;  // scratch, as are:
    Bytes signed_bytes_;
    Bytes body_;
    BatchContent content_;
};

}  // namespace hearsay::gossip
