#include "daemon/gossip/messages/deliveries.h"

#include <algorithm>
#include <utility>

#include "base/byte_io.h"
#include "base/insist.h"
#include "wire/limits.h"

namespace hearsay::gossip {
namespace {

void pass(ReplayPlace& place) {
    ++place.number;
    place.index = 0;
}

void note_missed(ReplayPlace& place, ReplayGap why, std::uint64_t messages) {
    if (place.gap == ReplayGap::none) place.gap = why;
    place.missed += messages;
}

std::uint64_t unix_ms(Instant at, Now now) {
    const std::int64_t ms = static_cast<std::int64_t>(now.wall.ms) +
                            (at - now.monotonic) / std::chrono::milliseconds(1);
    return static_cast<std::uint64_t>(std::max<std::int64_t>(ms, 0));
}

// Of a time that a file gives: at most a lifetime from now, whatever it says and the clock did.
Instant instant_of(std::uint64_t wall_ms, Now now) {
    constexpr std::int64_t kFar = wire::kLifetimeMsMax;
    constexpr std::int64_t kLongAgo = KeptMessage::kLifetimeMsMax;
    const auto ms = static_cast<std::int64_t>(wall_ms - now.wall.ms);
    return now.monotonic + std::chrono::milliseconds(std::clamp<std::int64_t>(ms, -kLongAgo, kFar));
}

// Its deadline has passed: who finds it gone has missed nothing.
DeliveryLog::Entry entry_of_kept(const crypto::Uid& uid, Instant at) {
    DeliveryLog::Entry entry;
    entry.uid = uid;
    entry.slot = DeliveryLog::kNoSlot;
    entry.message_count = 1;
    entry.at = entry.deadline = at;
    entry.is_kept = true;
    return entry;
}

Instant last_added_to(const DeliveryLog& log) {
    return log.size() == 0 ? Instant::min() : log.entries().back().at;
}

}  // namespace

void Deliveries::add(const StoredBatch& batch, std::size_t message_count, Stream& stream,
                     bool is_displaced, Instant now) {
    DeliveryLog::Entry entry;
    entry.uid = batch.uid;
    entry.slot = batch.slot;
    entry.generation = batch.generation;
    entry.message_count = static_cast<std::uint32_t>(message_count);
    entry.deadline = batch.deadline;
    entry.is_displaced = is_displaced;
    arrived_.add(entry, now);
    order_.add(stream, batch.header.seq, entry, now);
}

void Deliveries::add_kept(const crypto::Uid& uid, Instant now) {
    arrived_.add(entry_of_kept(uid, now), now);
    ordered_.add(entry_of_kept(uid, now), now);
}

void Deliveries::add_loss(std::uint64_t messages, Instant now) {
    Bytes name(8);
    ByteWriter(name).u64((id_ << 24) + arrived_.end());
    DeliveryLog::Entry entry;
    entry.uid = crypto::Uid::from(name);
    entry.slot = DeliveryLog::kNoSlot;
    entry.message_count =
        1 + static_cast<std::uint32_t>(std::min<std::uint64_t>(messages, 1 << 30));
    entry.deadline = now + std::chrono::milliseconds(wire::kLifetimeMsMax);
    arrived_.add(entry, now);
    ordered_.add(entry, now);
}

ReplayPlace Deliveries::begin(const ReplayStart& start, Instant now) const {
    constexpr Duration kLifetimeMax = std::chrono::milliseconds(wire::kLifetimeMsMax);
    const DeliveryLog& log = log_of(start.in_order);
    ReplayPlace place;
    place.log = id_;
    place.number = log.end();
    place.in_order = start.in_order;
    place.began = now;
    place.late_batches = late_batches_;
    if (start.after) {
        const DeliveryLog::Entry* const entry = log.find(start.after->uid);
        // What came behind it before a crash may have come again before it.
        const bool is_known = entry != nullptr && (entry->is_kept || !entry->is_displaced);
        place.number = is_known ? entry->number : 0;
        if (is_known) {  // whatever number was given, it is read no second time
            place.index = std::min(start.after->index, entry->message_count - 1) + 1;
            if (entry->is_displaced) place.gap = ReplayGap::restarted;
        } else {
            place.gap = ReplayGap::unknown_id;
            // The wall clock, by which `since` may be reckoned, may be behind after a start.
            place.kept_from =
                start.since ? std::min(now - *start.since, started_) : now - kLifetimeMax;
        }
    } else if (start.since) {
        const Instant since = now - *start.since;
        place.number = log.first_since(since);
        const bool has_forgotten =
            restarted_at_ && since < *restarted_at_ && now < *restarted_at_ + kLifetimeMax;
        if (has_forgotten) place.gap = ReplayGap::restarted;
    }
    return place;
}

bool Deliveries::has_more(const ReplayPlace& place) const {
    if (place.log != id_ || place.gap != ReplayGap::none) return true;
    const DeliveryLog& log = log_of(place.in_order);
    if (place.number >= log.end()) return false;
    if (!patient_until_) return true;
    const DeliveryLog::Entry* const entry = log.at_or_after(place.number);
    return entry == nullptr || !is_waited_for(*entry);
}

bool Deliveries::wants_kept(const DeliveryLog::Entry& entry, const ReplayFilter& wants) const {
    const KeptMessage* const message = kept_.find_delivered(entry.uid);
    const Shelf::Mark* const mark = kept_.shelf().mark_of(entry.uid);
    if (message == nullptr) return false;
    wire::BatchHeader header;
    header.epoch = mark->epoch;
    header.seq = mark->number;
    header.created_ms = message->created_ms;
    header.lifetime_ms = message->lifetime_ms;
    header.topic = message->topic;
    return wants({header, entry.uid});
}

const DeliveryLog::Entry* Deliveries::next(ReplayPlace& place, const ReplayFilter& wants,
                                           std::size_t& looks, ReplayStep& step) const {
    const DeliveryLog& log = log_of(place.in_order);
    if (place.log != id_) {
        // Of a network that this node has left, or of none: then nothing is missing.
        if (place.log != 0) place.gap = ReplayGap::restarted;
        place.log = id_;
        place.number = place.index = 0;
    }
    const DeliveryLog::Entry* found = nullptr;
    for (; found == nullptr; --looks) {
        if (looks == 0) return nullptr;
        const DeliveryLog::Entry* const entry = log.at_or_after(place.number);
        const std::uint64_t number = entry == nullptr ? log.end() : entry->number;
        if (number != place.number) {
            if (log.has_lost(place.number, place.began)) note_missed(place, ReplayGap::dropped, 0);
            place.number = number;
            place.index = 0;
        }
        if (entry == nullptr) break;
        const StoredBatch* const batch = log.batch_of(*entry);
        const bool has_unread = place.index < entry->message_count;
        if (has_unread && is_waited_for(*entry)) break;
        if (entry->is_loss())
            note_missed(place, ReplayGap::never_came, entry->message_count - 1);
        else if (has_unread && batch == nullptr && !entry->is_kept && entry->deadline > place.began)
            note_missed(
                place,
                entry->slot == DeliveryLog::kNoSlot ? ReplayGap::restarted : ReplayGap::dropped,
                entry->message_count - place.index);
        if (has_unread &&
            (entry->is_kept ? entry->at >= place.kept_from && wants_kept(*entry, wants)
                            : batch != nullptr && wants({batch->header, batch->uid})))
            found = entry;
        else
            pass(place);
    }
    step.gap = std::exchange(place.gap, ReplayGap::none);
    step.missed = std::exchange(place.missed, 0);
    return step.gap == ReplayGap::none ? found : nullptr;
}

void Deliveries::handle_timeout(Instant now) {
    order_.handle_timeout(now);
    if (patient_until_ && *patient_until_ <= now) patient_until_.reset();
    if (awaited_.empty() || awaited_until_ > now) return;
    awaited_.clear();
    arrived_.give_up_awaited();
    ordered_.give_up_awaited();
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
                                                                     awaited_.hash_function());
    for (const DeliveryLog::Entry& entry : arrived_.entries()) {
        PastDeliveries::Batch batch{entry.uid,
                                    entry.message_count,
                                    unix_ms(entry.at, now),
                                    unix_ms(entry.deadline, now),
                                    {},
                                    0,
                                    entry.is_displaced};
        const auto awaited = awaited_.find(entry.uid);
        if (const StoredBatch* const stored = arrived_.batch_of(entry)) {
            batch.stream = {stored->header.publisher, stored->header.epoch};
            batch.seq = stored->header.seq;
        } else if (awaited != awaited_.end()) {
            batch.stream = awaited->second.stream;
            batch.seq = awaited->second.seq;
        }
        places[entry.uid] = static_cast<std::uint32_t>(past.arrived.size());
        past.arrived.push_back(batch);
    }
    for (const DeliveryLog::Entry& entry : ordered_.entries()) {
        const auto place = places.find(entry.uid);
        if (place == places.end()) continue;
        past.ordered.push_back(place->second);
        places.erase(place);
    }
    // Those that are held back: nobody has read them in order.
    const auto held = static_cast<std::ptrdiff_t>(past.ordered.size());
    for (const auto& [uid, place] : places) past.ordered.push_back(place);
    std::sort(past.ordered.begin() + held, past.ordered.end(), [&](auto left, auto right) {
        const PastDeliveries::Batch& a = past.arrived[left];
        const PastDeliveries::Batch& b = past.arrived[right];
        return std::tie(a.stream, a.seq, left) < std::tie(b.stream, b.seq, right);
    });
    return past;
}

void Deliveries::restore_kept(const PastDeliveries& past, Now now) {
    started_ = now.monotonic;
    std::map<std::pair<std::uint64_t, std::uint64_t>, const Shelf::Mark*> in_order;
    for (const auto& [uid, mark] : kept_.shelf().marks())
        if (kept_.shelf().find(uid) != nullptr) in_order[{mark.epoch, mark.number}] = &mark;
    for (const PastDeliveries::Batch& batch : past.arrived)
        if (const Shelf::Mark* const mark = kept_.shelf().mark_of(batch.uid))
            in_order.erase({mark->epoch, mark->number});
    for (const auto& [number, mark] : in_order) {
        const Instant at = instant_of(mark->delivered_ms, now);
        DeliveryLog::Entry entry =
            entry_of_kept(mark->uid, std::clamp(at, last_added_to(arrived_), now.monotonic));
        entry.is_displaced = true;
        arrived_.restore(entry);
        ordered_.restore(entry);
    }
}

void Deliveries::restore(const PastDeliveries& past, bool has_neighbours, Now now) {
    if (past.restarted_ms != 0)
        restarted_at_ = std::min(instant_of(past.restarted_ms, now), now.monotonic);
    std::vector<DeliveryLog::Entry> entries;
    Instant last = last_added_to(arrived_);
    for (const PastDeliveries::Batch& batch : past.arrived) {
        DeliveryLog::Entry& entry = entries.emplace_back();
        entry.uid = batch.uid;
        entry.slot = DeliveryLog::kNoSlot;
        entry.message_count = batch.message_count;
        last = std::max(last, std::min(instant_of(batch.delivered_ms, now), now.monotonic));
        entry.at = last;
        entry.deadline = instant_of(batch.ends_ms, now);
        entry.is_displaced = batch.is_displaced;
        entry.is_kept = kept_.shelf().mark_of(batch.uid) != nullptr;
        entry.is_awaited = has_neighbours && batch.seq != 0 && entry.deadline > now.monotonic;
        const std::uint64_t number = arrived_.restore(entry);
        if (!entry.is_awaited) continue;
        awaited_[batch.uid] = {batch.stream, batch.seq, number, 0};
        awaited_until_ = std::max(awaited_until_, entry.deadline);
    }
    last = last_added_to(ordered_);
    for (const std::uint32_t place : past.ordered) {
        DeliveryLog::Entry entry = entries[place];
        last = std::max(last, entry.at);
        entry.at = last;
        const std::uint64_t number = ordered_.restore(entry);
        if (entry.is_awaited) awaited_[entry.uid].ordered = number;
    }
    if (!awaited_.empty()) patient_until_ = now.monotonic + kPatience;
}

std::map<StreamKey, std::vector<std::uint64_t>> Deliveries::awaited() const {
    std::map<StreamKey, std::vector<std::uint64_t>> numbers;
    for (const auto& [uid, awaited] : awaited_) numbers[awaited.stream].push_back(awaited.seq);
    for (auto& [stream, of_stream] : numbers) std::sort(of_stream.begin(), of_stream.end());
    return numbers;
}

void Deliveries::remove_awaited(const StreamKey& stream, RangeSet& numbers) const {
    if (numbers.is_empty()) return;
    for (const auto& [uid, awaited] : awaited_)
        if (awaited.stream == stream) numbers.remove(awaited.seq);
}

// They stay known, so that a wider filter does not deliver them again.
void Deliveries::stop_awaiting(const StreamKey& stream, const RangeSet& numbers) {
    if (numbers.is_empty()) return;
    for (const auto& [uid, awaited] : awaited_) {
        if (!numbers.contains(awaited.seq) || awaited.stream != stream) continue;
        arrived_.write_off(awaited.arrived);
        ordered_.write_off(awaited.ordered);
    }
}

bool Deliveries::find_again(const StoredBatch& batch, Instant now) {
    if (awaited_.empty()) return false;
    const auto awaited = awaited_.find(batch.uid);
    if (awaited == awaited_.end()) return false;
    arrived_.find_again(awaited->second.arrived, batch);
    ordered_.find_again(awaited->second.ordered, batch);
    awaited_.erase(awaited);
    if (!patient_until_) ++late_batches_;
    patient_until_ = now + kPatience;
    if (awaited_.empty()) patient_until_.reset();
    return true;
}

}  // namespace hearsay::gossip
