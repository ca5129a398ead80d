#pragma once

#include <unordered_map>

#include "daemon/gossip/messages/delivery/availability.h"
#include "daemon/gossip/store/chunk_store.h"

namespace hearsay::gossip {

// The batches that this host had delivered before a clean stop, and gets back from its neighbours:
// who holds them, which are asked for next, and whether a reader waits
// (docs/decisions/delivery.md#waiting).
//
// What readers lack comes first, each reader's in the order of reading. The rest only restores this
// host's copies. It is asked for in a small window, so that no reader queues behind it, and only
// while the store has room. RouteFetcher fetches the batches of routes.
//
// Bounds: the batches of one store, and for each link and stream kRangesMax ranges more than that.
class Refetch {
public:
    // With no offer and no progress for so long, readers get the gap `restarted`. Fetching goes on.
    static constexpr Duration kGiveUpAfter = std::chrono::seconds(5);
    // A holder that sends nothing for so long is not asked again until it repeats its offer.
    static constexpr Duration kStalledAfter = std::chrono::seconds(2);
    // Bytes that are asked for at a time. Copies delay a reader by 0.1 s at 20 Mbit/s.
    static constexpr std::size_t kWantedWindow = std::size_t{2} << 20;
    static constexpr std::size_t kCopyWindow = std::size_t{256} << 10;
    static constexpr std::size_t kBatchSizeMin = 4096;  // each counts for at least so much
    static constexpr std::size_t kRangesMax = 1024;

    struct Batch {
        crypto::Uid uid;
        StreamKey stream;
        std::uint64_t seq = 0;
        Instant deadline;
        std::uint64_t arrived = 0;  // its numbers in the logs
        std::uint64_t ordered = 0;
        std::uint64_t rank = 0;  // lower ones are fetched first
        bool is_wanted = false;
        bool is_passed = false;  // a reader has stopped waiting for it
        Instant ask_at{};
    };
    using Batches = std::unordered_map<crypto::Uid, Batch, KeyedHash>;
    struct Sources {
        LinkMask near = 0;
        LinkMask far = 0;         // of other sites: asked only for what no near one holds
        LinkMask backlogged = 0;  // they have a queue for this host, so silence is no stall
    };
    // By the slot of the link to ask.
    using Window = std::map<std::size_t, std::vector<Batch*>>;

    Refetch(Core& core, ChunkStore& store, const Availability& availability)
        : core_(core),
          store_(store),
          availability_(availability),
          batches_(16, KeyedHash{core.hash_key}) {}

    // ---- for Deliveries

    void add(const Batch& batch);
    const Batches& batches() const { return batches_; }
    Batch* find(const crypto::Uid& uid);
    // It is back. nullopt: it was not awaited.
    std::optional<Batch> take(StoredBatch& stored, Instant now);
    void clear();
    // Neighbours have yet to say what they hold, as this host has just started or found one.
    void expect_offers(Instant now) { offers_until_ = now + kGiveUpAfter; }
    // A reader needs `rank` other batches before this one.
    void want(Batch& batch, std::uint64_t rank, Instant now);
    bool is_waited_for(const Batch& batch, Instant now) const;
    // All neighbours have said that they lack it.
    bool is_absent(const Batch& batch) const;

    // ---- for RouteFetcher

    // The numbers of that stream that no reader lacks.
    RangeSet copies_of(const StreamKey& key) const;
    // Rises when a reader turns out to lack a further batch.
    std::uint64_t wanted_count() const { return wanted_count_; }
    // Returns whether a page of copies has to wait for room. It can exceed that size by a batch.
    bool holds_back(std::size_t page_bytes);

    // ---- for Repair

    // The first number from `seq` on that is not fetched by this class.
    std::optional<std::uint64_t> first_other(const StreamKey& key, std::uint64_t seq) const;
    void note_offer(std::size_t slot, const StreamKey& key, wire::NumberRange range);
    void withdraw_offer(std::size_t slot, const StreamKey& key, wire::NumberRange range);
    void forget_offers(std::size_t slot);
    // Adds what these links hold and this host is going to fetch.
    void add_expected(const StreamKey& key, LinkMask from, RangeSet& numbers) const;
    bool has_work() const { return !queue_.empty(); }
    bool is_reader_waiting() const { return has_work() && queue_.begin()->second->is_wanted; }
    // Only copies are left to fetch, and the store has no room for them.
    bool is_out_of_room() const {
        return has_work() && !is_reader_waiting() && !has_room_for_copies(batch_size_);
    }
    // What should be on its way now. `is_repairing`: so are batches that this host has never had.
    Window next_window(const Sources& sources, bool is_repairing, Instant now);

private:
    using Turn = std::tuple<bool, std::uint64_t, std::uint64_t>;
    struct Numbers {
        RangeSet all;                               // including those that are back
        std::map<std::uint64_t, Batch*> unoffered;  // by seq
        std::map<std::size_t, RangeSet> held;       // by the slot of a link
    };

    static Turn turn_of(const Batch& batch) {
        return {!batch.is_wanted, batch.rank, batch.arrived};
    }
    LinkMask holders_of(const Batch& batch) const;
    bool has_room_for_copies(std::size_t bytes) const;
    void watch_progress(const Window& window, LinkMask backlogged, Instant now);

    Core& core_;
    ChunkStore& store_;
    const Availability& availability_;
    Batches batches_;
    std::map<StreamKey, Numbers> streams_;  // of the flood
    std::map<Turn, Batch*> queue_;          // what somebody has offered
    std::size_t batch_size_ = kCopyWindow;  // a decaying maximum, as sizes are not saved
    std::size_t chunks_held_ = 0;           // of the last window
    std::uint64_t wanted_count_ = 0;
    bool has_rested_ = false;  // holds_back() has returned true
    LinkMask stalled_ = 0;
    Instant offers_until_{};
    Instant advanced_at_ = Instant::min();
    std::optional<Instant> quiet_since_;  // while something is asked for
};

}  // namespace hearsay::gossip
