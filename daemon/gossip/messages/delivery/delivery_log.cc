#include "daemon/gossip/messages/delivery/delivery_log.h"

#include <algorithm>

#include "base/insist.h"
#include "crypto/hash.h"

namespace hearsay::gossip {

void DeliveryLog::add(Entry entry, Instant now) {
    entry.number = end_++;
    awaited_count_ += entry.is_awaited ? 1 : 0;
    entry.at = entries_.empty() ? now : std::max(now, entries_.back().at);
    entries_.push_back(std::move(entry));
    if (on_placed) on_placed(entries_.back());
    while (entries_.size() > kRemembered) {
        const auto oldest = entries_.begin() + (entries_.front().number == last_restored_ ? 1 : 0);
        if (!forget(*oldest, now)) break;
        entries_.erase(oldest);
    }
    // One that lives long keeps those behind it from being forgotten above.
    if (entries_.size() <= 2 * (store_.size() + awaited_count_ + kept_count_ + kRemembered)) return;
    const std::uint64_t kept_from = end_ - std::min<std::uint64_t>(kRemembered, end_);
    std::erase_if(entries_,
                  [&](const Entry& old) { return old.number < kept_from && forget(old, now); });
    const auto is_outside_store = [&](const Entry& one) {
        return one.is_kept || (has_copy && has_copy(one));
    };
    kept_count_ = static_cast<std::size_t>(std::ranges::count_if(entries_, is_outside_store));
}

std::uint64_t DeliveryLog::restore(Entry entry) {
    last_restored_ = entry.number = end_++;
    awaited_count_ += entry.is_awaited ? 1 : 0;
    return entries_.emplace_back(std::move(entry)).number;
}

void DeliveryLog::find_again(std::uint64_t number, const StoredBatch& batch) {
    const auto found = std::lower_bound(
        entries_.begin(), entries_.end(), number,
        [](const Entry& entry, std::uint64_t wanted) { return entry.number < wanted; });
    if (found == entries_.end() || found->number != number) return;
    found->slot = batch.slot;
    found->generation = batch.generation;
    found->is_awaited = false;
    awaited_count_ -= std::min<std::size_t>(awaited_count_, 1);
    if (on_placed) on_placed(*found);
}

void DeliveryLog::write_off(std::uint64_t number) {
    const auto found = std::ranges::lower_bound(entries_, number, {}, &Entry::number);
    if (found == entries_.end() || found->number != number) return;
    found->is_awaited = false;
    found->deadline = found->at;
    found->topics = {};
}

// Whether it may go; notes what is lost with it.
bool DeliveryLog::forget(const Entry& entry, Instant now) {
    if (entry.number == last_restored_) return false;
    if (entry.is_kept ? is_held_(entry.uid) : batch_of(entry) != nullptr) return false;
    if ((entry.is_awaited && entry.deadline > now) || (has_copy && has_copy(entry))) return false;
    TopicSummary& lost = entry.deadline > now ? evicted_ : expired_;
    for (const TopicSummary::Item& topic : entry.topics.items())
        lost.add_aging(topic.pattern, kForgottenPatternsMax, entry.number, entry.deadline);
    return true;
}

std::uint64_t DeliveryLog::last_lost(std::uint64_t number, Instant began,
                                     const std::function<bool(std::string_view)>& may_want) const {
    std::uint64_t last = 0;
    for (const TopicSummary* const lost : {&evicted_, &expired_})
        for (const TopicSummary::Item& item : lost->items())
            if (item.number >= std::max(number, last) && item.deadline > began &&
                (!may_want || may_want(item.pattern)))
                last = item.number;
    return last;
}

std::vector<DeliveryLog::Entry> DeliveryLog::entries_with_forgotten() const {
    std::vector<Entry> all(entries_.begin(), entries_.end());
    for (const TopicSummary* const lost : {&evicted_, &expired_})
        for (const TopicSummary::Item& item : lost->items()) {
            // Its name is the same in the logs of both orders.
            const crypto::Hash name = crypto::blake2b(
                {bytes_of(lost == &evicted_ ? "evicted " : "expired "), bytes_of(item.pattern)});
            Entry entry{item.number, crypto::Uid::from(name.view().first(crypto::Uid::kSize)),
                        kNoSlot};
            entry.message_count = 1;
            entry.deadline = item.deadline;
            entry.topics = PackedTopics(item.pattern);
            const auto next = std::ranges::upper_bound(all, item.number, {}, &Entry::number);
            entry.at = next == all.end() ? entries_.back().at : next->at;
            all.insert(next, std::move(entry));
        }
    return all;
}

const DeliveryLog::Entry* DeliveryLog::at_or_after(std::uint64_t number) const {
    const auto found = std::lower_bound(
        entries_.begin(), entries_.end(), number,
        [](const Entry& entry, std::uint64_t wanted) { return entry.number < wanted; });
    return found == entries_.end() ? nullptr : &*found;
}

const DeliveryLog::Entry* DeliveryLog::find(const crypto::Uid& uid) const {
    const auto found = std::find_if(entries_.rbegin(), entries_.rend(),
                                    [&](const Entry& entry) { return entry.uid == uid; });
    return found == entries_.rend() ? nullptr : &*found;
}

std::uint64_t DeliveryLog::first_since(Instant since) const {
    const auto found =
        std::lower_bound(entries_.begin(), entries_.end(), since,
                         [](const Entry& entry, Instant wanted) { return entry.at < wanted; });
    return found == entries_.begin() ? 0 : std::prev(found)->number + 1;
}

void DeliveryLog::check_invariants() const {
    for (std::size_t i = 1; i < entries_.size(); ++i)
        INSIST(entries_[i - 1].number < entries_[i].number && entries_[i - 1].at <= entries_[i].at);
    INSIST(entries_.empty() || entries_.back().number < end_);
}

}  // namespace hearsay::gossip
