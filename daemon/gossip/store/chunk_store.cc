#include "daemon/gossip/store/chunk_store.h"

#include <algorithm>
#include <bit>
#include <functional>

#include "base/insist.h"

namespace hearsay::gossip {
namespace {

// What a batch costs beside its chunks' bytes: header, signature, hashes, table entries.
constexpr std::size_t kBatchOverhead = 400;
constexpr std::size_t kChunkOverhead = 96;

// Of batches that have gone, so many more than are stored may wait in the order of deadlines.
constexpr std::size_t kGoneMax = 1024;

// A group of this size, about a hundred short messages, does not give way to its publisher's newest
// half. All such groups together take about 4 MiB at most (StoreShares::kGroupsMax).
constexpr std::uint64_t kQuietBytes = std::uint64_t{64} << 10;

}  // namespace

wire::Chunk StoredBatch::frame_without_path(std::uint16_t index) const {
    const StoredChunk& stored = chunks[index];
    wire::Chunk chunk;
    chunk.has_header = !(is_large() && index > 0);
    chunk.header = header;
    chunk.signature = signature;
    chunk.uid = uid;
    chunk.index = index;
    chunk.first_message = stored.first_message;
    chunk.lead = stored.lead;
    chunk.hops = hops;
    chunk.bytes = stored.bytes;
    return chunk;
}

wire::Chunk StoredBatch::frame(std::uint16_t index, bool has_short_path, PathSpace& path) const {
    wire::Chunk chunk = frame_without_path(index);
    chunk.path = tree.path(index, path);
    if (has_short_path && !chunk.has_header)
        chunk.path = chunk.path.first(std::min(chunk.path.size(), wire::short_path_size(index)));
    return chunk;
}

ChunkStore::ChunkStore(std::uint64_t bytes_max, const crypto::ShortHashKey& hash_key)
    : bytes_max_(bytes_max),
      hash_key_(hash_key),
      by_uid_(16, {&slots_, {hash_key}}, {&slots_}),
      shares_(bytes_max, hash_key) {}

StoredBatch* ChunkStore::find(const crypto::Uid& uid) {
    if (found_last_ != nullptr && found_last_->uid == uid) return found_last_;
    const auto found = by_uid_.find(uid);
    found_last_ = found == by_uid_.end() ? nullptr : slots_[*found].batch.get();
    return found_last_;
}

StoredBatch* ChunkStore::find(const ChunkRef& ref) {
    if (ref.slot >= slots_.size()) return nullptr;
    const Slot& slot = slots_[ref.slot];
    return slot.generation == ref.generation ? slot.batch.get() : nullptr;
}

StoredBatch& ChunkStore::add(const wire::BatchHeader& header, const crypto::Uid& uid,
                             const crypto::Signature& signature, const crypto::Hash& root,
                             Instant deadline) {
    INSIST(!by_uid_.contains(uid));
    if (free_.empty()) {
        free_.push_back(static_cast<std::uint32_t>(slots_.size()));
        slots_.emplace_back();
    }
    if (spares_.empty()) spares_.push_back(std::make_unique<StoredBatch>());
    Slot& slot = slots_[free_.back()];
    slot.batch = std::move(spares_.back());
    spares_.pop_back();
    StoredBatch& batch = *slot.batch;
    batch.slot = free_.back();
    batch.generation = slot.generation;
    free_.pop_back();
    batch.topic = header.topic;
    batch.header = header;
    batch.header.topic = batch.topic;
    batch.uid = uid;
    batch.signature = signature;
    batch.tree = crypto::PartialTree(header.chunk_count, root);
    batch.chunks.assign(header.chunk_count, {});
    batch.held_count = 0;
    batch.forbidden.clear();
    batch.hops = 0;
    batch.first_from = 0;
    batch.is_routed = batch.is_held_back = false;
    batch.is_urgent = batch.is_history = batch.is_age_known = false;
    batch.spared_at = Instant::max();
    batch.own_messages = 0;
    batch.arrived_number = batch.ordered_number = 0;
    batch.deferred_for = 0;
    const TopicKey key = key_of_topic(batch.topic);
    const auto name =
        std::bit_cast<std::array<std::uint8_t, 4>>(batch.is_mixed() ? key.family : key.topic);
    batch.topic_hash = static_cast<std::uint16_t>(crypto::short_hash(hash_key_, name));
    batch.letter_size = 0;
    batch.stored_at = Instant::max();
    batch.deadline = deadline;
    batch.byte_count =
        kBatchOverhead + kChunkOverhead * header.chunk_count + batch.tree.byte_count();
    bytes_ += batch.byte_count;
    by_uid_.insert(batch.slot);
    due_.push_back({deadline, batch.slot, batch.generation});
    std::push_heap(due_.begin(), due_.end(), std::greater<>());
    shares_.add(batch);
    return batch;
}

bool ChunkStore::add_chunk(StoredBatch& batch, const wire::Chunk& chunk, Bytes bytes) {
    StoredChunk& stored = batch.chunks[chunk.index];
    if (stored.is_held) return false;
    stored.is_held = true;
    stored.bytes = std::move(bytes);
    stored.first_message = chunk.first_message;
    stored.lead = chunk.lead;
    batch.byte_count += stored.bytes.size();
    bytes_ += stored.bytes.size();
    shares_.grow(batch, stored.bytes.size());
    ++batch.held_count;
    return true;
}

void ChunkStore::note_topics(StoredBatch& batch) {
    // The first is part of kBatchOverhead.
    const std::size_t bytes = (batch.topics.size() - 1) * sizeof(StoreShares::TopicBytes);
    batch.byte_count += bytes;
    bytes_ += bytes;
    shares_.grow(batch, bytes);
    StoreShares::note_topics(batch);
}

void ChunkStore::remove(StoredBatch& batch) {
    found_last_ = nullptr;
    by_uid_.erase(batch.slot);
    bytes_ -= batch.byte_count;
    shares_.remove(batch);
    Slot& slot = slots_[batch.slot];
    ++slot.generation;
    free_.push_back(batch.slot);
    batch.chunks.clear();
    batch.topics.clear();
    if (batch.is_mixed()) batch.topics.shrink_to_fit();
    if (spares_.size() < kSparesMax)
        spares_.push_back(std::move(slot.batch));
    else
        slot.batch.reset();
    forget_gone();
}

// Afterwards what is on top is stored. Most leave by their deadline, when they are there.
void ChunkStore::forget_gone() {
    const auto is_gone = [&](const Due& due) { return !is_stored(due); };
    if (due_.size() > 2 * size() + kGoneMax) {
        std::erase_if(due_, is_gone);
        std::make_heap(due_.begin(), due_.end(), std::greater<>());
    }
    while (!due_.empty() && is_gone(due_.front())) {
        std::pop_heap(due_.begin(), due_.end(), std::greater<>());
        due_.pop_back();
    }
}

RemovedBatch ChunkStore::removal_of(const StoredBatch& batch, bool is_expired) {
    const wire::BatchHeader& header = batch.header;
    // The age of a flooded batch is estimated from wall clocks. If one of them has been set, the
    // date would be too early, and a neighbour would take a loss for history.
    const Instant published_by =
        wire::route_of(header.epoch) == 0 ? batch.stored_at : batch.published_by();
    return {header.publisher, header.epoch, header.seq,     header.kind,
            batch.is_whole(), is_expired,   batch.deadline, published_by};
}

void ChunkStore::give_up(StoredBatch& batch, std::vector<RemovedBatch>& removed) {
    removed.push_back(removal_of(batch, false));
    remove(batch);
}

void ChunkStore::evict(const StoredBatch& keep, std::vector<RemovedBatch>& removed) {
    while (bytes_ > bytes_max_) {
        StoredBatch* out = shares_.next_out(keep);
        if (out == nullptr) return;
        if (StoreShares::spare(*out) || StoreShares::spare_held_back(*out, keep)) continue;
        removed.push_back(removal_of(*out, false));
        if (on_leaving) on_leaving(*out, false);
        remove(*out);
    }
}

void ChunkStore::expire(Instant now, std::vector<RemovedBatch>& removed) {
    while (!due_.empty() && due_.front().deadline <= now) {
        StoredBatch& batch = at(due_.front().slot);
        removed.push_back(removal_of(batch, true));
        if (on_leaving) on_leaving(batch, true);
        remove(batch);
    }
}

std::optional<Instant> ChunkStore::next_deadline() const {
    if (due_.empty()) return std::nullopt;
    return due_.front().deadline;
}

std::uint64_t ChunkStore::room_of(const StoredBatch& batch) const {
    const std::uint64_t own = batch.place.share->bytes;
    return std::max(own + bytes_max_ - std::min(bytes_, bytes_max_), (own + shares_.largest()) / 2);
}

void ChunkStore::forget_link(std::size_t link) {
    const LinkMask others = ~mask_of(link);
    for (const std::uint32_t slot : by_uid_)
        for (StoredChunk& chunk : at(slot).chunks) {
            chunk.held_by &= others;
            chunk.queued_for &= others;
            chunk.wanted_by &= others;
        }
}

void ChunkStore::check_invariants() const {
    std::uint64_t bytes = 0;
    for (const std::uint32_t slot : by_uid_) {
        const StoredBatch& batch = *slots_[slot].batch;
        INSIST(batch.slot == slot && by_uid_.find(batch.uid) == by_uid_.find(slot));
        INSIST(batch.chunks.size() == batch.header.chunk_count);
        std::size_t held = 0;
        for (const StoredChunk& chunk : batch.chunks) held += chunk.is_held ? 1 : 0;
        INSIST(held == batch.held_count);
        bytes += batch.byte_count;
    }
    INSIST(bytes == bytes_ && shares_.check_invariants() == bytes_);
    const auto stored = [&](const Due& due) { return is_stored(due); };
    INSIST(static_cast<std::size_t>(std::count_if(due_.begin(), due_.end(), stored)) == size());
    INSIST(due_.empty() || stored(due_.front()));
    INSIST(std::is_heap(due_.begin(), due_.end(), std::greater<>()));
}

// ---- publishers' shares -------------------------------------------------------------------------

void StoreShares::add(StoredBatch& batch) {
    const crypto::NodeId& publisher = batch.header.publisher;
    const auto [found, is_new] = shares_.try_emplace(publisher);
    Share& share = found->second;
    if (is_new) {
        share.publisher = publisher;
        share.number = next_number_--;
        order_.emplace(std::pair(share.step, share.number), &share);
    }
    GroupKey key{static_cast<std::uint8_t>(std::bit_width(batch.header.lifetime_ms)),
                 batch.topic_hash};
    if (share.groups.size() >= kGroupsMax && !share.groups.contains(key)) key.topic = 0;
    batch.added_before = std::exchange(share.added, share.added + batch.byte_count);
    link(batch, share, key);
    reorder(share);
}

void StoreShares::link(StoredBatch& batch, Share& share, GroupKey key) {
    Group& group = share.groups.try_emplace(key, Group{key}).first->second;
    batch.place = {&share, &group, group.newest, nullptr};
    (group.newest != nullptr ? group.newest->place.newer : group.oldest) = &batch;
    group.newest = &batch;
    group.bytes += batch.byte_count;
    if (batch.is_held_back) group.held_back_bytes += batch.byte_count;
    share.bytes += batch.byte_count;
}

void StoreShares::grow(const StoredBatch& batch, std::size_t bytes) {
    batch.place.share->bytes += bytes;
    batch.place.share->added += bytes;
    batch.place.group->bytes += bytes;
    reorder(*batch.place.share);
}

void StoreShares::note_topics(const StoredBatch& batch) {
    if (BusyTopics* const topics = batch.place.share->topics.get())
        for (const auto& [key, bytes] : batch.topics) topics->add(key, bytes);
}

bool StoreShares::spare(StoredBatch& batch) {
    Share& share = *batch.place.share;
    const GroupKey from = batch.place.group->key;
    const bool is_among_its_own = from.topic != 0 && !batch.is_mixed();
    if (is_among_its_own || batch.topics.empty() || share.bytes < kSparedFrom) return false;
    if (share.topics == nullptr) {
        share.topics = std::make_unique<BusyTopics>();
        for (const auto& [key, group] : share.groups)
            for (const StoredBatch* each = group.oldest; each != nullptr; each = each->place.newer)
                note_topics(*each);
    }
    unsigned tier = 0;
    for (const TopicBytes& each : batch.topics)
        tier = std::max(tier, share.topics->steps_below_busiest(each.key));
    if (tier <= from.tier) return false;
    unlink(batch);
    link(batch, share, {from.lifetime_class, 0, static_cast<std::uint8_t>(tier)});
    return true;
}

void StoreShares::hold_back(StoredBatch& batch, bool is_held_back) {
    if (!is_held_back && !batch.is_held_back) return;
    Share& share = *batch.place.share;
    const GroupKey key = batch.place.group->key;
    unlink(batch);
    batch.is_held_back = is_held_back;
    link(batch, share, key);
}

bool StoreShares::spare_held_back(StoredBatch& batch, const StoredBatch& keep) {
    const Group& group = *batch.place.group;
    if (!batch.is_held_back || 2 * group.held_back_bytes + keep.byte_count >= group.bytes)
        return false;
    hold_back(batch, true);  // as the newest
    return true;
}

void StoreShares::make_oldest(StoredBatch& batch) {
    batch.added_before = 0;
    Place& place = batch.place;
    if (place.older == nullptr) return;
    place.older->place.newer = place.newer;
    (place.newer != nullptr ? place.newer->place.older : place.group->newest) = place.older;
    place.older = nullptr;
    place.newer = std::exchange(place.group->oldest, &batch);
    place.newer->place.older = &batch;
}

void StoreShares::unlink(StoredBatch& batch) {
    const Place place = std::exchange(batch.place, {});
    Share& share = *place.share;
    Group& group = *place.group;
    (place.older != nullptr ? place.older->place.newer : group.oldest) = place.newer;
    (place.newer != nullptr ? place.newer->place.older : group.newest) = place.older;
    group.bytes -= batch.byte_count;
    if (batch.is_held_back) group.held_back_bytes -= batch.byte_count;
    if (group.oldest == nullptr) share.groups.erase(GroupKey(group.key));
    share.bytes -= batch.byte_count;
}

void StoreShares::remove(StoredBatch& batch) {
    Share& share = *batch.place.share;
    unlink(batch);
    if (share.bytes < kSparedFrom / 2) share.topics.reset();
    if (share.topics != nullptr)
        for (const auto& [key, bytes] : batch.topics) share.topics->remove(key, bytes);
    reorder(share);
    if (!share.groups.empty()) return;
    order_.erase({share.step, share.number});
    shares_.erase(crypto::NodeId(share.publisher));
}

void StoreShares::reorder(Share& share) {
    const std::uint64_t step = share.bytes / step_size_;
    if (step == share.step) return;
    auto node = order_.extract({share.step, share.number});
    node.key().first = share.step = step;
    order_.insert(std::move(node));
}

StoredBatch* StoreShares::next_out(const StoredBatch& keep) const {
    for (auto most = order_.rbegin(); most != order_.rend(); ++most)
        if (StoredBatch* const out = next_out_of(*most->second, keep)) return out;
    return nullptr;
}

StoredBatch* StoreShares::next_out_of(const Share& share, const StoredBatch& keep) {
    std::array<std::uint64_t, 33> class_bytes{};  // by the width of 32 bits
    std::array<std::array<std::uint64_t, BusyTopics::kQuietnessMax + 1>, 33> tier_bytes{};
    for (const auto& [key, group] : share.groups) {
        class_bytes[key.lifetime_class] += group.bytes;
        tier_bytes[key.lifetime_class][key.tier] += group.bytes;
    }
    StoredBatch* out = nullptr;
    std::array<std::uint64_t, 4> most{};
    for (const auto& [key, group] : share.groups) {
        StoredBatch* const oldest = group.oldest == &keep ? keep.place.newer : group.oldest;
        if (oldest == nullptr) continue;
        const bool gives_way =
            group.bytes > kQuietBytes && share.added - oldest->added_before > share.bytes / 2;
        const std::array size{std::uint64_t{gives_way}, class_bytes[key.lifetime_class],
                              tier_bytes[key.lifetime_class][key.tier], group.bytes};
        if (size <= most) continue;
        most = size;
        out = oldest;
    }
    return out;
}

std::uint64_t StoreShares::check_invariants() const {
    INSIST(order_.size() == shares_.size());
    std::uint64_t all = 0;
    for (const auto& [publisher, share] : shares_) {
        INSIST(order_.at({share.step, share.number}) == &share && share.publisher == publisher);
        INSIST(share.step == share.bytes / step_size_ && !share.groups.empty());
        std::uint64_t bytes = 0;
        for (const auto& [key, group] : share.groups) {
            const std::uint64_t before = bytes;
            const StoredBatch* last = nullptr;
            for (const StoredBatch* batch = group.oldest; batch != nullptr;
                 batch = batch->place.newer) {
                INSIST(batch->place.share == &share && batch->place.group == &group);
                INSIST(batch->place.older == last && batch->header.publisher == publisher);
                bytes += batch->byte_count;
                last = batch;
            }
            INSIST(last != nullptr && group.newest == last && group.bytes == bytes - before);
        }
        INSIST(share.bytes == bytes);
        all += bytes;
    }
    return all;
}

// ---- encodings ----------------------------------------------------------------------------------

ByteView ChunkEncodings::get(wire::Codec& codec, const StoredBatch& batch, std::uint16_t index,
                             bool has_short_path) {
    const ChunkRef ref = batch.ref(index);
    Place& place = places_[(ref.slot * 31U + index) % kPlaces];
    if (place.codec == codec.id() && place.ref == ref && place.has_short_path == has_short_path)
        return place.bytes;
    StoredBatch::PathSpace path;
    const std::size_t size = codec.encode(batch.frame(index, has_short_path, path), encoded_);
    place.bytes.assign(encoded_.begin(), encoded_.begin() + static_cast<std::ptrdiff_t>(size));
    place.ref = ref;
    place.codec = codec.id();
    place.has_short_path = has_short_path;
    return place.bytes;
}

}  // namespace hearsay::gossip
