#include "daemon/gossip/messages/late_batches.h"

#include <algorithm>

namespace hearsay::gossip {

void LateBatches::note(const StreamKey& key, const BatchPlace& place, std::uint64_t number) {
    if (++added_ > log_.size() + marks_.size()) prune();
    const std::uint64_t overtaker = find_overtaker(key, place);
    if (overtaker == UINT64_MAX)
        return marks_[key].push_back({place.seq, place.created_ms, number});
    const Late& late = late_[number] = Late{number, overtaker, key, place};
    if (place.is_fetched) fetched_[key][place.seq] = &late;
}

// The time of signing is not saved. That of the delivery serves against batches that come later,
// but not among these, whose flags are unknown too.
void LateBatches::restore(const StreamKey& key, std::uint64_t seq, std::uint64_t delivered_ms,
                          std::uint64_t number) {
    note(key, {.seq = seq, .created_ms = UINT64_MAX}, number);
    if (find(number) == nullptr) marks_.at(key).back().created_ms = delivered_ms;
}

// UINT64_MAX: the batch is in order.
std::uint64_t LateBatches::find_overtaker(const StreamKey& key, const BatchPlace& place) const {
    std::uint64_t first = UINT64_MAX;
    for (auto other = marks_.lower_bound({key.publisher, 0});
         other != marks_.end() && other->first.publisher == key.publisher; ++other) {
        const auto is_earlier = [&](const Mark& mark) {
            const BatchPlace marked{.seq = mark.seq, .created_ms = mark.created_ms};
            return !is_signed_before({key.epoch, &place}, {other->first.epoch, &marked});
        };
        const std::vector<Mark>& marks = other->second;
        if (is_earlier(marks.back())) continue;
        first = std::min(first,
                         std::partition_point(marks.begin(), marks.end() - 1, is_earlier)->number);
    }
    // Older releases have saved nothing of batches that had expired.
    const Stream* const stream = first == UINT64_MAX ? streams_.find(key) : nullptr;
    return stream != nullptr && place.seq < stream->passed ? 1 : first;
}

// The last mark of a stream stays as long as the stream, whose earlier batches may live longer.
void LateBatches::prune() {
    added_ = 0;
    for (auto& [key, marks] : marks_) {
        const std::uint64_t kept = streams_.find(key) == nullptr ? 0 : marks.back().number;
        std::erase_if(marks, [&](const Mark& mark) {
            return mark.number != kept && log_.at(mark.number) == nullptr;
        });
        marks.shrink_to_fit();
    }
    std::erase_if(marks_, [](const auto& entry) { return entry.second.empty(); });
    std::erase_if(late_, [&](const auto& entry) { return log_.at(entry.first) == nullptr; });
    fetched_.clear();
    for (const auto& [number, late] : late_)
        if (late.place.is_fetched) fetched_[late.stream][late.place.seq] = &late;
}

const LateBatches::Late* LateBatches::find(std::uint64_t number) const {
    const auto found = late_.find(number);
    return found == late_.end() ? nullptr : &found->second;
}

bool LateBatches::is_read_before(const Late& one, const Late& other) {
    if (one.overtaken_at != other.overtaken_at) return one.overtaken_at < other.overtaken_at;
    if (one.stream.publisher != other.stream.publisher) return one.stream < other.stream;
    return is_signed_before({one.stream.epoch, &one.place}, {other.stream.epoch, &other.place});
}

const LateBatches::Late* LateBatches::next_ahead(ReadAhead& reader, std::uint64_t at) const {
    for (auto added = late_.lower_bound(std::max(at, reader.known_to + 1)); added != late_.end();
         ++added) {
        const Late& late = added->second;
        reader.known_to = late.number;
        if (!late.place.is_fetched) continue;
        std::uint64_t& next =
            reader.next_seq.try_emplace({late.stream.publisher, late.stream.epoch}, UINT64_MAX)
                .first->second;
        next = std::min(next, late.place.seq);
    }
    const auto is_unread = [&](const auto& entry) {
        const std::uint64_t number = entry.second->number;
        const DeliveryLog::Entry* const logged = number < at ? nullptr : log_.at(number);
        return logged != nullptr && reader.index_in(number) < logged->message_count &&
               log_.batch_of(*logged) != nullptr;
    };
    const Late* first = nullptr;
    for (auto& [stream, seq] : reader.next_seq) {
        const auto batches = fetched_.find({stream.first, stream.second});
        const std::uint64_t from = std::exchange(seq, UINT64_MAX);
        if (batches == fetched_.end()) continue;
        const auto next =
            std::find_if(batches->second.lower_bound(from), batches->second.end(), is_unread);
        if (next == batches->second.end()) continue;
        seq = next->first;
        if (first == nullptr || is_read_before(*next->second, *first)) first = next->second;
    }
    std::erase_if(reader.next_seq, [](const auto& entry) { return entry.second == UINT64_MAX; });
    return first != nullptr && first->overtaken_at <= at && first->number != at ? first : nullptr;
}

// An id does not say whose it is. If some reader got that message before a late batch had arrived,
// this one may be that reader, so the batch is not left out.
ReadAhead LateBatches::resume(const DeliveryLog::Entry& last) const {
    const Late* const own = find(last.number);
    const bool is_fetched = own != nullptr && own->place.is_fetched;
    const std::uint64_t at = is_fetched ? std::min(own->read_at.first, last.number) : last.number;
    ReadAhead reader;
    for (auto next = late_.lower_bound(at); next != late_.end(); ++next) {
        const Late& late = next->second;
        const bool is_before = is_fetched ? is_read_before(late, *own) : late.overtaken_at <= at;
        if (!late.place.is_fetched || !is_before) continue;
        if (late.number < last.first_read_at)
            reader.next_index[late.number] = UINT32_MAX;
        else if (late.read_at.first <= last.number)
            reader.doubted_to = late.number;
    }
    return reader;
}

void LateBatches::sort_as_read(std::vector<DeliveryLog::Entry>& entries) const {
    if (fetched_.empty()) return;
    using Key = std::array<std::uint64_t, 4>;
    std::ranges::stable_sort(entries, {}, [&](const DeliveryLog::Entry& entry) {
        const Late* const late = find(entry.number);
        if (late == nullptr || late->read_at.first >= entry.number)
            return Key{entry.number, UINT64_MAX, 0, 0};
        return Key{late->read_at.first, late->overtaken_at, late->place.created_ms,
                   late->place.seq};
    });
}

std::vector<LateBatches::Last> LateBatches::last_of_streams() const {
    std::vector<Last> all;
    all.reserve(marks_.size());
    for (const auto& [key, marks] : marks_)
        all.push_back({key, marks.back().seq, marks.back().number});
    return all;
}

}  // namespace hearsay::gossip
