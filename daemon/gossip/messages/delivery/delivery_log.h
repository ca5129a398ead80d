#pragma once

#include <deque>
#include <functional>

#include "daemon/gossip/store/chunk_store.h"
#include "daemon/gossip/store/topic_summary.h"

namespace hearsay::gossip {

// The batches this node has delivered, numbered in some order, for those who read them later. It
// holds names, the chunk store holds the batches.
//
// Remembered are all that are still stored or kept, and the last kRemembered in any case, so that
// an application that comes back can name the last message it has seen. So is the last one before
// a clean stop, since durable subscriptions resume there, however late they return.
//
// Of those that are forgotten, a summary of the topics stays.
//
// Bound, at about 100 bytes each: twice as many as were stored, kept, copied or awaited when the
// last was added and kRemembered together.
class DeliveryLog {
public:
    static constexpr std::size_t kRemembered = 8192;
    // Patterns for the topics of one batch, and of all that are forgotten. Both are guesses at how
    // many families of topics an application has.
    static constexpr std::size_t kBatchPatternsMax = 8;
    static constexpr std::size_t kForgottenPatternsMax = 32;
    // Of one that was delivered before this node started.
    static constexpr std::uint32_t kNoSlot = UINT32_MAX;

    struct Entry {
        std::uint64_t number = 0;  // given by add()
        crypto::Uid uid;
        std::uint32_t slot = 0;  // in the store
        std::uint32_t generation = 0;
        std::uint32_t message_count = 0;
        Instant at{};        // when it was added
        Instant deadline{};  // of the batch
        // It may have been delivered before a crash, then at another place than here.
        bool is_displaced = false;
        bool is_awaited = false;   // from the neighbours: restore()
        bool is_kept = false;      // a kept message, which is not in the store
        bool had_expired = false;  // of a loss: see MissedBatches
        std::uint32_t asked_ms_before =
            0;  // of a loss: see Deliveries::add_loss(); 0: it is for all
        // Empty: nobody misses it. A pattern's number is the index behind its last message.
        PackedTopics topics{};
        bool predates_join = false;  // it may have existed when this host found its network
        // The log's end() when a reader first got a message of it, for LateBatches. 0: none has.
        mutable std::uint64_t first_read_at = 0;
        // A reader with an unknown id got it while it read the entries below this number again. A
        // reader that resumes here may be that one. 0: none did.
        mutable std::uint64_t reread_to = 0;
        std::uint64_t arrived_number = 0;  // its number in the log of arrivals

        // No batch: here message_count - 1 messages or more were found missing. Its uid begins with
        // eight zero bytes, so it is saved like a batch.
        bool is_loss() const { return is_all_zero(uid.view().first(8)) && slot == kNoSlot; }
    };

    using IsHeld = std::function<bool(const crypto::Uid& kept)>;
    explicit DeliveryLog(ChunkStore& store, IsHeld is_held = nullptr)
        : store_(store), is_held_(std::move(is_held)) {}

    // Whether a batch that has left the store can still be read. Its entry is then not forgotten.
    std::function<bool(const Entry&)> has_copy;
    // Is told of each entry that is added, or whose batch is found again.
    std::function<void(const Entry&)> on_placed;

    void add(Entry entry, Instant now);
    // To be called before the first add(), with `at` ascending. Returns its number.
    std::uint64_t restore(Entry entry);
    // One that was awaited is in the store again.
    void find_again(std::uint64_t number, const StoredBatch& batch);
    // Readers pass it without waiting and without a gap.
    void write_off(std::uint64_t number);
    // Nothing is awaited any more.
    void give_up_awaited() { awaited_count_ = 0; }

    // The number that is given next.
    std::uint64_t end() const { return end_; }
    // The first with this number or a higher one; nullptr when there is none.
    const Entry* at_or_after(std::uint64_t number) const;
    // nullptr when it is forgotten.
    const Entry* at(std::uint64_t number) const {
        const Entry* const entry = at_or_after(number);
        return entry != nullptr && entry->number == number ? entry : nullptr;
    }
    // The newest of this name.
    const Entry* find(const crypto::Uid& uid) const;
    // Behind all that were added before `since`.
    std::uint64_t first_since(Instant since) const;
    // nullptr when it has left the store.
    StoredBatch* batch_of(const Entry& entry) const {
        return store_.find(ChunkRef{entry.slot, entry.generation, 0});
    }
    // The highest number of those that were forgotten, still lived at `began`, and had a topic that
    // `may_want`. 0: there is none from `number` on.
    std::uint64_t last_lost(std::uint64_t number, Instant began,
                            const std::function<bool(std::string_view pattern)>& may_want) const;
    // All entries, and among them one that stands in for the forgotten ones of each pattern.
    std::vector<Entry> entries_with_forgotten() const;
    std::size_t size() const { return entries_.size(); }
    const std::deque<Entry>& entries() const { return entries_; }
    void check_invariants() const;

private:
    bool forget(const Entry& entry, Instant now);

    ChunkStore& store_;
    IsHeld is_held_;
    std::deque<Entry> entries_;  // numbers and times ascend
    std::uint64_t end_ = 1;
    std::uint64_t last_restored_ = 0;
    std::size_t awaited_count_ = 0;
    std::size_t kept_count_ = 0;  // that were held or had a copy at the last look
    // Of those that left the store and were then forgotten.
    TopicSummary evicted_;
    TopicSummary expired_;
};

}  // namespace hearsay::gossip
