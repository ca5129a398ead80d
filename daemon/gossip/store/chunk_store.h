#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "crypto/partial_tree.h"
#include "daemon/gossip/core/core.h"
#include "daemon/gossip/store/busy_topics.h"
#include "daemon/gossip/store/chunk_ref.h"

namespace hearsay::gossip {

struct StoredBatch;

// See ChunkRef::flow; 0 is that of records.
inline std::uint8_t flow_of(const crypto::NodeId& publisher) {
    return std::max<std::uint8_t>(publisher.bytes[0], 1);
}

// Which batch leaves a full store: of the publisher whose batches take most (max-min fairness), of
// its lifetimes the class that takes most, of that the largest topic, and of that the oldest. So a
// member that floods, or that begins messages of 4,096 chunks and never ends them, pushes out its
// own and nobody else's, and logs push out logs, not the same host's one order.
//
// The newest half of a publisher's share leaves last, whatever its topics. Neighbours and readers
// may still be fetching it, and beside many topics a burst would otherwise push out itself. Only
// very small topics outlast it.
//
// Shares are compared in steps of 1/64 of the store, so that few batches move their publisher in
// the order. Of publishers in the same step the first to come loses first.
//
// The batches of one group are a list through the batches themselves, so a place here costs its
// publisher some hundred bytes and a batch four pointers. Beyond kGroupsMax groups of a publisher,
// further topics share one group for each class.
//
// Where topics share a batch or a group, the oldest batch may hold that one order. So it is judged
// by its quietest topic (BusyTopics), and moves to a tier of such batches instead of leaving. Of a
// class, the tier that takes most loses, so what is spared cannot crowd out new messages.
class StoreShares {
public:
    static constexpr std::size_t kGroupsMax = 64;
    // A smaller share is not worth the memory of a BusyTopics.
    static constexpr std::size_t kSparedFrom = 4 * sizeof(BusyTopics);

    struct TopicBytes {
        TopicKey key;
        std::uint32_t bytes = 0;
    };

    struct GroupKey {
        std::uint8_t lifetime_class = 0;  // each covers a factor of two
        std::uint16_t topic = 0;
        std::uint8_t tier = 0;  // BusyTopics::steps_below_busiest(), of batches that were spared
        auto operator<=>(const GroupKey&) const = default;
    };
    struct Group {
        GroupKey key;
        std::uint64_t bytes = 0;
        std::uint64_t held_back_bytes = 0;
        StoredBatch* oldest = nullptr;
        StoredBatch* newest = nullptr;
    };
    struct Share {
        crypto::NodeId publisher;
        std::uint64_t bytes = 0;
        std::uint64_t added = 0;   // bytes, including those that have left
        std::uint64_t step = 0;    // what it is ordered by
        std::uint64_t number = 0;  // falls with each new publisher
        std::map<GroupKey, Group> groups;
        std::unique_ptr<BusyTopics> topics;  // of its batches; null until spare() needs it
    };
    // In each batch.
    struct Place {
        Share* share = nullptr;
        Group* group = nullptr;
        StoredBatch* older = nullptr;
        StoredBatch* newer = nullptr;
    };

    StoreShares(std::uint64_t bytes_max, const crypto::ShortHashKey& hash_key)
        : step_size_(bytes_max / 64 + 1), shares_(16, KeyedHash{hash_key}) {}

    // As the newest of its group, with the bytes it takes now.
    void add(StoredBatch& batch);
    // It has grown by so much.
    void grow(const StoredBatch& batch, std::size_t bytes);
    // StoredBatch::topics has been filled.
    static void note_topics(const StoredBatch& batch);
    void remove(StoredBatch& batch);
    // The next to leave, never `keep`; nullptr when there is no other.
    StoredBatch* next_out(const StoredBatch& keep) const;
    // Of that batch: true if it has moved to a higher tier, and another has to be chosen.
    static bool spare(StoredBatch& batch);
    // No ordered reader can have read a batch that is held back, so the history that it waits for
    // leaves first, as long as that takes more room. Precondition: it is whole.
    static void hold_back(StoredBatch& batch, bool is_held_back);
    // Like spare(), for such a batch.
    static bool spare_held_back(StoredBatch& batch, const StoredBatch& keep);
    // It is the next of its group to leave.
    static void make_oldest(StoredBatch& batch);
    // The bytes of the publisher that has most. Precondition: some batch is stored.
    std::uint64_t largest() const { return order_.rbegin()->second->bytes; }

    // The bytes of all; aborts when a list or the order contradicts itself.
    std::uint64_t check_invariants() const;

private:
    static void link(StoredBatch& batch, Share& share, GroupKey key);
    static void unlink(StoredBatch& batch);
    void reorder(Share& share);
    static StoredBatch* next_out_of(const Share& share, const StoredBatch& keep);

    std::uint64_t step_size_;
    std::uint64_t next_number_ = UINT64_MAX;
    std::unordered_map<crypto::NodeId, Share, KeyedHash> shares_;
    std::map<std::pair<std::uint64_t, std::uint64_t>, Share*> order_;  // by step, then number
};

struct StoredChunk {
    Bytes bytes;
    LinkMask held_by = 0;     // links whose far end has shown it holds this chunk
    LinkMask queued_for = 0;  // links on whose queue it waits
    LinkMask wanted_by = 0;   // links that asked for it before it was here
    std::uint32_t first_message = 0;
    std::uint16_t lead = 0;
    bool is_held = false;
    bool is_acked = false;  // of this node's own: by a full host
    bool is_acked_by_leaf = false;
};

// A batch whose signature has been checked, with the chunks held of it. Header and signature are
// the verified ones and the only ones ever sent on.
struct StoredBatch {
    wire::BatchHeader header;  // its topic views `topic`
    std::string topic;
    crypto::Uid uid;
    crypto::Signature signature;
    crypto::PartialTree tree;         // proves the chunks that are held
    std::vector<StoredChunk> chunks;  // chunk_count of them
    std::vector<StoreShares::TopicBytes> topics;  // of a whole message, one for each section
    std::size_t held_count = 0;
    std::vector<bool> forbidden;      // of each section, if any is: see Forbidden::judge()
    LinkMask first_from = 0;          // the link that brought it first; none: own, or routed
    LinkMask deferred_for = 0;        // links too congested for it: left to repair
    std::uint8_t hops = 0;            // links it crossed to get here
    bool is_urgent = false;  // of this node: it takes the lane of records, past its own flood
    std::uint16_t topic_hash = 0;     // of a mixed one: of the family of its first topic
    std::uint32_t letter_size = 0;  // at the end of its body; 0: none, or not looked for yet
    std::uint32_t own_messages = 0;  // published here, and no question or answer: how many
    bool is_history = false;         // it was old when it came: see Intake::note_age()
    bool is_routed = false;          // it has not been on the flood: see Intake::flood()
    bool predates_join = false;      // a new link has brought it, and it existed before the join
    bool is_held_back = false;       // see StoreShares::hold_back()
    bool is_age_known = false;       // else `published_at` trusts the publisher's clock
    Instant stored_at;               // of messages, as is
    Instant published_at;            // by this node's clock, as near as is known
    Instant spared_at = Instant::max();  // see Delivery
    Instant deadline;
    // Its numbers in the logs of Deliveries; 0: it is not in that log.
    std::uint64_t arrived_number = 0;
    std::uint64_t ordered_number = 0;
    std::size_t byte_count = 0;
    std::uint64_t added_before = 0;  // StoreShares::Share::added when it came
    std::uint32_t slot = 0;
    std::uint32_t generation = 0;
    StoreShares::Place place;         // among what its publisher has stored

    bool is_whole() const { return held_count == chunks.size(); }
    // How many bytes of its publisher's other batches have been stored since it came.
    std::uint64_t bytes_since() const { return place.share->added - added_before - byte_count; }
    // At the latest, whatever the publisher's clock says.
    Instant published_by() const { return is_age_known ? published_at : stored_at; }
    bool is_passed_on() const { return std::ranges::all_of(chunks, &StoredChunk::is_acked); }
    bool is_message() const { return wire::is_message(header.kind); }
    bool is_mixed() const { return is_message() && (header.flags & wire::kFlagMixed) != 0; }
    bool is_copy() const { return is_message() && (header.flags & wire::kFlagCopy) != 0; }
    bool has_default_lifetime() const { return (header.flags & wire::kFlagDefaultLifetime) != 0; }
    // Only its body says whom it is for.
    bool is_judged_by_body() const { return wire::is_addressed(header.kind) || is_mixed(); }
    bool is_lone() const { return is_message() && chunks.size() == 1; }
    // Its first chunk is flooded, the others are asked for: Fetch.
    bool is_large() const { return is_message() && header.is_large(); }
    ChunkRef ref(std::uint16_t index) const {
        const std::uint8_t flow = is_message() && !is_urgent ? flow_of(header.publisher) : 0;
        return {slot, generation, index, is_large() && index > 0, flow, topic_hash};
    }
    // The chunk as a frame to relay; views into this batch and `path`. Who asked for a piece of a
    // large message has its header, so the piece goes without; and with a short path, if it reads
    // those.
    using PathSpace = std::array<crypto::Hash, wire::kPathSizeMax>;
    wire::Chunk frame(std::uint16_t index, bool has_short_path, PathSpace& path) const;
    wire::Chunk frame_without_path(std::uint16_t index) const;
};

// What left the store on its own.
struct RemovedBatch {
    crypto::NodeId publisher;
    std::uint64_t epoch = 0;
    std::uint64_t seq = 0;
    wire::Kind kind = wire::Kind::message;
    bool was_whole = false;
    bool is_expired = false;  // else evicted for room
    Instant deadline{};
    Instant published_by{};  // at the latest, whatever the publisher's clock says
};

// Keeps verified chunks until their batch's deadline, to deliver them, relay them and answer
// wants. Invariants:
//   1. bytes() <= bytes_max after every add_chunk: the oldest batches of whoever takes most room
//      leave first (StoreShares), and the caller learns which.
//   2. Only verified batches enter, so a stranger without a key cannot fill it; one with keys is
//      held to its publisher's rate before this.
class ChunkStore {
public:
    // So many batches that have gone leave their memory to the next ones.
    static constexpr std::size_t kSparesMax = 256;

    ChunkStore(std::uint64_t bytes_max, const crypto::ShortHashKey& hash_key);
    ChunkStore(const ChunkStore&) = delete;
    ChunkStore& operator=(const ChunkStore&) = delete;

    // Is given each batch that expires or is evicted, and may take its chunks.
    std::function<void(StoredBatch& batch, bool is_expired)> on_leaving;

    StoredBatch* find(const crypto::Uid& uid);
    // nullptr when the name has outlived its batch.
    StoredBatch* find(const ChunkRef& ref);
    StoredBatch& at(std::uint32_t slot) { return *slots_[slot].batch; }

    // Precondition: the uid is not stored.
    StoredBatch& add(const wire::BatchHeader& header, const crypto::Uid& uid,
                     const crypto::Signature& signature, const crypto::Hash& root,
                     Instant deadline);
    // False when already held. Precondition: the batch's tree has proven it. `bytes` are those of
    // the chunk, kept as they are.
    bool add_chunk(StoredBatch& batch, const wire::Chunk& chunk, Bytes bytes);
    bool add_chunk(StoredBatch& batch, const wire::Chunk& chunk) {
        return add_chunk(batch, chunk, Bytes(chunk.bytes.begin(), chunk.bytes.end()));
    }
    // Once for each batch, when StoredBatch::topics has been filled.
    void note_topics(StoredBatch& batch);
    void remove(StoredBatch& batch);
    // Makes room of this one, whatever its age.
    void give_up(StoredBatch& batch, std::vector<RemovedBatch>& removed);
    // Frees what is over the byte limit, never `keep`.
    void evict(const StoredBatch& keep, std::vector<RemovedBatch>& removed);
    void expire(Instant now, std::vector<RemovedBatch>& removed);
    std::optional<Instant> next_deadline() const;

    // The far end of this link slot is a stranger again.
    void forget_link(std::size_t slot);

    std::size_t size() const { return by_uid_.size(); }
    std::uint64_t bytes() const { return bytes_; }
    // About how many bytes the publisher of that batch can have here before it evicts its own.
    std::uint64_t room_of(const StoredBatch& batch) const;
    void check_invariants() const;

private:
    struct Slot {
        std::unique_ptr<StoredBatch> batch;  // null: free
        std::uint32_t generation = 0;
    };
    // A slot is found by the uid in it.
    struct UidHash {
        using is_transparent = void;
        const std::vector<Slot>* slots;
        KeyedHash hash;
        std::size_t operator()(const crypto::Uid& uid) const { return hash(uid); }
        std::size_t operator()(std::uint32_t slot) const { return hash((*slots)[slot].batch->uid); }
    };
    struct SameUid {
        using is_transparent = void;
        const std::vector<Slot>* slots;
        bool operator()(std::uint32_t a, std::uint32_t b) const { return a == b; }
        bool operator()(const crypto::Uid& uid, std::uint32_t slot) const {
            return (*slots)[slot].batch->uid == uid;
        }
    };
    struct Due {
        Instant deadline;
        std::uint32_t slot;
        std::uint32_t generation;
        bool operator>(const Due& other) const { return deadline > other.deadline; }
    };

    static RemovedBatch removal_of(const StoredBatch& batch, bool is_expired);
    bool is_stored(const Due& due) const { return slots_[due.slot].generation == due.generation; }
    void forget_gone();

    std::uint64_t bytes_max_;
    crypto::ShortHashKey hash_key_;
    std::uint64_t bytes_ = 0;
    std::vector<Slot> slots_;
    std::vector<std::uint32_t> free_;
    std::vector<std::unique_ptr<StoredBatch>> spares_;  // at most kSparesMax
    std::unordered_set<std::uint32_t, UidHash, SameUid> by_uid_;
    std::vector<Due> due_;  // a heap, the first due on top; batches that have gone leave it later
    StoreShares shares_;
    StoredBatch* found_last_ = nullptr;  // by its uid: pieces of one message come in thousands
};

// Encoded chunks, so that relaying one to many neighbours encodes it once: a direct-mapped
// cache of the last few, cheap to miss.
class ChunkEncodings {
public:
    // Empty when it does not fit a frame (a codec fault). Valid until the next call.
    ByteView get(wire::Codec& codec, const StoredBatch& batch, std::uint16_t index,
                 bool has_short_path);

private:
    static constexpr std::size_t kPlaces = 64;
    struct Place {
        ChunkRef ref;
        wire::CodecId codec = 0;
        bool has_short_path = false;
        Bytes bytes;
    };
    std::array<Place, kPlaces> places_;
    std::array<std::uint8_t, wire::kFrameSizeMax> encoded_{};  // scratch
};

}  // namespace hearsay::gossip
