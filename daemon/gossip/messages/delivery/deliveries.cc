#include "daemon/gossip/messages/delivery/deliveries.h"

#include <algorithm>
#include <utility>

#include "base/byte_io.h"
#include "base/insist.h"
#include "daemon/gossip/messages/batch/portable.h"
#include "daemon/gossip/statements/clock.h"
#include "daemon/gossip/statements/sync/sync_state.h"
#include "wire/limits.h"

namespace hearsay::gossip {
namespace {

constexpr Duration kLifetimeMax = std::chrono::milliseconds(wire::kLifetimeMsMax);
// A reader's cursor is made at most so long before it asks for earlier messages.
constexpr Duration kAskingTime = std::chrono::milliseconds(100);
// Of PastDeliveries::held_contents: half of the largest file that a daemon reads at its start.
constexpr std::size_t kHeldContentsMax = std::size_t{128} << 20;

std::uint64_t unix_ms(Instant at, Now now) {
    const std::int64_t ms = static_cast<std::int64_t>(now.wall.ms) +
                            (at - now.monotonic) / std::chrono::milliseconds(1);
    return static_cast<std::uint64_t>(std::max<std::int64_t>(ms, 0));
}

// Of a time that a file gives: at most a lifetime from now, whatever it says and the clock did.
Instant instant_of(std::uint64_t wall_ms, Now now) {
    constexpr std::int64_t kFar = KeptMessage::kLifetimeMsMax;
    const auto ms = static_cast<std::int64_t>(wall_ms - now.wall.ms);
    return now.monotonic + std::chrono::milliseconds(std::clamp<std::int64_t>(ms, -kFar, kFar));
}

DeliveryLog::Entry entry_of_kept(const KeptMessage& message, Instant at, Now now) {
    DeliveryLog::Entry entry;
    entry.uid = message.uid;
    entry.slot = DeliveryLog::kNoSlot;
    entry.message_count = 1;
    entry.at = at;
    entry.deadline = instant_of(message.ends_ms(), now);
    entry.is_kept = true;
    entry.topics = PackedTopics(message.topic);
    return entry;
}

// A stored entry without topics says that its batch was written off by ending at its delivery.
TopicSummary topics_of(const PastDeliveries::Batch& batch) {
    TopicSummary topics;
    if (batch.topics)
        for (const PastDeliveries::Pattern& pattern : *batch.topics)
            topics.add(pattern.text, StreamTopics::kClassesMax, pattern.end);
    else if (batch.ends_ms > batch.delivered_ms)
        topics.add("*", 1, batch.message_count);
    return topics;
}

// Of its messages from that index on.
bool may_be_wanted(const DeliveryLog::Entry& entry, std::uint32_t from,
                   const ReplayFilter& filter) {
    return std::ranges::any_of(entry.topics.items(), [&](const TopicSummary::Item& item) {
        return item.number > from && (!filter.may_want || filter.may_want(item.pattern));
    });
}

bool has_asked_for(const Cursor::Reach& reach, const DeliveryLog::Entry& loss) {
    if (loss.had_expired && reach.since != Instant::min()) return false;
    const Instant from = loss.at - std::chrono::milliseconds(loss.asked_ms_before);
    return loss.asked_ms_before == 0 ||
           (reach.asked_at >= from && reach.since <= from + 2 * kAskingTime);
}

// Either sign alone can be wrong: the first head of a stream may be that of a new message, and a
// leaf is not owed what it was spared long after its start.
bool may_predate_join(const StoredBatch& batch, const Progress::Entry& progress) {
    const std::uint64_t seq = batch.header.seq;
    return (seq <= progress.head_at_join || (batch.is_history && batch.is_age_known)) &&
           (!progress.is_owed(seq) ||
            seq <= std::max(progress.offline_to, progress.probably_old_to));
}

// A gap has one reason, but `unknown_id` stands for any loss. The count of `dropped` is an upper
// bound, so there is none if the gap includes batches that the log has forgotten.
bool extend_gap(Gap& gap, const Gap& more) {
    if (gap && gap.reason != more.reason && gap.reason != ReplayGap::unknown_id) return false;
    if (gap.reason != ReplayGap::dropped || gap.missed > 0) gap.add(more);
    return true;
}

Instant last_added_to(const DeliveryLog& log) {
    return log.size() == 0 ? Instant::min() : log.entries().back().at;
}

}  // namespace

void Deliveries::watch_store(ChunkStore& store) {
    arrived_.has_copy = [this](const DeliveryLog::Entry& entry) {
        return retained_.find(entry.uid) != nullptr;
    };
    arrived_.on_placed = [this](const DeliveryLog::Entry& entry) {
        if (StoredBatch* const batch = arrived_.batch_of(entry))
            batch->arrived_number = entry.number;
    };
    ordered_.on_placed = [this](const DeliveryLog::Entry& entry) {
        if (StoredBatch* const batch = ordered_.batch_of(entry))
            batch->ordered_number = entry.number;
        retained_.note_ordered(entry.uid, position_at(entry.number));
    };
    store.on_leaving = [this](StoredBatch& batch, bool is_expired) {
        if (retained_.is_on()) retain(batch, is_expired);
    };
}

void Deliveries::retain(StoredBatch& batch, bool is_expired) {
    const DeliveryLog::Entry* const entry = arrived_.at(batch.arrived_number);
    if (entry == nullptr || (is_expired && !batch.has_default_lifetime())) return;
    LeavingBatch leaving{batch.uid,
                         {},
                         is_expired,
                         false,
                         position_at(entry->number),
                         position_at(batch.ordered_number)};
    for (TopicSummary::Item& item : entry->topics.items())
        leaving.topics.push_back(std::move(item.pattern));
    retained_.add(batch, std::move(leaving));
}

void Deliveries::add(const StoredBatch& batch, const BatchContent& content, Stream& stream,
                     bool is_displaced, Instant now) {
    DeliveryLog::Entry entry;
    entry.uid = batch.uid;
    entry.slot = batch.slot;
    entry.generation = batch.generation;
    entry.message_count = static_cast<std::uint32_t>(content.payloads.size());
    entry.deadline = batch.deadline;
    entry.is_displaced = is_displaced;
    TopicSummary topics;
    for (const Section& section : content.sections)
        topics.add(section.topic, DeliveryLog::kBatchPatternsMax, section.end);
    entry.topics = PackedTopics(topics);
    const wire::BatchHeader& header = batch.header;
    const Progress::Entry* const progress = progress_.find(stream.key);
    // The head of a route can overtake its batch, and then looks like one from before the join.
    // A batch that a member has sent needs no such guess, as it comes with its age.
    entry.predates_join =
        wire::route_of(header.epoch) != 0
            ? !batch.is_routed && batch.spared_at < progress_.joined_at().value_or(now)
            : progress != nullptr && may_predate_join(batch, *progress);
    bytes_since_look_back_ += batch.byte_count;
    entry.arrived_number = arrived_.end();
    arrived_.add(entry, now);
    order_.add(stream,
               {header.seq, header.flags, header.created_ms, batch.is_history,
                decode_follows(content.follows, wire::run_of(header.epoch)), batch.is_routed},
               std::move(entry), now);
}

void Deliveries::add_kept(const KeptMessage& message, Now now) {
    DeliveryLog::Entry entry = entry_of_kept(message, now.monotonic, now);
    // A durable message has no number in a stream, so only the time of its arrival can tell.
    const bool is_own = message.publisher == core_.self_id && message.epoch == core_.epoch;
    entry.predates_join =
        !is_own && (core_.sync.kept != SyncStage::current || progress_.was_joining(now.monotonic));
    entry.arrived_number = arrived_.end();
    for (DeliveryLog* const log : {&arrived_, &ordered_}) log->add(entry, now.monotonic);
}

void Deliveries::note_withdrawn(const crypto::Uid& kept) {
    if (kept_.shelf().mark_of(kept) == nullptr) return;  // it was not delivered here
    for (DeliveryLog* const log : {&arrived_, &ordered_})
        if (const DeliveryLog::Entry* const entry = log->find(kept)) log->write_off(entry->number);
}

std::optional<Instant> Deliveries::arrival_of(const crypto::Uid& uid) const {
    const DeliveryLog::Entry* const entry = arrived_.find(uid);
    if (entry == nullptr || (entry->is_displaced && !entry->is_kept)) return std::nullopt;
    const StoredBatch* const batch = entry->is_kept ? nullptr : batch_of(*entry);
    return batch == nullptr ? entry->at : std::min(entry->at, batch->spared_at);
}

void Deliveries::add_loss(const MissedBatches& missed, Instant now) {
    Bytes name(8);
    ByteWriter(name).u64((id_ << 24) + arrived_.end());
    DeliveryLog::Entry entry;
    entry.uid = crypto::Uid::from(name);
    entry.slot = DeliveryLog::kNoSlot;
    entry.message_count =
        1 + static_cast<std::uint32_t>(std::min<std::uint64_t>(missed.messages, 1 << 30));
    entry.deadline = now + kLifetimeMax;
    entry.had_expired = missed.had_expired;
    if (missed.asked_at)
        entry.asked_ms_before =
            static_cast<std::uint32_t>(whole_ms(now - *missed.asked_at + kAskingTime));
    TopicSummary topics;
    for (const std::string& pattern : missed.topics)
        topics.add(pattern, StreamTopics::kClassesMax, 1);
    entry.topics = PackedTopics(topics);
    entry.arrived_number = arrived_.end();
    arrived_.add(entry, now);
    ordered_.add(entry, now);
}

void Deliveries::mark_stop() {
    const auto ends_in_doubt = [](const DeliveryLog& log) {
        return log.entries().empty() || log.entries().back().is_displaced;
    };
    if (!restarted_at_ || !(ends_in_doubt(arrived_) || ends_in_doubt(ordered_))) return;
    DeliveryLog::Entry entry;
    core_.random.fill(entry.uid.bytes);
    entry.slot = DeliveryLog::kNoSlot;
    entry.message_count = 1;
    entry.deadline = now_;
    entry.arrived_number = arrived_.end();
    arrived_.add(entry, now_);
    ordered_.add(entry, now_);
}

void Deliveries::note_search(const StreamKey& key, wire::NumberRange page, const RangeSet& offered,
                             bool have_all_answered, Instant now) {
    // A route's batches are with its members, of whom the neighbours know nothing.
    if (wire::route_of(key.epoch) == 0)
        order_.availability().note(key, page, offered, have_all_answered, now);
    order_.note_skipped();
}

// ---- cursors ------------------------------------------------------------------------------------

Position Deliveries::position_at(std::uint64_t number, std::uint32_t index) const {
    Position position;
    position.log_ = id_;
    position.number_ = number;
    position.index_ = index;
    return position;
}

Cursor Deliveries::begin(const ReplayStart& start, Instant now) const {
    const DeliveryLog& log = log_of(start.in_order);
    Cursor cursor(start, now);
    cursor.position_ = position_at(log.end());
    cursor.late_batches_ = late_batches_;
    if (start.ends_now) cursor.end_ = log.end();
    if (start.after) {
        const DeliveryLog::Entry* const entry = log.find(start.after->uid);
        // What came behind it before a crash may have come again before it.
        if (entry != nullptr && (entry->is_kept || !entry->is_displaced)) {
            resume_after(cursor, *entry, start.after->index);
            // A reader's own record knows better what it has read ahead.
            if (start.takes_late && start.is_resuming) cursor.ahead_ = {};
            cursor.gap_.reason = entry->is_displaced ? ReplayGap::restarted : ReplayGap::none;
            // The reader may have had this one as a repeat, and later ones before it.
            if (!start.takes_late)
                cursor.doubts_to_ =
                    std::max(cursor.doubts_to_, entry->is_displaced ? log.end() : entry->reread_to);
        } else if (!resume_after_held(cursor, *start.after)) {
            cursor.position_ = position_at(0);
            cursor.began_ = now;  // the gap has said it all
            if (!start.takes_late) cursor.doubts_to_ = log.end();
            // The wall clock, by which `since` may be reckoned, may be behind after a start.
            cursor.kept_from_ =
                start.since ? std::min(now - *start.since, started_) : now - kLifetimeMax;
        }
    } else if (start.since) {
        const Instant since = now - *start.since;
        cursor.position_ = position_at(log.first_since(since));
        const bool has_forgotten = restarted_at_ && since < *restarted_at_ &&
                                   (start.is_resuming || now < *restarted_at_ + kLifetimeMax);
        if (has_forgotten) cursor.gap_.reason = ReplayGap::restarted;
    }
    return cursor;
}

// Whatever index was given, that message is read no second time.
void Deliveries::resume_after(Cursor& cursor, const DeliveryLog::Entry& entry,
                              std::uint32_t index) const {
    const bool has_more = index < entry.message_count - 1;
    cursor.position_ =
        has_more ? position_at(entry.number, index + 1) : position_at(entry.number + 1);
    if (!cursor.in_order_) return;
    cursor.ahead_ = order_.late().resume(entry);
    const LateBatches::Late* const late = order_.late().find(entry.number);
    if (late == nullptr || late->read_at.first >= entry.number) return;
    cursor.position_ = position_at(late->read_at.first);
    cursor.ahead_.next_index[entry.number] = has_more ? index + 1 : UINT32_MAX;
    // Readers got it at different places, and this one may be any of them.
    if (late->read_at.last != late->read_at.first) cursor.doubts_to_ = ordered_.end();
}

// An ordered reader may name a message that has arrived and is still held back, as when it has the
// id from the publisher. It then gets what has arrived behind that message, in order.
bool Deliveries::resume_after_held(Cursor& cursor, const MessageId& id) const {
    const DeliveryLog::Entry* const entry = cursor.in_order_ ? arrived_.find(id.uid) : nullptr;
    const auto is_it = [&](const PublisherOrder::HeldBatch& held) { return held.uid == id.uid; };
    if (entry == nullptr || entry->is_displaced || std::ranges::none_of(order_.held(), is_it))
        return false;
    const DeliveryLog::Entry* const first = ordered_.at_or_after(ordered_.first_since(entry->at));
    cursor.position_ = position_at(first == nullptr ? ordered_.end() : first->number);
    cursor.arrived_from_ =
        position_at(entry->number, std::min(id.index, entry->message_count - 1) + 1);
    cursor.gap_ = {};
    // The reader may have had this one as a repeat, and with it all that has arrived so far.
    if (entry->reread_to != 0 && !cursor.takes_late_) cursor.doubts_to_ = arrived_.end();
    return true;
}

// Returns the batch's stream and number as a Cut has them. The number is 0 if the batch has gone.
std::pair<Cut::Stream, std::uint64_t> Deliveries::number_of(const DeliveryLog::Entry& entry,
                                                            bool is_shared) const {
    if (const KeptMessage* const kept = entry.is_kept ? kept_.find_delivered(entry.uid) : nullptr) {
        if (is_shared) return {{kept->publisher, kept->epoch | Cut::kDurableEpoch}, kept->seq};
        const Shelf::Mark& mark = *kept_.shelf().mark_of(entry.uid);
        return {{crypto::NodeId{}, mark.epoch | Cut::kDurableEpoch}, mark.number};
    }
    if (const StoredBatch* const batch = batch_of(entry))
        return {{batch->header.publisher, batch->header.epoch}, batch->header.seq};
    const Refetch::Batch* const awaited = refetch_.find(entry.uid);
    if (awaited == nullptr) return {};
    return {{awaited->stream.publisher, awaited->stream.epoch}, awaited->seq};
}

// Only numbers with a signature count, since a neighbour's false head would withhold messages.
Cut Deliveries::lower_cut(const ReplayStart& from, bool is_shared, Instant now) const {
    Cut cut;
    const std::uint64_t first = begin(from, now).position_.number_;
    for (const DeliveryLog::Entry& entry : log_of(from.in_order).entries()) {
        const auto [stream, number] = number_of(entry, is_shared);
        entry.number < first ? cut.raise(stream, number) : cut.exclude(stream, number);
    }
    if (from.since && !from.after) return cut;
    for (const auto* each = progress_.changed_after(0); each != nullptr;
         each = progress_.changed_after(each->second.changed)) {
        const auto& [key, entry] = *each;
        const Cut::Stream stream{key.publisher, key.epoch};
        // A reader that gives an id has yet to get the lower numbers that are still on their way.
        if (const auto hole = entry.first_owed_hole(); from.after && hole)
            cut.exclude(stream, hole->first);
        else if (!from.after && now - entry.grown_at < kLifetimeMax)
            cut.raise(stream, entry.verified_to);
    }
    return cut;
}

ReplayState Deliveries::state_of(const Cursor& cursor) const {
    if (cursor.position_.log_ != id_ || cursor.gap_ ||
        (!cursor.passed_.empty() && cursor.late_batches_ != late_batches_))
        return ReplayState::readable;
    const DeliveryLog& log = log_of(cursor.in_order_);
    const auto passed = cursor.passed_.lower_bound(cursor.revisit_.number_);
    const std::uint64_t number =
        passed == cursor.passed_.end() ? cursor.position_.number_ : *passed;
    if (number >= std::min(log.end(), cursor.end_)) return ReplayState::end;
    return cursor.waits_at_ == changes_ ? ReplayState::waiting : ReplayState::readable;
}

void Deliveries::follow_changes(Cursor& cursor) const {
    if (cursor.position_.log_ != id_) {
        // Of a network that this node has left, or of none: then nothing is missing.
        if (cursor.position_.log_ != 0) cursor.gap_.reason = ReplayGap::restarted;
        cursor.position_ = position_at(0);
        cursor.read_to_ = cursor.doubts_to_ = cursor.told_to_ = 0;
        cursor.unfinished_.clear();
        cursor.passed_.clear();
        cursor.ahead_ = {};
        cursor.arrived_from_ = {};
        cursor.waits_at_ = 0;
    }
    // Not in the middle of a batch, whose first messages would come twice.
    if (cursor.revisit_.index_ == 0 &&
        std::exchange(cursor.late_batches_, late_batches_) != late_batches_)
        cursor.revisit_ = {};
}

// Late batches come first, as they are older. Null: the cursor has passed some that are forgotten.
const DeliveryLog::Entry* Deliveries::next_entry(Cursor& cursor, const ReplayFilter& filter) const {
    const DeliveryLog& log = log_of(cursor.in_order_);
    const auto passed = cursor.passed_.lower_bound(cursor.revisit_.number_);
    cursor.has_revisited_ = passed != cursor.passed_.end();
    const std::uint64_t number = cursor.has_revisited_ ? *passed : cursor.position_.number_;
    const DeliveryLog::Entry* const entry = log.at_or_after(number);
    const std::uint64_t next = entry == nullptr ? log.end() : entry->number;
    if (next == number) {
        const LateBatches::Late* const ahead = cursor.in_order_ && !cursor.has_revisited_
                                                   ? order_.late().next_ahead(cursor.ahead_, number)
                                                   : nullptr;
        return ahead == nullptr ? entry : log.at(ahead->number);
    }
    if (cursor.has_revisited_) {
        cursor.passed_.erase(passed);
        cursor.revisit_ = position_at(number + 1);
        return nullptr;
    }
    std::set<std::uint64_t>& unfinished = cursor.unfinished_;
    const std::uint64_t first_new = std::max({number, cursor.read_to_, cursor.told_to_ + 1});
    const std::uint64_t lost =
        first_new < next ? log.last_lost(first_new, cursor.began_, filter.may_want) : 0;
    cursor.told_to_ = std::max(cursor.told_to_, lost);
    if (lost > 0 || (!unfinished.empty() && *unfinished.begin() < next)) {
        cursor.gap_.add({ReplayGap::dropped, 0});
        if (cursor.gap_.reason == ReplayGap::dropped) cursor.gap_.missed = 0;
    }
    unfinished.erase(unfinished.begin(), unfinished.lower_bound(next));
    cursor.position_ = position_at(next);
    return nullptr;
}

bool Deliveries::is_there(const DeliveryLog::Entry& entry) const {
    return entry.is_kept ? kept_.find_delivered(entry.uid) != nullptr
                         : arrived_.batch_of(entry) != nullptr || arrived_.has_copy(entry);
}

const StoredBatch* Deliveries::batch_of(const DeliveryLog::Entry& entry) const {
    if (const StoredBatch* const stored = arrived_.batch_of(entry)) return stored;
    if (const StoredBatch* const retained = retained_.find(entry.uid)) return retained;
    const auto copy = copies_.find({entry.deadline, entry.uid});
    return copy == copies_.end() ? nullptr : &copy->second;
}

// Whether the flood would have given the reader that batch at once, when it looked back.
bool Deliveries::may_read_copy(const Cursor& cursor, const DeliveryLog::Entry& entry) const {
    const Instant asked_at = cursor.reach.asked_at;
    const StoredBatch* const batch = cursor.in_order_ && !entry.is_kept ? batch_of(entry) : nullptr;
    return batch != nullptr && std::min(entry.at, batch->spared_at) <= asked_at &&
           (is_there(entry) || asked_at <= batch->deadline);
}

// False: there is no room. Precondition: batch_of(entry).
bool Deliveries::keep_copy(const DeliveryLog::Entry& entry, Instant asked_at) const {
    if (copies_.contains({entry.deadline, entry.uid})) return true;
    const StoredBatch& batch = *batch_of(entry);
    if (copied_bytes_ + batch.byte_count > core_.config.limits.store / 4) return false;
    copied_bytes_ += batch.byte_count;
    StoredBatch& copy = copies_[{entry.deadline, entry.uid}] = batch;
    copy.header.topic = copy.topic;
    copy.deadline = std::max(copy.deadline, asked_at);  // the store removes batches a little late
    return true;
}

const DeliveryLog::Entry* Deliveries::entry_at(const Position& position) const {
    const DeliveryLog::Entry* const entry = arrived_.at_or_after(position.number_);
    return entry != nullptr && position_at(entry->number).is_in_batch_of(position) &&
                   is_there(*entry)
               ? entry
               : nullptr;
}

std::uint32_t Deliveries::first_unread(const Cursor& cursor, const DeliveryLog::Entry& entry) {
    const Position& from = cursor.has_revisited_ ? cursor.revisit_ : cursor.position_;
    const Position& had = cursor.arrived_from_;
    if (entry.arrived_number < had.number_) return UINT32_MAX;
    return std::max({from.number_ == entry.number ? from.index_ : 0,
                     had.number_ == entry.arrived_number ? had.index_ : 0,
                     cursor.has_revisited_ ? 0 : cursor.ahead_.index_in(entry.number)});
}

// Readers get a fetched batch at different places, so it is no place to keep on disk.
bool Deliveries::is_fetched_late(const Cursor& cursor, const DeliveryLog::Entry& entry) const {
    const LateBatches::Late* const late =
        cursor.in_order_ ? order_.late().find(entry.number) : nullptr;
    return late != nullptr && late->place.is_fetched;
}

bool Deliveries::follows_open(const Cursor& cursor, const DeliveryLog::Entry& entry) const {
    return cursor.gap_ || !cursor.passed_.empty() || is_fetched_late(cursor, entry);
}

const Delivery* Deliveries::first_yielded(const Cursor& cursor, const DeliveryLog::Entry& entry,
                                          const Load& load) const {
    const std::uint32_t index = first_unread(cursor, entry);
    const bool is_open = follows_open(cursor, entry);
    if (!entry.is_kept) return load(entry, {batch_of(entry)->header, entry.uid, is_open}, index);
    const KeptMessage& message = *kept_.find_delivered(entry.uid);
    const Shelf::Mark& mark = *kept_.shelf().mark_of(entry.uid);
    wire::BatchHeader header;
    header.epoch = mark.epoch;
    header.seq = mark.number;
    header.created_ms = message.created_ms;
    header.lifetime_ms = message.lifetime_ms;
    header.topic = message.topic;
    return load(entry, {header, entry.uid, is_open}, index);
}

// Of a batch that is not in the store.
bool Deliveries::has_finished(const DeliveryLog::Entry& entry, const ReplayFilter& filter) const {
    if (filter.has_finished_ahead && filter.has_finished_ahead(entry.uid)) return true;
    const Refetch::Batch* const awaited = refetch_.find(entry.uid);
    if (awaited == nullptr) return false;
    wire::BatchHeader header;
    header.publisher = awaited->stream.publisher;
    header.epoch = awaited->stream.epoch;
    header.seq = awaited->seq;
    if (filter.has_finished) return filter.has_finished({header, entry.uid});
    for (std::uint32_t index = 0; index < entry.message_count; ++index)
        if (!filter.has_finished_message || !filter.has_finished_message({entry.uid, index}))
            return false;
    return true;
}

// The one place that decides whether a batch that is not there is a gap. Returns false, and notes
// nothing, if a gap with another reason has to be told first.
bool Deliveries::note_missing(Cursor& cursor, const DeliveryLog::Entry& entry,
                              const ReplayFilter& filter) const {
    const std::uint32_t from = first_unread(cursor, entry);
    const bool is_news =
        (entry.number >= cursor.read_to_ || cursor.unfinished_.contains(entry.number)) &&
        (entry.is_loss() || entry.deadline > cursor.began_);
    const bool may_come = cursor.takes_late_ && may_come_back(entry);
    if (cursor.has_revisited_ || !(is_news || may_come)) return true;
    if (entry.is_loss()) {
        if (!filter.stands_for_others && !has_asked_for(cursor.reach, entry)) return true;
        // A stored loss may have no topics.
        if (!entry.topics.items().empty() && !may_be_wanted(entry, 0, filter)) return true;
        return extend_gap(cursor.gap_, {ReplayGap::never_came, entry.message_count - 1});
    }
    if (!may_be_wanted(entry, from, filter) || has_finished(entry, filter)) return true;
    const bool is_of_last_run = entry.slot == DeliveryLog::kNoSlot && !entry.is_kept;
    // It was held back over the restart, so it stands among newer batches than its age says.
    if (is_of_last_run && entry.at > started_ &&
        arrival_of(entry.uid).value_or(started_) <= cursor.reach.since)
        return true;
    const ReplayGap reason = is_of_last_run ? ReplayGap::restarted : ReplayGap::dropped;
    if (is_news && !extend_gap(cursor.gap_, {reason, entry.message_count - from})) return false;
    if (may_come) {
        cursor.passed_.insert(entry.number);
        cursor.revisit_ = position_at(*cursor.passed_.rbegin() + 1);
    }
    return true;
}

void Deliveries::pass(Cursor& cursor, const DeliveryLog::Entry& entry) const {
    cursor.unfinished_.erase(entry.number);
    auto& ahead = cursor.ahead_.next_index;
    if (cursor.has_revisited_) {
        cursor.revisit_ = position_at(entry.number + 1);
        if (!may_come_back(entry)) cursor.passed_.erase(entry.number);
    } else if (entry.number > cursor.position_.number_) {
        ahead[entry.number] = UINT32_MAX;
    } else {
        ahead.erase(ahead.begin(), ahead.upper_bound(entry.number));
        cursor.position_ = position_at(entry.number + 1);
        if (!cursor.takes_late_ && order_.size() == 0 && entry.number + 1 == ordered_.end())
            cursor.arrived_from_ = {};
    }
}

// At the first batch that a reader lacks, all that it lacks is moved to the front of the queue.
bool Deliveries::waits_for_refetch(Cursor& cursor, const DeliveryLog::Entry& entry,
                                   const ReplayFilter& filter) const {
    const auto find_needed = [&](const DeliveryLog::Entry& one) {
        const bool is_needed = may_come_back(one) && !is_there(one) &&
                               may_be_wanted(one, first_unread(cursor, one), filter) &&
                               !has_finished(one, filter);
        return is_needed ? refetch_.find(one.uid) : nullptr;
    };
    Refetch::Batch* const batch = find_needed(entry);
    if (batch == nullptr) return false;
    if (!std::exchange(cursor.has_told_wants_, true) || !batch->is_wanted) {
        std::uint64_t rank = 0;
        const std::uint64_t from = std::min(entry.number, cursor.position_.number_);
        for (const DeliveryLog::Entry& later : log_of(cursor.in_order_).entries())
            if (auto* const needed = later.number < from ? nullptr : find_needed(later))
                refetch_.want(*needed, rank++, now_);
    }
    // Before the first link nothing can have been offered. A durable reader would get the batch
    // later all the same, so passing it now would only cost the order that it has asked for.
    if (cursor.in_order_ && cursor.takes_late_ && !has_had_neighbour_ &&
        now_ < started_ + SyncState::kFailedAfter && !is_unread_expiring(cursor, filter))
        return true;
    // A neighbour that has it may yet turn up, but that hope is not worth a message.
    if (refetch_.is_waited_for(*batch, now_) &&
        !(refetch_.is_absent(*batch) && is_unread_expiring(cursor, filter)))
        return true;
    batch->is_passed = true;
    return false;
}

// Order is given up before messages are, so not if one that the reader wants is about to expire.
bool Deliveries::waits_for_earlier(const Cursor& cursor, const DeliveryLog::Entry& entry,
                                   const ReplayFilter& filter) const {
    if (!cursor.in_order_ || !look_back_ || cursor.reach.asked_at < look_back_->from) return false;
    const StoredBatch* const batch = batch_of(entry);
    return batch != nullptr &&
           order_.may_follow_fetched({batch->header.publisher, batch->header.epoch},
                                     batch->header.seq) &&
           !is_unread_expiring(cursor, filter, true);
}

// From the end, where the new messages are. One that the reader has asked for is copied instead if
// it `looks_back`, and then lasts kPatience longer.
bool Deliveries::is_unread_expiring(const Cursor& cursor, const ReplayFilter& filter,
                                    bool looks_back) const {
    const auto& all = log_of(cursor.in_order_).entries();
    const auto unread =
        std::ranges::lower_bound(all, cursor.position_.number_, {}, &DeliveryLog::Entry::number);
    const Instant soon = std::max(now_, cursor.reach.asked_at) + PublisherOrder::kReadTime;
    return std::any_of(all.rbegin(), std::make_reverse_iterator(unread), [&](const auto& later) {
        if (later.deadline > soon || batch_of(later) == nullptr ||
            !may_be_wanted(later, first_unread(cursor, later), filter))
            return false;
        if (!may_read_copy(cursor, later)) return is_there(later);
        return !looks_back || !keep_copy(later, cursor.reach.asked_at) ||
               later.deadline + PublisherOrder::kPatience <= soon;
    });
}

Start::Verdict Deliveries::judge(const DeliveryLog::Entry& entry, const Delivery& first,
                                 const Start& start) const {
    // Like any subscriber, a name gets the history that a new host fetches for the first time.
    const bool may_be_old = first.spared_at != Instant::max()
                                ? first.spared_at < start.began
                                : (start.is_shared || first.may_repeat) &&
                                      (entry.at < start.began || entry.predates_join);
    const Start::Verdict verdict =
        start.judge(first, may_be_old, core_.config.flood.clock_skew_max);
    // If it came as news, the time of its arrival has confirmed its date.
    const bool is_confirmed = verdict == Start::Verdict::history_by_date && !entry.predates_join;
    return is_confirmed ? Start::Verdict::history : verdict;
}

void Deliveries::wait(Cursor& cursor) const {
    cursor.waits_at_ = changes_;
    tick_at_ = tick_at_.value_or(now_ + kTick);
}

ReplayStep Deliveries::hand_over(const Cursor& cursor, const DeliveryLog::Entry& entry) const {
    ReplayStep step;
    step.batch = position_at(entry.number);
    step.follows_open = follows_open(cursor, entry);
    // What was fetched from a route comes late, but is as old.
    step.may_repeat = std::min(entry.number, entry.arrived_number) < cursor.doubts_to_ ||
                      (cursor.doubts_to_ != 0 && !entry.is_kept &&
                       batch_of(entry)->spared_at < cursor.reach.asked_at);
    if (step.may_repeat)
        entry.reread_to = std::max({entry.reread_to, cursor.doubts_to_, entry.number});
    // Batches that this reader has had may stand behind this one, where it may resume next.
    if (cursor.arrived_from_)
        entry.reread_to = std::max(entry.reread_to, cursor.arrived_from_.number_ + 1);
    if (!cursor.in_order_) return step;
    if (entry.first_read_at == 0) entry.first_read_at = ordered_.end();
    if (entry.is_kept) return step;
    const wire::BatchHeader& header = batch_of(entry)->header;
    step.place = {header.seq, header.flags, header.created_ms};
    if (cursor.has_revisited_) step.overtaken_at = position_at(entry.number + 1);
    if (const LateBatches::Late* const late = order_.late().find(entry.number)) {
        const std::uint64_t at = std::min(cursor.position_.number_, entry.number);
        late->read_at = {std::min(late->read_at.first, at), std::max(late->read_at.last, at)};
        step.overtaken_at = position_at(late->overtaken_at);
        step.is_ahead = at < entry.number;
        step.may_repeat |= late->place.is_fetched && entry.number <= cursor.ahead_.doubted_to;
    }
    return step;
}

ReplayStep Deliveries::step(Cursor& cursor, const ReplayFilter& filter, std::size_t& looks,
                            const Load& load) const {
    ReplayStep step;
    // A gap is held back while more may join it, so it does not count for the state.
    const auto state_behind_gap = [&] {
        const Gap gap = std::exchange(cursor.gap_, {});
        const ReplayState state = state_of(cursor);
        cursor.gap_ = gap;
        return state;
    };
    for (;; --looks) {
        follow_changes(cursor);
        if (state_behind_gap() != ReplayState::readable) break;
        if (looks == 0) return step;
        const DeliveryLog::Entry* const entry = next_entry(cursor, filter);
        if (entry == nullptr) continue;
        const bool has_unread = first_unread(cursor, *entry) < entry->message_count &&
                                (!entry->is_kept || entry->at >= cursor.kept_from_);
        if (has_unread && (waits_for_refetch(cursor, *entry, filter) ||
                           waits_for_earlier(cursor, *entry, filter))) {
            wait(cursor);
            break;
        }
        const bool is_declined = filter.takes_expired && retained_.is_held_over(entry->uid) &&
                                 !filter.takes_expired(entry->uid);
        if (has_unread && (is_declined || (!is_there(*entry) && !may_read_copy(cursor, *entry)))) {
            if (!note_missing(cursor, *entry, filter)) break;
        } else if (const Delivery* const first =
                       has_unread ? first_yielded(cursor, *entry, load) : nullptr) {
            if (cursor.gap_) break;
            using enum Start::Verdict;
            const auto verdict =
                filter.start == nullptr ? deliver : judge(*entry, *first, *filter.start);
            if (verdict == undecided && !is_unread_expiring(cursor, filter)) {
                wait(cursor);
                break;
            }
            step = hand_over(cursor, *entry);
            step.is_history_by_date = verdict == history_by_date;
            step.is_history = verdict == history || step.is_history_by_date;
            pass(cursor, *entry);
            --looks;
            return step;
        }
        pass(cursor, *entry);
        if (cursor.position_.number_ == entry->number + 1 && cursor.passed_.empty() &&
            !is_fetched_late(cursor, *entry))
            step.passed = entry->uid;
    }
    step.gap = std::exchange(cursor.gap_, {});
    return step;
}

Instant Deliveries::complete_since(Instant since, const ReplayFilter& filter) const {
    const auto& all = arrived_.entries();
    for (auto entry = all.rbegin(); entry != all.rend() && entry->at >= since; ++entry)
        if (!is_there(*entry) && !may_come_back(*entry) && may_be_wanted(*entry, 0, filter))
            since = entry->at;
    const std::uint64_t forgotten =
        arrived_.last_lost(arrived_.first_since(since), Instant::min(), filter.may_want);
    const DeliveryLog::Entry* const next =
        forgotten == 0 ? nullptr : arrived_.at_or_after(forgotten);
    return next == nullptr ? since : std::max(since, next->at);
}

// ---- time ---------------------------------------------------------------------------------------

void Deliveries::look_back(Instant now) {
    if (!order_.fetching_advanced_at()) return;
    // While the host joins, a reader can come before the statements of the routes that it reads.
    const Instant from = progress_.was_joining(now) ? started_ : now_;
    if (!look_back_) bytes_since_look_back_ = 0;
    look_back_ = {look_back_ ? look_back_->from : from, now};
}

// The quarter is that of PublisherOrder::patient_until().
bool Deliveries::is_crowded() const {
    const std::uint64_t quarter = core_.config.limits.store / 4;
    return bytes_since_look_back_ > quarter && store_.bytes() > 3 * quarter;
}

void Deliveries::end_look_back_if_due(Instant now) {
    if (const auto advanced_at = order_.fetching_advanced_at()) {
        const Instant due =
            std::max(*advanced_at, look_back_->asked_at) + PublisherOrder::kPatience;
        if (now < due && !is_crowded()) return;
        core_.count(Counter::order_given_up);
    }
    look_back_.reset();
    ++changes_;
}

void Deliveries::handle_timeout(Instant now) {
    now_ = now;
    order_.handle_timeout(now);
    retained_.keep_bound();
    if (look_back_) end_look_back_if_due(now);
    while (!copies_.empty() && copies_.begin()->first.first + PublisherOrder::kPatience <= now)
        copied_bytes_ -= copies_.extract(copies_.begin()).mapped().byte_count;
    if (tick_at_ && *tick_at_ <= now) {
        tick_at_.reset();
        ++changes_;
    }
}

Deliveries::Numbers Deliveries::give_up_expired(Instant now) {
    if (!awaits_any() || awaited_until_ > now) return {};
    Numbers numbers = awaited();
    refetch_.clear();
    ++late_batches_;
    arrived_.give_up_awaited();
    ordered_.give_up_awaited();
    return numbers;
}

void Deliveries::check_invariants() const {
    arrived_.check_invariants();
    ordered_.check_invariants();
    order_.check_invariants();
}

// ---- over a restart -----------------------------------------------------------------------------
// What was delivered, over a clean stop and the start behind it.

PastDeliveries Deliveries::save(Now now) const {
    PastDeliveries past;
    if (restarted_at_) past.restarted_ms = unix_ms(*restarted_at_, now);
    std::unordered_map<crypto::Uid, std::uint32_t, KeyedHash> places(arrived_.size(),
                                                                     KeyedHash{core_.hash_key});
    std::vector<const StoredBatch*> contents;
    for (const DeliveryLog::Entry& entry : arrived_.entries_with_forgotten()) {
        contents.push_back(retained_.is_on() ? batch_of(entry) : nullptr);
        PastDeliveries::Batch batch{entry.uid,
                                    entry.message_count,
                                    unix_ms(entry.at, now),
                                    unix_ms(entry.deadline, now),
                                    {},
                                    0,
                                    entry.is_displaced};
        batch.was_reread = entry.reread_to != 0;
        batch.topics.emplace();
        for (const TopicSummary::Item& item : entry.topics.items())
            batch.topics->push_back({item.pattern, static_cast<std::uint32_t>(item.number)});
        if (const StoredBatch* const stored = arrived_.batch_of(entry)) {
            batch.stream = {stored->header.publisher, stored->header.epoch};
            batch.seq = stored->header.seq;
        } else if (const Refetch::Batch* const awaited = refetch_.find(entry.uid)) {
            batch.stream = awaited->stream;
            batch.seq = awaited->seq;
        }
        places[entry.uid] = static_cast<std::uint32_t>(past.arrived.size());
        past.arrived.push_back(std::move(batch));
    }
    std::vector<std::uint64_t> numbers;
    const auto add_in_order = [&](const crypto::Uid& uid) {
        const auto place = places.extract(uid);
        if (place) past.ordered.push_back(place.mapped());
        return !place.empty();
    };
    for (const DeliveryLog::Entry& entry : ordered_.entries_with_forgotten()) {
        if (!add_in_order(entry.uid)) continue;
        numbers.push_back(entry.number);
        const LateBatches::Late* const late = order_.late().find(entry.number);
        PastDeliveries::Batch& batch = past.arrived[past.ordered.back()];
        batch.was_read_ahead = late != nullptr && late->read_at.first < entry.number;
        batch.was_reread |= entry.reread_to != 0;
    }
    std::size_t bytes = 0;
    for (const PublisherOrder::HeldBatch& held : order_.held()) {
        if (!add_in_order(held.uid)) continue;
        past.held.push_back(held);
        const StoredBatch* const batch = contents[past.ordered.back()];
        if (batch == nullptr || (bytes += batch->byte_count) > kHeldContentsMax) continue;
        past.held_contents.resize(past.held.size());
        past.held_contents.back() = to_portable(*batch);
    }
    past.late_batches = order_.late().save(numbers);
    return past;
}

void Deliveries::restore_kept(const PastDeliveries& past, Now now) {
    started_ = now_ = now.monotonic;
    std::map<std::pair<std::uint64_t, std::uint64_t>, const Shelf::Mark*> in_order;
    for (const auto& [uid, mark] : kept_.shelf().marks())
        if (kept_.shelf().find(uid) != nullptr) in_order[{mark.epoch, mark.number}] = &mark;
    for (const PastDeliveries::Batch& batch : past.arrived)
        if (const Shelf::Mark* const mark = kept_.shelf().mark_of(batch.uid))
            in_order.erase({mark->epoch, mark->number});
    // A time in the future is from a clock that has been set back since. The next one bounds it.
    std::vector<Instant> times;
    // NOLINTNEXTLINE(modernize-loop-convert): Clang 14 cannot compile views::reverse here
    for (auto next = in_order.rbegin(); next != in_order.rend(); ++next) {
        const Instant at = instant_of(next->second->delivered_ms, now);
        times.push_back(at <= now.monotonic ? at : times.empty() ? now.monotonic : times.back());
    }
    for (const auto& [number, mark] : in_order) {
        const Instant at = std::max(times.back(), last_added_to(arrived_));
        times.pop_back();
        DeliveryLog::Entry entry = entry_of_kept(kept_.shelf().find(mark->uid)->says, at, now);
        entry.is_displaced = entry.predates_join = true;
        entry.arrived_number = arrived_.end();
        if (!kept_.shelf().find(mark->uid)->is_message()) entry.topics = {};
        arrived_.restore(entry);
        ordered_.restore(entry);
    }
}

void Deliveries::restore(const PastDeliveries& past, bool has_neighbours, Now now) {
    if (past.restarted_ms != 0)
        restarted_at_ = std::min(instant_of(past.restarted_ms, now), now.monotonic);
    std::vector<DeliveryLog::Entry> entries;
    Instant last = last_added_to(arrived_);
    const std::uint64_t restored_end = arrived_.end() + past.arrived.size();
    for (const PastDeliveries::Batch& batch : past.arrived) {
        DeliveryLog::Entry& entry = entries.emplace_back();
        entry.uid = batch.uid;
        entry.slot = DeliveryLog::kNoSlot;
        entry.message_count = batch.message_count;
        last = std::max(last, std::min(instant_of(batch.delivered_ms, now), now.monotonic));
        entry.at = last;
        entry.is_displaced =
            batch.is_displaced || (batch.was_read_ahead && past.late_batches.empty());
        entry.is_kept = kept_.shelf().mark_of(batch.uid) != nullptr;
        entry.deadline = instant_of(batch.ends_ms, now);
        if (!entry.is_kept) entry.deadline = std::min(entry.deadline, now.monotonic + kLifetimeMax);
        entry.topics = PackedTopics(topics_of(batch));
        // In a stored entry without topics, a kept message seems to have ended at its delivery.
        if (const KeptMessage* const kept = kept_.find_delivered(batch.uid);
            kept != nullptr && !batch.topics) {
            entry.deadline = instant_of(kept->ends_ms(), now);
            entry.topics = PackedTopics(kept->topic);
        }
        entry.is_awaited = has_neighbours && batch.seq != 0 && entry.deadline > now.monotonic;
        entry.predates_join = true;
        entry.first_read_at = 1;  // as far as is known
        entry.reread_to = batch.was_reread ? restored_end : 0;
        entry.arrived_number = arrived_.end();
        entry.number = arrived_.restore(entry);
    }
    await(past, entries);
    last = last_added_to(ordered_);
    const std::uint64_t first = ordered_.end();
    const std::size_t passed = past.ordered.size() - past.held.size();
    for (const std::uint32_t place : std::span(past.ordered).first(passed)) {
        DeliveryLog::Entry entry = entries[place];
        last = std::max(last, entry.at);
        entry.at = last;
        const std::uint64_t number = ordered_.restore(entry);
        if (Refetch::Batch* const awaited = refetch_.find(entry.uid)) awaited->ordered = number;
        // A stored file without late batches has neither flags nor the time of signing.
        if (const PastDeliveries::Batch& batch = past.arrived[place];
            batch.seq != 0 && past.late_batches.empty())
            order_.late().note_by_seq(batch.stream, batch.seq, batch.delivered_ms, number);
    }
    if (!past.late_batches.empty()) order_.late().restore(past.late_batches, first);
    for (std::size_t i = 0; i < past.held.size(); ++i)
        order_.hold_again(past.held[i], entries[past.ordered[passed + i]], now.monotonic);
    for (std::size_t i = 0; i < std::min(past.held.size(), past.held_contents.size()); ++i)
        retain_restored(past.held_contents[i], entries[past.ordered[passed + i]], now.monotonic);
    refetch_.expect_offers(now.monotonic);
}

// The batch counts as having left the store at the stop, so the names that lack it take it.
void Deliveries::retain_restored(ByteView content, const DeliveryLog::Entry& entry, Instant now) {
    auto batch = from_portable(content, core_.network.id);
    if (!batch || batch->uid != entry.uid) return;
    batch->arrived_number = entry.number;
    batch->deadline = entry.deadline;
    batch->hops = batch->header.publisher == core_.self_id ? 0 : 1;
    retain(*batch, entry.deadline <= now);
}

void Deliveries::append_restored(const DeliveryLog::Entry& held, Instant now) {
    const DeliveryLog::Entry* const current = arrived_.at(held.number);
    DeliveryLog::Entry entry = current == nullptr ? held : *current;
    entry.first_read_at = 0;
    if (Refetch::Batch* const awaited = refetch_.find(entry.uid)) awaited->ordered = ordered_.end();
    ordered_.add(std::move(entry), now);
}

// Topics take turns, each from its newest batch. So if the store fills up, what stays away is what
// it would have evicted first.
void Deliveries::await(const PastDeliveries& past, const std::vector<DeliveryLog::Entry>& entries) {
    std::map<std::pair<crypto::NodeId, std::string>, std::uint64_t> counts;
    for (std::size_t i = entries.size(); i-- > 0;) {
        const DeliveryLog::Entry& entry = entries[i];
        if (!entry.is_awaited) continue;
        const PastDeliveries::Batch& batch = past.arrived[i];
        std::uint64_t rank = UINT64_MAX;
        for (const TopicSummary::Item& topic : entry.topics.items())
            rank = std::min(rank, counts[{batch.stream.publisher, topic.pattern}]++);
        refetch_.add({entry.uid, batch.stream, batch.seq, entry.deadline, entry.number, 0, rank});
        awaited_until_ = std::max(awaited_until_, entry.deadline);
    }
}

Deliveries::Numbers Deliveries::awaited() const {
    Numbers numbers;
    for (const auto& [uid, awaited] : refetch_.batches())
        numbers[awaited.stream].push_back(awaited.seq);
    for (auto& [stream, of_stream] : numbers) std::sort(of_stream.begin(), of_stream.end());
    return numbers;
}

std::map<StreamKey, Instant> Deliveries::first_ends_of_awaited() const {
    std::map<StreamKey, Instant> ends;
    for (const auto& [uid, awaited] : refetch_.batches()) {
        const Instant end = awaited.deadline;
        Instant& first = ends.try_emplace(awaited.stream, end).first->second;
        first = std::min(first, end);
    }
    return ends;
}

void Deliveries::remove_awaited(const StreamKey& stream, RangeSet& numbers) const {
    if (numbers.is_empty()) return;
    for (const auto& [uid, awaited] : refetch_.batches())
        if (awaited.stream == stream) numbers.remove(awaited.seq);
}

// They stay known, so that a wider filter does not deliver them again.
void Deliveries::stop_awaiting(const StreamKey& stream, const RangeSet& numbers) {
    if (numbers.is_empty()) return;
    for (const auto& [uid, awaited] : refetch_.batches()) {
        if (!numbers.contains(awaited.seq) || awaited.stream != stream) continue;
        arrived_.write_off(awaited.arrived);
        ordered_.write_off(awaited.ordered);
    }
}

bool Deliveries::find_again(StoredBatch& batch, Instant now) {
    const auto awaited = refetch_.take(batch, now);
    if (!awaited) return false;
    arrived_.find_again(awaited->arrived, batch);
    ordered_.find_again(awaited->ordered, batch);
    if (awaited->is_passed) ++late_batches_;
    ++changes_;
    return true;
}

// Otherwise a batch that is new here could be read before older ones that are about to come back,
// such as a job before the news that it is done.
void Deliveries::note_neighbour(Instant now) {
    order_.note_first_neighbour(now);
    if (std::exchange(has_had_neighbour_, true) || !awaits_any()) return;
    refetch_.expect_offers(now);
    ++late_batches_;
}

}  // namespace hearsay::gossip
