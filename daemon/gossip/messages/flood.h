#pragma once

#include <deque>
#include <unordered_map>

#include "daemon/gossip/core/verify_desk.h"
#include "daemon/gossip/messages/backpressure.h"
#include "daemon/gossip/messages/batch_builder.h"
#include "daemon/gossip/messages/dedup_cache.h"
#include "daemon/gossip/messages/deliveries.h"
#include "daemon/gossip/messages/fetch.h"
#include "daemon/gossip/messages/leaves_ahead.h"
#include "daemon/gossip/messages/pending_batches.h"
#include "daemon/gossip/messages/publish_pace.h"
#include "daemon/gossip/messages/rates.h"
#include "daemon/gossip/statements/keeping.h"
#include "daemon/gossip/statements/membership.h"
#include "daemon/gossip/store/streams.h"

namespace hearsay::gossip {

// The parts a batch passes through; the engine owns them.
struct FloodParts {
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
};

// Of a chunk that said `hops` when it came: it has crossed one link more.
constexpr std::uint8_t hops_after(std::uint8_t hops) {
    return hops == 255 ? hops : static_cast<std::uint8_t>(hops + 1);
}

constexpr StreamKey stream_of(const wire::BatchHeader& header) {
    return {header.publisher, header.epoch};
}

// Signed batches, from a link or a local publisher to everybody: each is checked once, delivered
// once, and relayed to every neighbour not known to hold it.
//
// Checks run cheapest first, and memory comes last; no step leaves a trace in a table of a later
// one (handle_chunk is the order):
//   counts and sizes agree -> lifetime window -> settled or held already -> same header already
//   being checked -> link's and publisher's rate -> hash -> parking space -> verify budget
//   -> Ed25519 -> dedup, stream, store -> deliver when whole, relay
// Copies come over every link, so only what is new is charged to a rate.
class Flood {
public:
    // A presence or leave stays in the chunk store only while it spreads; its home is the record
    // table, and what is lost on the way is found missing there.
    static constexpr Duration kRecordRelayTime = std::chrono::seconds(4);
    // Sent to one neighbour that lacks it; what is lost is found missing again. Who joins a large
    // network is sent thousands at once.
    static constexpr Duration kRecordSendTime = std::chrono::seconds(2);

    static constexpr Duration kAnswerRelayTime = std::chrono::seconds(4);

    static constexpr Duration kExpiryPause = std::chrono::milliseconds(250);

    // After a mass failure the network is in pieces just when most is accused. Whoever links again
    // is told the accusations of the last seconds, the newest if there are more; nothing else
    // would tell it, as accusations are no state that record repair compares. A death makes two or
    // three of them: there is room for half of limits.members.
    static constexpr Duration kAccusationRelayTime = std::chrono::seconds(10);
    static constexpr std::size_t kAccusationsMax = 8192;

    Flood(Core& core, FloodParts parts);

    void handle_link_up(Link& link);
    // The neighbour gets this publisher's messages sooner from others.
    void handle_prune(Link& from, const crypto::NodeId& publisher, Instant now);
    // Before the chunks of a datagram are handled, one by one: none of an earlier one is known any
    // more.
    void look_ahead(ByteView plaintext, wire::Codec& codec, wire::FrameArena& arena);
    void handle_chunk(Link& from, const wire::Chunk& chunk, Now now);
    void handle_verdict(std::uint64_t pending, bool is_valid, Now now);
    // The verdict never came. That is nobody's fault: the batch may come again.
    void forget_check(std::uint64_t pending);

    // Signs the messages as one batch, stores it, delivers it here and relays it. Returns the id of
    // the first. The arguments have been checked by the engine. `letter`: encoded, or none.
    MessageId publish(std::string_view topic, std::span<const ByteView> payloads,
                      std::uint32_t lifetime_ms, Now created, Now now, ByteView letter = {});
    void publish_record(const Publication& publication, Now now);
    // Sends a record to one neighbour that lacks it.
    void send_record(Link& to, const Record& record, Instant now);

    // Links that are only told of messages and have not been told of all; none afterwards.
    LinkMask take_untold() { return std::exchange(untold_, 0); }
    bool has_untold() const { return untold_ != 0; }

    // Whether this seq is neither settled nor whole nor being checked: worth asking for.
    bool is_missing(const StreamKey& key, std::uint64_t seq) const;
    // Whose share of large messages that are not whole a publisher's count to: its own, or the one
    // of all that have no presence here.
    crypto::NodeId charged_for(const crypto::NodeId& publisher) const;

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;

    // A new epoch counts from one again.
    void start_own_stream() { own_seq_ = own_letter_seq_ = 0; }
    // Messages created up to then (Unix time) may have been delivered before a crash.
    void expect_repeats(std::uint64_t until_ms) { repeats_until_ms_ = until_ms; }
    // The same of a crash before this start. Our clock may have been behind then, as of a host
    // that starts in 1970: when it is put right, that time moves with it.
    void expect_repeats(std::uint64_t until_ms, Now start) {
        repeats_until_ms_ = until_ms;
        started_after_crash_ = start;
    }
    std::uint64_t repeats_until_ms() const { return repeats_until_ms_; }
    const DedupCache& dedup() const { return dedup_; }

    Deliveries& deliveries() { return deliveries_; }
    const Deliveries& deliveries() const { return deliveries_; }
    // See Engine.
    ReplayStep replay(ReplayPlace& place, const ReplayFilter& wants, std::size_t& looks);
    void configure() { rates_.configure(); }
    void check_invariants() const;

private:
    enum class Gate { pass, refused };

    bool is_news(const wire::Chunk& chunk) const;
    Gate check_lifetime(const wire::BatchHeader& header, WallTime now);
    Gate check_known(Link& from, const wire::Chunk& chunk, Now now);
    Gate check_message(Link& from, const wire::Chunk& chunk, Now now);
    Gate check_right(const wire::BatchHeader& header);
    Gate check_record(Link& from, const wire::Chunk& chunk, Instant now);
    void start_check(Link& from, const wire::Chunk& chunk, Now now);
    void handle_known_chunk(Link& from, StoredBatch& batch, const wire::Chunk& chunk, Now now);

    void accept(PendingBatch& pending, Now now);
    void accept_record(PendingBatch& pending, Now now);
    void accept_message(PendingBatch& pending, Now now);
    void accept_later(PendingBatch& pending, Now now);
    bool accept_answer(PendingBatch& pending, Now now);
    std::optional<MessageId> send_back(wire::BatchHeader header, const BuiltBatch& built,
                                       ByteView letter, Now now);
    Link* way_back(const MessageId& question);
    void remember_later(const StoredBatch& batch, Now now);
    static bool can_take(const Link& link, const StoredBatch& batch);
    static Instant end_of(const wire::BatchHeader& header, Now now);
    void store_chunks(StoredBatch& batch, PendingBatch& pending, Now now);
    void relay(StoredBatch& batch, std::uint16_t index, Instant now);
    void note_arrivals(const PendingBatch& pending, Instant now);
    Gate check_room_for_large(const wire::BatchHeader& header, Instant now);
    void fetch_rest(const StoredBatch& batch, const PendingBatch& pending, Instant now);
    void tell_of_large(const StoredBatch& batch, Instant now);
    void note_accusation(const StoredBatch& batch);
    void settle(StoredBatch& batch, Now now);
    void follow_clock(Now now);
    void deliver(const StoredBatch& batch, Stream& stream, Instant now);
    bool is_displaced(const StoredBatch& batch, Instant now) const;
    bool open_body(const StoredBatch& batch);
    Delivery delivery_of(const StoredBatch& batch) const;
    void make_room(const StoredBatch& batch);
    void note_removed(const std::vector<RemovedBatch>& removed);
    void note_equivocation(const crypto::NodeId& publisher, std::uint64_t seq);
    StoredBatch& sign_and_store(const wire::BatchHeader& header, const BuiltBatch& built,
                                Instant deadline);
    std::uint64_t next_own_seq(std::uint64_t epoch);
    bool is_for_us() const;

    Core& core_;
    FloodParts parts_;
    std::deque<ChunkRef> accusations_;  // oldest first; some may have left the store
    PendingBatches pending_;
    DedupCache dedup_;
    Deliveries deliveries_;
    FloodRates rates_;
    LeavesAhead leaves_;
    TokenBucket equivocation_bucket_;
    LinkMask untold_ = 0;
    std::uint64_t own_seq_ = 0;
    std::uint64_t own_letter_seq_ = 0;
    std::uint64_t sent_back_ = 0;
    std::uint64_t dedup_evicted_ = 0;
    std::uint64_t repeats_until_ms_ = 0;
    std::optional<Now> started_after_crash_;  // by the clock that repeats_until_ms_ goes by
    std::vector<RemovedBatch> removed_;       // scratch, as are:
    std::vector<ByteView> payloads_;
    std::optional<Letter> letter_;  // of the body that was opened last
    std::vector<Delivery> replayed_;
    Bytes body_;
    Bytes signed_bytes_;
};

}  // namespace hearsay::gossip
