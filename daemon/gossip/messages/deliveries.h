#pragma once

#include <functional>
#include <map>
#include <optional>
#include <unordered_map>

#include "daemon/gossip/messages/batch_content.h"
#include "daemon/gossip/messages/past_deliveries.h"
#include "daemon/gossip/messages/publisher_order.h"
#include "daemon/gossip/statements/kept.h"
#include "daemon/gossip/told/replay.h"

namespace hearsay::gossip {

// What this node has delivered, to be read again: in the order of delivery and, for those who ask,
// in each publisher's own. Readers keep their places; there is no state for them here.
//
// After a clean stop the names are restored, and what has not expired is awaited: the neighbours
// bring it as they bring whatever is missing here. It takes its old places and is handed to no
// subscriber anew. A reader who gets to a batch that is awaited waits for it, until for kPatience
// none has come; then it is told what is missing. If one comes later, or the first neighbour does,
// readers wait again, and those that take late batches go back for it.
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
    void add(const StoredBatch& batch, const BatchContent& content, Stream& stream,
             bool is_displaced, Instant now);
    void add_kept(const KeptMessage& message, Now now);
    // Nobody misses a kept message that has been withdrawn.
    void note_withdrawn(const crypto::Uid& kept);
    // Readers get ReplayGap::never_came at this place. With `asked_at`, only those do that have
    // asked for earlier messages since then.
    void add_loss(const MissedBatches& missed, Instant now, std::optional<Instant> asked_at = {});
    void note_skipped() { order_.note_skipped(); }
    PublisherOrder& order() { return order_; }
    // When the flood has brought that message here, or would have. nullopt: it is not remembered.
    std::optional<Instant> arrival_of(const crypto::Uid& batch) const;

    // First, at every start: the kept messages that were delivered and are not in `past`.
    void restore_kept(const PastDeliveries& past, Now now);
    // What save() returned before a clean stop. Without neighbours to ask nothing is awaited.
    void restore(const PastDeliveries& past, bool has_neighbours, Now now);
    PastDeliveries save(Now now) const;
    // Numbers that are to be asked for though they have been delivered, ascending.
    std::map<StreamKey, std::vector<std::uint64_t>> awaited() const;
    // For each stream, when the first of those expires.
    std::map<StreamKey, Instant> first_ends_of_awaited() const;
    bool awaits_any() const { return !awaited_.empty(); }
    bool is_awaited(const crypto::Uid& uid) const {
        return !awaited_.empty() && awaited_.contains(uid);
    }
    // These will not come again, because they are outside this leaf's filter now.
    void stop_awaiting(const StreamKey& stream, const RangeSet& numbers);
    // Takes those out of `numbers` that were delivered before the restart and have not come again.
    void remove_awaited(const StreamKey& stream, RangeSet& numbers) const;
    // False: it was not delivered before.
    bool find_again(const StoredBatch& batch, Instant now);
    void note_neighbour(Instant now);

    // Is given each batch that is there, with the index of its first unread message. It returns
    // whether that has yielded messages.
    using Load = std::function<bool(const DeliveryLog::Entry& entry, const ReplayBatch& batch,
                                    std::uint32_t from)>;
    Cursor begin(const ReplayStart& start, Instant now) const;
    ReplayState state_of(const Cursor& cursor) const;
    // Moves on until a batch yields messages, a gap is to be told first, or `looks` batches have
    // been looked at, which is counted down. Fills in all of the step but its messages.
    ReplayStep step(Cursor& cursor, const ReplayFilter& filter, std::size_t& looks,
                    const Load& load) const;
    // Null: that batch has gone. Precondition: it is a position in the order of delivery.
    const DeliveryLog::Entry* entry_at(const Position& position) const;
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
    void wait_again(Instant now);
    bool is_there(const DeliveryLog::Entry& entry) const;
    Position position_at(std::uint64_t number, std::uint32_t index = 0) const;
    void follow_changes(Cursor& cursor) const;
    const DeliveryLog::Entry* next_entry(Cursor& cursor, const ReplayFilter& filter) const;
    void pass(Cursor& cursor, const DeliveryLog::Entry& entry) const;
    void note_missing(Cursor& cursor, const DeliveryLog::Entry& entry,
                      const ReplayFilter& filter) const;
    bool yields(const Cursor& cursor, const DeliveryLog::Entry& entry, const Load& load) const;
    bool may_come_back(const DeliveryLog::Entry& entry) const {
        return entry.is_awaited && !awaited_.empty() && entry.deadline > waited_until_;
    }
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
    bool has_had_neighbour_ = false;
    Instant waited_until_ = Instant::min();  // what had expired by then does not come back
    // Rises when a batch comes back after readers have stopped waiting, and when fewer can.
    std::uint64_t late_batches_ = 0;
};

}  // namespace hearsay::gossip
