#include "daemon/gossip/messages/delivery/refetch.h"

#include <bit>
#include <utility>

namespace hearsay::gossip {

void Refetch::add(const Batch& batch) {
    const auto [added, is_new] = batches_.emplace(batch.uid, batch);
    if (!is_new || wire::route_of(batch.stream.epoch) != 0) return;
    Numbers& numbers = streams_[batch.stream];
    numbers.all.add(batch.seq);
    numbers.unoffered[batch.seq] = &added->second;
}

Refetch::Batch* Refetch::find(const crypto::Uid& uid) {
    const auto found = batches_.empty() ? batches_.end() : batches_.find(uid);
    return found == batches_.end() ? nullptr : &found->second;
}

std::optional<Refetch::Batch> Refetch::take(StoredBatch& stored, Instant now) {
    if (find(stored.uid) == nullptr) return std::nullopt;
    const Batch batch = batches_.extract(stored.uid).mapped();
    queue_.erase(turn_of(batch));
    if (const auto numbers = streams_.find(batch.stream); numbers != streams_.end()) {
        numbers->second.unoffered.erase(batch.seq);
        // Copies come newest first, so this restores the order in which they would have left.
        if (!batch.is_wanted) StoreShares::make_oldest(stored);
    }
    batch_size_ = std::max({stored.byte_count, batch_size_ / 4 * 3, kBatchSizeMin});
    advanced_at_ = now;
    quiet_since_.reset();
    if (batches_.empty()) clear();
    return batch;
}

void Refetch::clear() {
    has_rested_ = false;
    queue_.clear();
    streams_.clear();
    batches_.clear();
}

void Refetch::want(Batch& batch, std::uint64_t rank, Instant now) {
    if (batch.is_wanted && batch.rank <= rank) return;
    const bool is_queued = queue_.erase(turn_of(batch)) > 0;
    // A full store may have kept it from being asked for until now.
    if ((is_queued || has_rested_) && !batch.is_wanted) advanced_at_ = std::max(advanced_at_, now);
    if (!std::exchange(batch.is_wanted, true)) ++wanted_count_;
    batch.rank = rank;
    if (is_queued) queue_[turn_of(batch)] = &batch;
}

bool Refetch::is_waited_for(const Batch& batch, Instant now) const {
    if (batch.deadline <= now) return false;
    const wire::NumberRange number{batch.seq, batch.seq};
    if (now < offers_until_ || now < availability_.offered_at(batch.stream, number) + kGiveUpAfter)
        return true;
    return now < advanced_at_ + kGiveUpAfter && !is_absent(batch);
}

bool Refetch::is_absent(const Batch& batch) const {
    return holders_of(batch) == 0 &&
           !availability_.first_pending(batch.stream, {batch.seq, batch.seq});
}

RangeSet Refetch::copies_of(const StreamKey& key) const {
    RangeSet copies;
    for (const auto& [uid, batch] : batches_)
        if (!batch.is_wanted && batch.stream == key) copies.add(batch.seq);
    return copies;
}

bool Refetch::holds_back(std::size_t page_bytes) {
    const bool has_room = batches_.empty() || has_room_for_copies(page_bytes + batch_size_);
    has_rested_ |= !has_room;
    return !has_room;
}

// ---- who holds what -----------------------------------------------------------------------------

std::optional<std::uint64_t> Refetch::first_other(const StreamKey& key, std::uint64_t seq) const {
    const auto numbers = streams_.find(key);
    if (numbers == streams_.end()) return seq;
    const auto other = numbers->second.all.first_absent({seq, UINT64_MAX});
    return other ? std::optional(other->first) : std::nullopt;
}

void Refetch::note_offer(std::size_t slot, const StreamKey& key, wire::NumberRange range) {
    const auto found = streams_.find(key);
    if (found == streams_.end()) return;
    auto& [all, unoffered, held] = found->second;
    if (held[slot].range_count() >= batches_.size() + all.range_count() + kRangesMax) return;
    held[slot].add({std::max(range.first, all.lowest()), std::min(range.last, all.highest())});
    for (auto next = unoffered.lower_bound(range.first);
         next != unoffered.end() && next->first <= range.last; next = unoffered.erase(next))
        queue_[turn_of(*next->second)] = next->second;
}

void Refetch::withdraw_offer(std::size_t slot, const StreamKey& key, wire::NumberRange range) {
    if (const auto found = streams_.find(key); found != streams_.end())
        found->second.held[slot].remove(range);
}

void Refetch::forget_offers(std::size_t slot) {
    for (auto& [key, numbers] : streams_) numbers.held.erase(slot);
    stalled_ &= ~mask_of(slot);
}

void Refetch::add_expected(const StreamKey& key, LinkMask from, RangeSet& numbers) const {
    const auto found = streams_.find(key);
    if (found == streams_.end() || !has_work() || !has_room_for_copies(batch_size_)) return;
    for (const auto& [slot, held] : found->second.held)
        if ((from & mask_of(slot)) != 0)
            for (const auto& [first, last] : held) numbers.add({first, last});
}

LinkMask Refetch::holders_of(const Batch& batch) const {
    LinkMask holders = 0;
    if (const auto numbers = streams_.find(batch.stream); numbers != streams_.end())
        for (const auto& [slot, held] : numbers->second.held)
            if (held.contains(batch.seq)) holders |= mask_of(slot);
    return holders;
}

// ---- what is asked for --------------------------------------------------------------------------

// The reserve is for batches that turn out larger than those before them.
bool Refetch::has_room_for_copies(std::size_t bytes) const {
    const std::uint64_t limit = core_.config.limits.store;
    const std::uint64_t reserve = std::min<std::uint64_t>(limit / 4, kWantedWindow);
    return store_.bytes() + std::min<std::uint64_t>(bytes, limit / 2) + reserve <= limit;
}

Refetch::Window Refetch::next_window(const Sources& sources, bool is_repairing, Instant now) {
    Window window;
    std::size_t bytes = 0;
    const std::size_t copy_window = is_repairing || is_reader_waiting() ? 0 : kCopyWindow;
    for (auto next = queue_.begin(); next != queue_.end();) {
        Batch& batch = *next->second;
        LinkMask holders = holders_of(batch);
        if (holders == 0 || batch.deadline <= now) {
            if (batch.deadline > now) streams_.at(batch.stream).unoffered[batch.seq] = &batch;
            next = queue_.erase(next);
            continue;
        }
        bytes += batch_size_;
        const bool is_full =
            !window.empty() && bytes > (batch.is_wanted ? kWantedWindow : copy_window);
        holders &= sources.near | sources.far;
        if (is_full || holders == 0 || (!batch.is_wanted && !has_room_for_copies(bytes))) break;
        // Always the same one, since a second would send what waits in the queue of the first.
        for (const LinkMask better : {~stalled_, sources.near})
            if ((holders & better) != 0) holders &= better;
        window[static_cast<std::size_t>(std::countr_zero(holders))].push_back(&batch);
        ++next;
    }
    watch_progress(window, sources.backlogged, now);
    return window;
}

// One large batch can take longer than any patience, so its chunks count.
void Refetch::watch_progress(const Window& window, LinkMask backlogged, Instant now) {
    std::size_t chunks = 0;
    for (const auto& [slot, batches] : window)
        for (const Batch* const batch : batches)
            if (const StoredBatch* const begun = store_.find(batch->uid))
                chunks += begun->held_count;
    const bool has_advanced = chunks > std::exchange(chunks_held_, chunks);
    if (has_advanced) advanced_at_ = now;
    if (has_advanced || window.empty()) return quiet_since_.reset();
    quiet_since_ = quiet_since_.value_or(now);
    if (now - *quiet_since_ < kStalledAfter) return;
    quiet_since_.reset();
    for (const auto& [slot, batches] : window) {
        if ((backlogged & mask_of(slot)) != 0) continue;
        // If this one had stalled before, so have all other holders, and they get another turn.
        stalled_ = ((stalled_ & mask_of(slot)) == 0 ? stalled_ : 0) | mask_of(slot);
        for (const Batch* const batch : batches)
            withdraw_offer(slot, batch->stream, {batch->seq, batch->seq});
    }
}

}  // namespace hearsay::gossip
