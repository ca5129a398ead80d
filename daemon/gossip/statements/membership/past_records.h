#pragma once

#include <deque>
#include <map>

#include "daemon/gossip/statements/records.h"

// Records of members that have failed or left. Such a record looks like that of a living member, so
// it travels only in wire::Extra::past_record, with its age:
//
//     age_s u32 | publisher[32] | epoch u64 | version u64 | created_ms u64 | lifetime_ms u32
//     | kind u16 | flags u16 | signature[64] | body
//
// Each host adds the time for which it has held the record, by its monotonic clock. So all expire
// it together, whatever their wall clocks say (as LS age in OSPF, RFC 2328 section 12.1.1).
namespace hearsay::gossip {

struct PastRecord {
    Duration age{};     // since it was signed. Unsigned: the neighbour's word
    wire::Chunk chunk;  // not verified; views into what it was decoded from
};

Bytes encode_past_record(const Record& record, Duration age);
// nullopt unless it has the layout of a presence or a leave.
std::optional<PastRecord> decode_past_record(ByteView bytes);

// A map whose entries last for a fixed time. Of more than `count_max` the oldest is evicted.
template <typename Key, typename Value>
class FadingMap {
public:
    FadingMap(Duration lifetime, std::size_t count_max)
        : lifetime_(lifetime), count_max_(count_max) {}

    // An entry that is replaced keeps its end.
    void put(const Key& key, const Value& value, Instant now) {
        if (entries_.insert_or_assign(key, value).second) ends_.emplace_back(now + lifetime_, key);
        expire(now);
    }
    const Value* find(const Key& key) const {
        const auto found = entries_.find(key);
        return found == entries_.end() ? nullptr : &found->second;
    }
    void expire(Instant now) {
        for (; !ends_.empty() && (ends_.front().first <= now || ends_.size() > count_max_);
             ends_.pop_front())
            entries_.erase(ends_.front().second);
    }
    std::size_t size() const { return entries_.size(); }

private:
    Duration lifetime_;
    std::size_t count_max_;
    std::map<Key, Value> entries_;
    std::deque<std::pair<Instant, Key>> ends_;  // oldest first
};

}  // namespace hearsay::gossip
