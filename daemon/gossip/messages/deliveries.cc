#include "daemon/gossip/messages/deliveries.h"

#include <algorithm>
#include <utility>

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

ReplayPlace Deliveries::begin(const ReplayStart& start, Instant now) const {
    constexpr Duration kLifetimeMax = std::chrono::milliseconds(wire::kLifetimeMsMax);
    const DeliveryLog& log = log_of(start.in_order);
    ReplayPlace place;
    place.log = id_;
    place.number = log.end();
    place.in_order = start.in_order;
    place.began = now;
    if (start.after) {
        const DeliveryLog::Entry* const entry = log.find(start.after->uid);
        // What came behind it before a crash may have come again before it.
        const bool is_known = entry != nullptr && !entry->is_displaced;
        place.number = is_known ? entry->number : 0;
        if (!is_known)
            place.gap = ReplayGap::unknown_id;
        else  // whatever number was given, it is read no second time
            place.index = std::min(start.after->index, entry->message_count - 1) + 1;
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

const StoredBatch* Deliveries::next(ReplayPlace& place, const ReplayFilter& wants,
                                    std::size_t& looks, ReplayStep& step) const {
    const DeliveryLog& log = log_of(place.in_order);
    if (place.log != id_) {
        // Of a network that this node has left, or of none: then nothing is missing.
        if (place.log != 0) place.gap = ReplayGap::restarted;
        place.log = id_;
        place.number = place.index = 0;
    }
    const StoredBatch* found = nullptr;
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
        if (has_unread && batch == nullptr && entry->deadline > place.began)
            note_missed(
                place,
                entry->slot == DeliveryLog::kNoSlot ? ReplayGap::restarted : ReplayGap::dropped,
                entry->message_count - place.index);
        if (has_unread && batch != nullptr && wants({batch->header, batch->uid}))
            found = batch;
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

}  // namespace hearsay::gossip
