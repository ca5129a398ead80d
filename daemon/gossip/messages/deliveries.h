#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <unordered_map>

#include "daemon/gossip/messages/past_deliveries.h"
#include "daemon/gossip/statements/kept.h"
#include "daemon/gossip/store/chunk_store.h"
#include "daemon/gossip/store/streams.h"
#include "daemon/gossip/told/replay.h"

namespace hearsay::gossip {

// The batches this node has delivered, numbered in some order, for those who read them later. It
// holds names, the chunk store holds the batches.
//
// Remembered are all that are still stored or kept, and the last kRemembered in any case, so that
// an application that comes back can name the last message it has seen.
//
// Bound, at 64 bytes each: twice as many as were stored, kept or awaited when the last was added
// and kRemembered together.
class DeliveryLog {
public:
    static constexpr std::size_t kRemembered = 8192;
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
        bool is_awaited = false;  // from the neighbours: restore()
        bool is_kept = false;     // a kept message, which is not in the store

        // No batch: here message_count - 1 messages or more were found missing. Its uid begins with
        // eight zero bytes, so it is saved like a batch, and released versions read it as a gap.
        bool is_loss() const { return is_all_zero(uid.view().first(8)) && slot == kNoSlot; }
    };

    using IsHeld = std::function<bool(const crypto::Uid& kept)>;
    explicit DeliveryLog(ChunkStore& store, IsHeld is_held = nullptr)
        : store_(store), is_held_(std::move(is_held)) {}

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
    // The newest of this name.
    const Entry* find(const crypto::Uid& uid) const;
    // Behind all that were added before `since`.
    std::uint64_t first_since(Instant since) const;
    // nullptr when it has left the store.
    StoredBatch* batch_of(const Entry& entry) const {
        return store_.find(ChunkRef{entry.slot, entry.generation, 0});
    }
    // Whether one with this number or a higher one was forgotten though somebody who began at
    // `began` would have wanted it.
    bool has_lost(std::uint64_t number, Instant began) const {
        return (number <= evicted_.to && evicted_.deadline > began) ||
               (number <= expired_.to && expired_.deadline > began);
    }
    std::size_t size() const { return entries_.size(); }
    const std::deque<Entry>& entries() const { return entries_; }
    void check_invariants() const;

private:
    bool forget(const Entry& entry, Instant now);

    ChunkStore& store_;
    IsHeld is_held_;
    std::deque<Entry> entries_;  // numbers and times ascend
    std::uint64_t end_ = 1;
    std::size_t awaited_count_ = 0;
    std::size_t kept_count_ = 0;  // that were held at the last look
    // Of those that left the store and were then forgotten.
    struct Forgotten {
        std::uint64_t to = 0;
        Instant deadline = Instant::min();
    };
    Forgotten evicted_;
    Forgotten expired_;
};

// Passes what was delivered on to a second log, in which the batches of each publisher stand in the
// order of their numbers. One that came early is held until those before it have come or are
// settled, so will never come, and at most for kPatience. Nobody waits for another publisher.
//
// What comes after it was no longer waited for is passed on when it comes: order is given up before
// messages are. Of a stream heard of for the first time nobody knows whether lower numbers are old
// or on their way: kFirstPatience is enough for those that have been overtaken.
//
// Bounds: kHeldMax batches are held of a stream and kHeldInAllMax of all, names only; beyond, the
// stream of the newcomer no longer waits for what it lacks first. Whoever leaves gaps to fill this
// table disorders its own messages.
class PublisherOrder {
public:
    static constexpr Duration kPatience = std::chrono::seconds(5);
    static constexpr Duration kFirstPatience = std::chrono::milliseconds(250);
    static constexpr std::size_t kHeldMax = 1024;
    static constexpr std::size_t kHeldInAllMax = 16'384;

    PublisherOrder(Core& core, Streams& streams, DeliveryLog& ordered)
        : core_(core), streams_(streams), ordered_(ordered) {}

    // A batch that was delivered. Precondition: its number is settled in its stream.
    void add(Stream& stream, std::uint64_t seq, const DeliveryLog::Entry& batch, Instant now);
    // A number was settled without a delivery: at the next timeout nobody waits for it any more.
    void note_skipped() { has_skipped_ = !held_.empty(); }

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;
    std::size_t size() const { return by_time_.size(); }
    void check_invariants() const;

private:
    struct Held {
        DeliveryLog::Entry batch;
        Instant until;
    };
    using Queue = std::map<std::uint64_t, Held>;  // never empty
    using Queues = std::map<StreamKey, Queue>;

    bool has_gap(const Stream& stream, std::uint64_t seq) const;
    void hold(Stream& stream, std::uint64_t seq, const DeliveryLog::Entry& batch, Instant now);
    void release_to(const StreamKey& key, std::uint64_t seq, Instant now);
    void release_ready(const StreamKey& key, Instant now);
    void release_first(Queues::iterator queue, Stream* stream, Instant now);

    Core& core_;
    Streams& streams_;
    DeliveryLog& ordered_;
    Queues held_;
    std::set<std::tuple<Instant, StreamKey, std::uint64_t>> by_time_;
    bool has_skipped_ = false;
};

// What this node has delivered, to be read again: in the order of delivery and, for those who ask,
// in each publisher's own. Readers keep their places; there is no state for them here.
//
// After a clean stop the names are restored, and what has not expired is awaited: the neighbours
// bring it as they bring whatever is missing here. It takes its old places and is handed to no
// subscriber anew. A reader who gets to a batch that is awaited waits for it, until for kPatience
// none has come; then it is told what is missing. If one comes later, readers wait again.
//
// Kept messages stand among the others for as long as they live, also after a crash.
class Deliveries {
public:
    static constexpr Duration kPatience = std::chrono::seconds(5);

    Deliveries(Core& core, ChunkStore& store, Streams& streams, const Kept& kept)
        : id_(core.epoch),
          kept_(kept),
          arrived_(store,
                   [&kept](const crypto::Uid& uid) { return kept.shelf().find(uid) != nullptr; }),
          ordered_(arrived_),
          order_(core, streams, ordered_),
          awaited_(16, KeyedHash{core.hash_key}) {}

    // Something may have been delivered before, by an earlier process.
    void note_restart(Instant now) { restarted_at_ = now; }
    // The neighbours may still be bringing it.
    bool has_just_restarted(Instant now) const {
        return restarted_at_ && now < *restarted_at_ + 2 * kPatience;
    }
    // A batch was delivered. Precondition: its number is settled in `stream`.
    void add(const StoredBatch& batch, std::size_t message_count, Stream& stream, bool is_displaced,
             Instant now);
    void add_kept(const crypto::Uid& uid, Instant now);
    // Readers get ReplayGap::never_came at this place.
    void add_loss(std::uint64_t messages, Instant now);
    void note_skipped() { order_.note_skipped(); }

    // First, at every start: the kept messages that were delivered and are not in `past`.
    void restore_kept(const PastDeliveries& past, Now now);
    // What save() returned before a clean stop. Without neighbours to ask nothing is awaited.
    void restore(const PastDeliveries& past, bool has_neighbours, Now now);
    PastDeliveries save(Now now) const;
    // Numbers that are to be asked for though they have been delivered, ascending.
    std::map<StreamKey, std::vector<std::uint64_t>> awaited() const;
    bool is_awaited(const crypto::Uid& uid) const {
        return !awaited_.empty() && awaited_.contains(uid);
    }
    // These will not come again, because they are outside this leaf's filter now.
    void stop_awaiting(const StreamKey& stream, const RangeSet& numbers);
    // Takes those out of `numbers` that were delivered before the restart and have not come again.
    void remove_awaited(const StreamKey& stream, RangeSet& numbers) const;
    // False: it was not delivered before.
    bool find_again(const StoredBatch& batch, Instant now);

    ReplayPlace begin(const ReplayStart& start, Instant now) const;
    bool has_more(const ReplayPlace& place) const;
    // The next batch that is wanted, with its first unread message at `place.index`; nullptr: none,
    // or `looks` batches have been looked at, which is counted down. Fills in what `step` has to
    // say of gaps; while a gap is to be told first, there is no batch.
    const DeliveryLog::Entry* next(ReplayPlace& place, const ReplayFilter& wants,
                                   std::size_t& looks, ReplayStep& step) const;
    const StoredBatch* batch_of(const DeliveryLog::Entry& entry) const {
        return arrived_.batch_of(entry);
    }

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const {
        return earliest(patient_until_, order_.next_deadline());
    }
    void check_invariants() const;

private:
    struct Awaited {
        StreamKey stream;
        std::uint64_t seq = 0;
        std::uint64_t arrived = 0;  // its numbers in the logs
        std::uint64_t ordered = 0;
    };

    const DeliveryLog& log_of(bool in_order) const { return in_order ? ordered_ : arrived_; }
    bool wants_kept(const DeliveryLog::Entry& entry, const ReplayFilter& wants) const;
    // Not if it had already expired when the wait was last renewed.
    bool is_waited_for(const DeliveryLog::Entry& entry) const {
        return entry.is_awaited && patient_until_ && entry.deadline > *patient_until_ - kPatience;
    }

    std::uint64_t id_;
    const Kept& kept_;
    Instant started_{};
    DeliveryLog arrived_;
    DeliveryLog ordered_;
    PublisherOrder order_;
    std::optional<Instant> restarted_at_;
    std::unordered_map<crypto::Uid, Awaited, KeyedHash> awaited_;
    Instant awaited_until_{};  // by then all of it has expired
    std::optional<Instant> patient_until_;
    std::uint64_t late_batches_ = 0;
};

}  // namespace hearsay::gossip
