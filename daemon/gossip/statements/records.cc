#include "daemon/gossip/statements/records.h"

#include <algorithm>
#include <bit>

#include "base/byte_io.h"
#include "base/insist.h"

namespace hearsay::gossip {
namespace {

// Of the hash of its bucket.
std::uint64_t share_of_hash(const Record& record) { return ByteReader(record.uid.view()).u64(); }
std::uint32_t low_half(std::uint64_t part) { return static_cast<std::uint32_t>(part); }

wire::RecordVersion version_of(const Record& record) {
    return {record.header.publisher, record.epoch(), record.version()};
}

}  // namespace

wire::Chunk Record::frame() const {
    wire::Chunk chunk;
    chunk.header = header;
    chunk.signature = signature;
    chunk.uid = uid;
    chunk.bytes = body;
    return chunk;
}

// Where it is, or belongs.
std::size_t Records::place_in(const Bucket& bucket, const crypto::NodeId& member) {
    const auto place =
        std::lower_bound(bucket.begin(), bucket.end(), member,
                         [](const std::shared_ptr<const Record>& record,
                            const crypto::NodeId& id) { return record->header.publisher < id; });
    return static_cast<std::size_t>(place - bucket.begin());
}

bool Records::is_at(const Bucket& bucket, std::size_t place, const crypto::NodeId& member) {
    return place < bucket.size() && bucket[place]->header.publisher == member;
}

const Record* Records::find(const crypto::NodeId& member) const {
    const Bucket& bucket = buckets_[bucket_of(member)];
    const std::size_t place = place_in(bucket, member);
    return is_at(bucket, place, member) ? bucket[place].get() : nullptr;
}

std::shared_ptr<const Record> Records::put(Record record) {
    if (record.header.kind == wire::Kind::presence && !record.presence)
        record.presence = decode_presence(record.body).value_or(Presence{});
    const std::shared_ptr<const Record> kept =
        pool_ != nullptr ? pool_->share(std::move(record))
                         : std::make_shared<const Record>(std::move(record));
    const crypto::NodeId& member = kept->header.publisher;
    const std::size_t number = bucket_of(member);
    Bucket& bucket = buckets_[number];
    const std::size_t place = place_in(bucket, member);
    std::vector<std::uint32_t>& low_parts = low_parts_[number];
    std::uint64_t part = share_of_hash(*kept);
    if (is_at(bucket, place, member)) {
        low_parts[place] = low_half(part);
        part -= share_of_hash(*bucket[place]);
        bucket[place] = kept;
    } else {
        const auto offset = static_cast<std::ptrdiff_t>(place);
        low_parts.insert(low_parts.begin() + offset, low_half(part));
        bucket.insert(bucket.begin() + offset, kept);
        ++size_;
    }
    hashes_[number] += part;
    std::vector<Change>& changes = changes_[number];
    if (changes.size() == kChangesKept) {
        forgotten_[number] = changes.front().number;
        changes.erase(changes.begin());
    }
    changes.push_back({member, part, ++newest_change_});
    return kept;
}

void Records::erase(const crypto::NodeId& member) {
    const std::size_t number = bucket_of(member);
    Bucket& bucket = buckets_[number];
    const std::size_t place = place_in(bucket, member);
    if (!is_at(bucket, place, member)) return;
    hashes_[number] -= share_of_hash(*bucket[place]);
    std::erase_if(changes_[number], [&](const Change& change) { return change.member == member; });
    const auto offset = static_cast<std::ptrdiff_t>(place);
    low_parts_[number].erase(low_parts_[number].begin() + offset);
    bucket.erase(bucket.begin() + offset);
    --size_;
}

std::optional<Records::Lacked> Records::lacked_by(std::uint64_t theirs, std::size_t bucket) const {
    const std::uint64_t gap = hashes_[bucket] - theirs;
    if (gap == 0) return Lacked{{}, newest_change_};
    const std::vector<Change>& changes = changes_[bucket];
    // In the order of a Gray code: each subset differs from the one before by one change.
    std::uint64_t sum = 0;
    unsigned subset = 0;
    for (unsigned i = 1; i < 1U << changes.size(); ++i) {
        const auto changed = static_cast<std::size_t>(std::countr_zero(i));
        subset ^= 1U << changed;
        const bool is_in = (subset >> changed & 1) != 0;
        sum += is_in ? changes[changed].part : 0 - changes[changed].part;
        if (sum != gap) continue;
        Lacked lacked{{}, changes[static_cast<std::size_t>(std::countr_zero(subset))].number - 1};
        for (std::size_t k = 0; k < changes.size(); ++k)
            if ((subset >> k & 1) != 0) lacked.records.push_back(find(changes[k].member));
        return lacked;
    }
    for (std::size_t i = 0; i < buckets_[bucket].size(); ++i) {
        const std::uint32_t low_rest = low_half(gap) - low_parts_[bucket][i];
        const auto rest = [&] { return gap - share_of_hash(*buckets_[bucket][i]); };
        if (low_rest == 0 && rest() == 0) return Lacked{{buckets_[bucket][i].get()}};
        for (const Change& change : changes)
            if (low_half(change.part) == low_rest && change.part == rest())
                return Lacked{{buckets_[bucket][i].get(), find(change.member)}};
    }
    return std::nullopt;
}

std::vector<wire::RecordVersion> Records::changed_after(std::uint64_t change,
                                                        std::size_t bucket) const {
    INSIST(remembers_after(change, bucket));
    std::vector<wire::RecordVersion> result;
    for (const Change& later : changes_[bucket])
        if (later.number > change) result.push_back(version_of(*find(later.member)));
    return result;
}

std::vector<wire::RecordVersion> Records::list(std::size_t bucket) const {
    std::vector<wire::RecordVersion> result;
    result.reserve(buckets_[bucket].size());
    for (const auto& record : buckets_[bucket]) result.push_back(version_of(*record));
    return result;
}

void Records::check_invariants() const {
    std::array<std::uint64_t, wire::kRecordBuckets> hashes{};
    std::size_t count = 0;
    for (std::size_t i = 0; i < buckets_.size(); ++i) {
        const Record* before = nullptr;
        std::size_t place = 0;
        INSIST(low_parts_[i].size() == buckets_[i].size());
        for (const auto& record : buckets_[i]) {
            const crypto::NodeId& member = record->header.publisher;
            INSIST(bucket_of(member) == i);
            INSIST(before == nullptr || before->header.publisher < member);
            INSIST(record->header.kind != wire::Kind::presence || record->presence.has_value());
            INSIST(low_parts_[i].at(place++) == low_half(share_of_hash(*record)));
            hashes[i] += share_of_hash(*record);
            before = record.get();
            ++count;
        }
    }
    for (const auto& changes : changes_) {
        INSIST(changes.size() <= kChangesKept);
        for (const Change& change : changes) INSIST(find(change.member) != nullptr);
    }
    INSIST(hashes == hashes_);
    INSIST(count == size_);
}

}  // namespace hearsay::gossip
