#pragma once

#include <functional>
#include <map>
#include <optional>
#include <unordered_map>

#include "daemon/gossip/messages/batch/batch_content.h"
#include "daemon/gossip/messages/delivery/past_deliveries.h"
#include "daemon/gossip/messages/delivery/publisher_order.h"
#include "daemon/gossip/messages/delivery/refetch.h"
#include "daemon/gossip/messages/delivery/retained_batches.h"
#include "daemon/gossip/statements/durable/kept.h"
#include "daemon/gossip/types/replay.h"
#include "daemon/gossip/types/start.h"

namespace hearsay::gossip {

// What this node has delivered, to be read again: in the order of delivery and, for those who ask,
// in each publisher's own. Readers keep their own places.
//
// After a clean stop the names are restored, and what has not expired is awaited: the neighbours
// bring it back (Refetch). It takes its old places and is handed to no subscriber anew. A reader
// waits for an awaited batch that it needs while that may come; then it is told what is missing. If
// the batch comes after all, the readers that take late batches go back for it.
//
// Kept messages stand among the others for as long as they live, also after a crash.
class Deliveries {
public:
    // Readers that wait look again so often.
    static constexpr Duration kTick = std::chrono::milliseconds(100);

    Deliveries(Core& core, ChunkStore& store, Streams& streams, const Kept& kept)
        : core_(core),
          store_(store),
          progress_(streams.progress()),
          id_(core.epoch),
          kept_(kept),
          arrived_(store,
                   [&kept](const crypto::Uid& uid) { return kept.shelf().find(uid) != nullptr; }),
          ordered_(arrived_),
          order_(core, streams, ordered_),
          refetch_(core, store, order_.availability()) {
        order_.append_restored = std::bind_front(&Deliveries::append_restored, this);
        ordered_.has_copy = [this](const DeliveryLog::Entry& entry) {
            return copies_.contains({entry.deadline, entry.uid}) || arrived_.has_copy(entry);
        };
        watch_store(store);
    }

    // Something may have been delivered before, by an earlier process.
    void note_restart(Instant now) { restarted_at_ = now; }
    // The neighbours may still be bringing it.
    bool has_just_restarted(Instant now) const {
        return restarted_at_ && now < *restarted_at_ + 2 * Refetch::kGiveUpAfter;
    }
    // A batch was delivered. Precondition: its number is settled in `stream`.
    void add(const StoredBatch& batch, const BatchContent& content, Stream& stream,
             bool is_displaced, Instant now);
    void add_kept(const KeptMessage& message, Now now);
    // Nobody misses a kept message that has been withdrawn.
    void note_withdrawn(const crypto::Uid& kept);
    // Readers get ReplayGap::never_came at this place.
    void add_loss(const MissedBatches& missed, Instant now);
    // The daemon is about to stop cleanly. If nothing new has come since a crash, this adds an
    // entry without messages. Durable subscriptions resume there, and get the crash's gap no second
    // time.
    void mark_stop();
    void note_skipped() { order_.note_skipped(); }
    PublisherOrder& order() { return order_; }
    Refetch& refetch() { return refetch_; }
    // See Availability::note().
    void note_search(const StreamKey& key, wire::NumberRange page, const RangeSet& offered,
                     bool have_all_answered, Instant now);
    // An ordered reader has just begun in the past, and what this host was spared is being fetched.
    void look_back(Instant now);
    // So much has arrived since then that the store would evict it if that reader waited longer.
    bool is_crowded() const;
    // When the flood has brought that message here, or would have. nullopt: it is not remembered.
    std::optional<Instant> arrival_of(const crypto::Uid& batch) const;

    // First, at every start: the kept messages that were delivered and are not in `past`.
    void restore_kept(const PastDeliveries& past, Now now);
    // What save() returned before a clean stop. Without neighbours to ask nothing is awaited.
    void restore(const PastDeliveries& past, bool has_neighbours, Now now);
    PastDeliveries save(Now now) const;
    using Numbers = std::map<StreamKey, std::vector<std::uint64_t>>;  // ascending
    // Numbers that are to be asked for though they have been delivered.
    Numbers awaited() const;
    // Ends the wait once all of those have expired, and returns them. The caller must settle them.
    [[nodiscard]] Numbers give_up_expired(Instant now);
    // For each stream, when the first of those expires.
    std::map<StreamKey, Instant> first_ends_of_awaited() const;
    bool awaits_any() const { return !refetch_.batches().empty(); }
    bool is_awaited(const crypto::Uid& uid) const {
        return awaits_any() && refetch_.batches().contains(uid);
    }
    // These will not come again, because they are outside this leaf's filter now.
    void stop_awaiting(const StreamKey& stream, const RangeSet& numbers);
    // Takes those out of `numbers` that were delivered before the restart and have not come again.
    void remove_awaited(const StreamKey& stream, RangeSet& numbers) const;
    // False: it was not delivered before.
    bool find_again(StoredBatch& batch, Instant now);
    void note_neighbour(Instant now);

    // Is given each batch that is there, with the index of its first unread message. It returns
    // the first message that this has yielded, or null.
    using Load = std::function<const Delivery*(const DeliveryLog::Entry& entry,
                                               const ReplayBatch& batch, std::uint32_t from)>;
    Cursor begin(const ReplayStart& start, Instant now) const;
    // See Engine.
    Cut lower_cut(const ReplayStart& from, bool is_shared, Instant now) const;
    ReplayState state_of(const Cursor& cursor) const;
    // Moves on until a batch yields messages, a gap is to be told first, or `looks` batches have
    // been looked at, which is counted down. Fills in all of the step but its messages.
    ReplayStep step(Cursor& cursor, const ReplayFilter& filter, std::size_t& looks,
                    const Load& load) const;
    // Null: that batch has gone. Precondition: it is a position in the order of delivery.
    const DeliveryLog::Entry* entry_at(const Position& position) const;
    const StoredBatch* batch_of(const DeliveryLog::Entry& entry) const;

    // See Engine.
    LeavingBatches take_leaving(bool retains) { return retained_.take_new(retains); }
    // Null: it is no LeavingBatch.
    const StoredBatch* find_retained(const crypto::Uid& uid) const { return retained_.find(uid); }
    // The time since which no message that the filter may want has left the store. It is not before
    // `since`.
    Instant complete_since(Instant since, const ReplayFilter& filter) const;
    Instant started() const { return started_; }

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const {
        return earliest(tick_at_, order_.next_deadline());
    }
    void check_invariants() const;

private:
    // The readers that have looked back since `from` wait for what is fetched.
    struct LookBack {
        Instant from;
        Instant asked_at;
    };

    const DeliveryLog& log_of(bool in_order) const { return in_order ? ordered_ : arrived_; }
    void watch_store(ChunkStore& store);
    void retain(StoredBatch& batch, bool is_expired);
    void retain_restored(ByteView content, const DeliveryLog::Entry& entry, Instant now);
    void resume_after(Cursor& cursor, const DeliveryLog::Entry& entry, std::uint32_t index) const;
    bool resume_after_held(Cursor& cursor, const MessageId& id) const;
    static std::uint32_t first_unread(const Cursor& cursor, const DeliveryLog::Entry& entry);
    bool has_finished(const DeliveryLog::Entry& entry, const ReplayFilter& filter) const;
    bool waits_for_refetch(Cursor& cursor, const DeliveryLog::Entry& entry,
                           const ReplayFilter& filter) const;
    bool waits_for_earlier(const Cursor& cursor, const DeliveryLog::Entry& entry,
                           const ReplayFilter& filter) const;
    bool is_unread_expiring(const Cursor& cursor, const ReplayFilter& filter,
                            bool looks_back = false) const;
    bool is_fetched_late(const Cursor& cursor, const DeliveryLog::Entry& entry) const;
    bool follows_open(const Cursor& cursor, const DeliveryLog::Entry& entry) const;
    std::pair<Cut::Stream, std::uint64_t> number_of(const DeliveryLog::Entry& entry,
                                                    bool is_shared) const;
    Start::Verdict judge(const DeliveryLog::Entry& entry, const Delivery& first,
                         const Start& start) const;
    void wait(Cursor& cursor) const;
    ReplayStep hand_over(const Cursor& cursor, const DeliveryLog::Entry& entry) const;
    void await(const PastDeliveries& past, const std::vector<DeliveryLog::Entry>& entries);
    void append_restored(const DeliveryLog::Entry& held, Instant now);
    void end_look_back_if_due(Instant now);
    bool is_there(const DeliveryLog::Entry& entry) const;
    bool may_read_copy(const Cursor& cursor, const DeliveryLog::Entry& entry) const;
    bool keep_copy(const DeliveryLog::Entry& entry, Instant asked_at) const;
    Position position_at(std::uint64_t number, std::uint32_t index = 0) const;
    void follow_changes(Cursor& cursor) const;
    const DeliveryLog::Entry* next_entry(Cursor& cursor, const ReplayFilter& filter) const;
    void pass(Cursor& cursor, const DeliveryLog::Entry& entry) const;
    bool note_missing(Cursor& cursor, const DeliveryLog::Entry& entry,
                      const ReplayFilter& filter) const;
    const Delivery* first_yielded(const Cursor& cursor, const DeliveryLog::Entry& entry,
                                  const Load& load) const;
    bool may_come_back(const DeliveryLog::Entry& entry) const {
        return entry.is_awaited && awaits_any() && entry.deadline > now_;
    }

    Core& core_;
    const ChunkStore& store_;
    const Progress& progress_;
    std::uint64_t id_;
    const Kept& kept_;
    Instant started_{};
    RetainedBatches retained_{core_, store_};
    DeliveryLog arrived_;
    DeliveryLog ordered_;
    PublisherOrder order_;
    std::optional<Instant> restarted_at_;
    mutable Refetch refetch_;  // readers tell it what they lack
    Instant awaited_until_{};  // by then all of it has expired
    std::optional<LookBack> look_back_;
    std::uint64_t bytes_since_look_back_ = 0;
    // Of batches that expire while a reader waits for that, by deadline. Bound: a quarter of the
    // store.
    mutable std::map<std::pair<Instant, crypto::Uid>, StoredBatch> copies_;
    mutable std::uint64_t copied_bytes_ = 0;
    Instant now_{};  // of the last timeout
    // Rises when a reader's wait may have ended: when a batch is back, and at its tick.
    std::uint64_t changes_ = 1;
    mutable std::optional<Instant> tick_at_;
    bool has_had_neighbour_ = false;
    // Rises when a batch comes back after readers have stopped waiting, and when fewer can.
    std::uint64_t late_batches_ = 0;
};

}  // namespace hearsay::gossip
