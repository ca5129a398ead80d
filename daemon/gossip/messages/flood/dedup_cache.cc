#include "daemon/gossip/messages/flood/dedup_cache.h"

#include <algorithm>
#include <bit>
#include <limits>
#include <span>

#include "base/byte_io.h"
#include "base/insist.h"

namespace hearsay::gossip {
namespace {

constexpr std::size_t kBucketsAtStart = 8;
constexpr std::uint8_t kMany = std::numeric_limits<std::uint8_t>::max();

// Bit i: marks[i] is free. Without branches, whose misprediction would wait for the cache miss.
unsigned free_slots(std::span<const std::uint64_t> marks) {
    unsigned bits = 0;
    for (std::size_t i = 0; i < marks.size(); ++i) bits |= unsigned{marks[i] == 0} << i;
    return bits;
}

constexpr std::size_t kMask = ExpiryWheel::kTicks - 1;
static_assert(std::has_single_bit(ExpiryWheel::kTicks));
static_assert(ExpiryWheel::kTick == std::chrono::seconds(1));

std::int64_t tick_passed_by(Instant at) {
    return std::chrono::floor<std::chrono::seconds>(at.time_since_epoch()).count();
}

std::int64_t tick_not_before(Instant at) {
    return std::chrono::ceil<std::chrono::seconds>(at.time_since_epoch()).count();
}

Instant start_of(std::int64_t tick) {
    return Instant(std::chrono::seconds(std::min(tick, tick_passed_by(Instant::max()))));
}

}  // namespace

DedupCache::DedupCache(Limits limits, const crypto::ShortHashKey& hash_key)
    : limits_(limits), hash_key_(hash_key), buckets_(kBucketsAtStart) {
    INSIST(limits.entries_max > 0);
    INSIST(limits.entries_max <= std::size_t{1} << 30);  // slots are 32 bits in the wheel
}

bool DedupCache::contains(const crypto::Uid& uid) const { return holds(key_of(uid)); }

bool DedupCache::insert(const crypto::Uid& uid, Instant expires_at, Instant now) {
    expire(now);
    const Key key = key_of(uid);
    if (holds(key)) return false;
    if (size_ == limits_.entries_max) evict();
    if (is_crowded(size_ + 1, buckets_.size())) grow();
    wheel_.add({uid, place(key)}, expires_at);
    ++size_;
    return true;
}

void DedupCache::expire(Instant now) {
    while (const auto slot = wheel_.take_due(now)) erase(*slot);
}

std::size_t DedupCache::memory() const {
    return buckets_.capacity() * sizeof(Bucket) + wheel_.memory();
}

// At 4/5 about one entry in seven lies outside its home.
bool DedupCache::is_crowded(std::size_t entries, std::size_t buckets) {
    return entries > buckets * kSlots * 4 / 5;
}

// The mark adds what the hash does not say: entries that meet in a bucket share their highest
// bits of it. Being a sum with the keyed hash, no choice of uids makes marks alike but by chance.
DedupCache::Key DedupCache::key_of(const crypto::Uid& uid) const {
    const std::uint64_t hash = crypto::short_hash(hash_key_, uid.view());
    return {hash, std::max<std::uint64_t>(1, hash + ByteReader(uid.view()).u64())};
}

// Monotone in the hash (Lemire 2019), and free of division for any number of buckets.
std::size_t DedupCache::home_of(std::uint64_t hash) const {
    return static_cast<std::size_t>(((hash >> 32) * buckets_.size()) >> 32);
}

std::size_t DedupCache::after(std::size_t bucket) const {
    return bucket + 1 == buckets_.size() ? 0 : bucket + 1;
}

void DedupCache::prefetch(std::size_t bucket) const { __builtin_prefetch(&buckets_[bucket]); }

bool DedupCache::holds(const Key& key) const {
    std::size_t at = home_of(key.hash);
    // Once around at most: entries that stayed while others left can have passed every bucket.
    for (std::size_t left = buckets_.size(); left > 0; --left, at = after(at)) {
        const Bucket& bucket = buckets_[at];
        bool is_here = false;
        for (const std::uint64_t mark : bucket.marks) is_here |= mark == key.mark;
        if (is_here) return true;
        if (bucket.passed == 0) return false;
    }
    return false;
}

// Returns the slot: kSlots * bucket + index. Precondition: a slot is free.
std::uint32_t DedupCache::place(const Key& key) {
    std::uint8_t distance = 0;
    for (std::size_t at = home_of(key.hash);; at = after(at), ++distance) {
        Bucket& bucket = buckets_[at];
        const unsigned free = free_slots(bucket.marks);
        if (free != 0) {
            const auto index = static_cast<std::size_t>(std::countr_zero(free));
            bucket.marks[index] = key.mark;
            bucket.distances[index] = distance;
            return static_cast<std::uint32_t>(at * kSlots + index);
        }
        // 255 full buckets in a row at 4/5 full: no key of a working hash does that.
        INSIST(distance < kMany);
        if (bucket.passed < kMany) ++bucket.passed;
    }
}

// A bucket passed by so many that they were not counted stays passed: a look may go one bucket
// too far, never stop one too early.
void DedupCache::erase(std::size_t slot) {
    std::size_t at = slot / kSlots;
    buckets_[at].marks[slot % kSlots] = 0;
    for (std::size_t left = buckets_[at].distances[slot % kSlots]; left > 0; --left) {
        at = at == 0 ? buckets_.size() - 1 : at - 1;
        if (buckets_[at].passed < kMany) --buckets_[at].passed;
    }
    --size_;
}

void DedupCache::evict() {
    erase(wheel_.take_earliest());
    ++evicted_live_;
    if (size_ > 0) prefetch(wheel_.peek_earliest() / kSlots);  // the next to go
}

void DedupCache::grow() {
    const std::size_t enough = limits_.entries_max * 5 / (4 * kSlots) + 2;
    const std::size_t buckets = std::min(2 * buckets_.size(), enough);
    buckets_ = std::vector<Bucket>(buckets);
    // In two steps, so that the cache misses of a block's entries pass at the same time.
    wheel_.renumber([this](std::span<ExpiryWheel::Entry> entries) {
        std::array<Key, ExpiryWheel::kBlock> keys;
        for (std::size_t i = 0; i < entries.size(); ++i) {
            keys[i] = key_of(entries[i].uid);
            prefetch(home_of(keys[i].hash));
        }
        for (std::size_t i = 0; i < entries.size(); ++i) entries[i].slot = place(keys[i]);
    });
}

void DedupCache::check_invariants() const {
    INSIST(size_ <= limits_.entries_max);
    INSIST(!is_crowded(size_, buckets_.size()));
    wheel_.check_invariants();
    INSIST(wheel_.size() == size_);

    std::size_t occupied = 0;
    for (const Bucket& bucket : buckets_)
        for (const std::uint64_t mark : bucket.marks) occupied += mark != 0;
    INSIST(occupied == size_);

    std::vector<bool> is_named(buckets_.size() * kSlots);
    std::vector<std::size_t> passed(buckets_.size());
    wheel_.for_each([&](const ExpiryWheel::Entry& entry, Instant) {
        INSIST(!is_named[entry.slot]);
        is_named[entry.slot] = true;
        const Key key = key_of(entry.uid);
        std::size_t at = entry.slot / kSlots;
        INSIST(buckets_[at].marks[entry.slot % kSlots] == key.mark);
        INSIST(holds(key));
        for (std::size_t left = buckets_[at].distances[entry.slot % kSlots]; left > 0; --left) {
            at = at == 0 ? buckets_.size() - 1 : at - 1;
            ++passed[at];
        }
        INSIST(at == home_of(key.hash));
    });
    for (std::size_t at = 0; at < buckets_.size(); ++at)
        INSIST(buckets_[at].passed == kMany || buckets_[at].passed == passed[at]);
}

// ---- the order of expiry ------------------------------------------------------------------------

ExpiryWheel::ExpiryWheel() : now_(tick_passed_by(Instant::min())), heads_(kTicks, kNone) {}

std::optional<std::uint32_t> ExpiryWheel::take_due(Instant now) {
    const std::int64_t target = tick_passed_by(now);
    if (target <= now_) return std::nullopt;
    const std::optional<std::int64_t> tick = earliest();
    if (!tick || *tick > target) {
        now_ = target;
        return std::nullopt;
    }
    now_ = *tick - 1;
    return take_from(*tick);
}

std::uint32_t ExpiryWheel::take_earliest() {
    const std::optional<std::int64_t> tick = earliest();
    INSIST(tick);
    return take_from(*tick);
}

std::uint32_t ExpiryWheel::peek_earliest() const {
    const std::optional<std::int64_t> tick = earliest();
    INSIST(tick);
    const Block& block = blocks_[heads_[position_of(*tick)]];
    return block.entries[block.count - 1].slot;
}

void ExpiryWheel::add(const Entry& entry, Instant expires_at) {
    const std::int64_t last = now_ + static_cast<std::int64_t>(kTicks) - 1;
    const std::int64_t tick = std::clamp(tick_not_before(expires_at), now_ + 1, last);
    const std::size_t position = position_of(tick);
    std::uint32_t& head = heads_[position];
    if (head == kNone || blocks_[head].count == Block{}.entries.size()) head = new_block(head);
    in_use_[position / 64] |= std::uint64_t{1} << (position % 64);
    Block& block = blocks_[head];
    block.entries[block.count++] = entry;
    ++size_;
}

std::optional<Instant> ExpiryWheel::next_deadline() const {
    const std::optional<std::int64_t> tick = earliest();
    if (!tick) return std::nullopt;
    return start_of(*tick);
}

std::size_t ExpiryWheel::memory() const {
    return heads_.capacity() * sizeof(heads_[0]) + blocks_.size() * sizeof(Block);
}

void ExpiryWheel::renumber(const std::function<void(std::span<Entry>)>& place) {
    for (Block& block : blocks_) place(std::span(block.entries).first(block.count));
}

void ExpiryWheel::for_each(const std::function<void(const Entry&, Instant at)>& visit) const {
    const std::int64_t end = now_ + static_cast<std::int64_t>(kTicks);
    for (std::int64_t tick = now_ + 1; tick < end; ++tick)
        for (std::uint32_t at = heads_[position_of(tick)]; at != kNone; at = blocks_[at].next)
            for (std::size_t i = 0; i < blocks_[at].count; ++i)
                visit(blocks_[at].entries[i], start_of(tick));
}

std::size_t ExpiryWheel::position_of(std::int64_t tick) {
    return static_cast<std::size_t>(tick) & kMask;
}

std::uint32_t ExpiryWheel::new_block(std::uint32_t next) {
    std::uint32_t index = free_;
    if (index == kNone) {
        index = static_cast<std::uint32_t>(blocks_.size());
        blocks_.emplace_back();
    } else {
        free_ = blocks_[index].next;
    }
    blocks_[index].next = next;
    blocks_[index].count = 0;
    return index;
}

std::optional<std::int64_t> ExpiryWheel::earliest() const {
    if (size_ == 0) return std::nullopt;
    const std::size_t start = position_of(now_ + 1);
    std::size_t word = start / 64;
    std::uint64_t bits = in_use_[word] & (~std::uint64_t{0} << (start % 64));
    while (bits == 0) {
        word = (word + 1) % in_use_.size();
        bits = in_use_[word];
    }
    const std::size_t position = word * 64 + static_cast<std::size_t>(std::countr_zero(bits));
    return now_ + 1 + static_cast<std::int64_t>((position - start) & kMask);
}

std::uint32_t ExpiryWheel::take_from(std::int64_t tick) {
    const std::size_t position = position_of(tick);
    std::uint32_t& head = heads_[position];
    Block& block = blocks_[head];
    const std::uint32_t slot = block.entries[--block.count].slot;
    --size_;
    if (block.count == 0) {
        const std::uint32_t emptied = head;
        head = block.next;
        block.next = free_;
        free_ = emptied;
        if (head == kNone) in_use_[position / 64] &= ~(std::uint64_t{1} << (position % 64));
    }
    return slot;
}

void ExpiryWheel::check_invariants() const {
    std::size_t entries = 0;
    std::size_t blocks = 0;
    for (std::size_t position = 0; position < kTicks; ++position) {
        const bool is_in_use = (in_use_[position / 64] >> (position % 64) & 1) != 0;
        INSIST(is_in_use == (heads_[position] != kNone));
        for (std::uint32_t at = heads_[position]; at != kNone; at = blocks_[at].next) {
            INSIST(blocks_[at].count > 0);
            entries += blocks_[at].count;
            ++blocks;
        }
    }
    // The position of now_ itself lies a full turn ahead: nothing may be there.
    INSIST(heads_[position_of(now_)] == kNone);
    INSIST(entries == size_);
    for (std::uint32_t at = free_; at != kNone; at = blocks_[at].next) ++blocks;
    INSIST(blocks == blocks_.size());
}

}  // namespace hearsay::gossip
