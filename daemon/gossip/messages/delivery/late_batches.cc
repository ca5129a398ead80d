#include "daemon/gossip/messages/delivery/late_batches.h"

#include <algorithm>

#include "daemon/gossip/messages/batch/delivery_frames.h"

#include "base/byte_io.h"

namespace hearsay::gossip {

void LateBatches::note(const StreamKey& key, const BatchPlace& place, std::uint64_t number) {
    if (++added_ > log_.size() + marks_.size()) prune();
    const std::uint64_t overtaker = find_overtaker(key, place);
    if (overtaker == UINT64_MAX)
        return marks_[key].push_back({place.seq, place.created_ms, number});
    Late late{number, overtaker, key, place};
    // It may have been held while a higher number was found to be late.
    late.place.is_fetched |= next_fetched(key, place.seq) != nullptr;
    add(std::move(late));
}

void LateBatches::add(Late late) {
    if (late.place.is_fetched) fetched_[late.stream][late.place.seq] = late.number;
    const std::uint64_t number = late.number;
    late_[number] = std::move(late);
}

void LateBatches::note_by_seq(const StreamKey& key, std::uint64_t seq, std::uint64_t time_ms,
                              std::uint64_t number) {
    note(key, {.seq = seq, .created_ms = UINT64_MAX}, number);
    if (find(number) == nullptr) marks_.at(key).back().created_ms = time_ms;
}

// The next batch of that route that is read ahead. Null: there is none, or it is no route.
const LateBatches::Late* LateBatches::next_fetched(const StreamKey& key, std::uint64_t seq) const {
    const auto batches = fetched_.find(key);
    if (wire::route_of(key.epoch) == 0 || batches == fetched_.end()) return nullptr;
    const auto next = batches->second.upper_bound(seq);
    return next == batches->second.end() ? nullptr : find(next->second);
}

// UINT64_MAX: the batch is in order.
std::uint64_t LateBatches::find_overtaker(const StreamKey& key, const BatchPlace& place) const {
    // Numbers outrank clocks: what stands before its own stream's last batch is earlier too.
    const auto own = marks_.find(key);
    const Mark previous =
        own != marks_.end() && own->second.back().seq < place.seq ? own->second.back() : Mark{};
    const bool is_set_back = place.created_ms < previous.created_ms;
    // So is what stands before a batch that it follows.
    std::uint64_t earlier_to = previous.number;
    for (const Followed& one : place.follows) {
        const auto marks = marks_.find({key.publisher, one.epoch});
        if (marks == marks_.end()) continue;
        const auto later = std::ranges::upper_bound(marks->second, one.seq, {}, &Mark::seq);
        if (later != marks->second.begin())
            earlier_to = std::max(earlier_to, std::prev(later)->number);
    }
    std::uint64_t first = UINT64_MAX;
    for (auto other = marks_.lower_bound({key.publisher, 0});
         other != marks_.end() && other->first.publisher == key.publisher; ++other) {
        const auto is_earlier = [&](const Mark& mark) {
            const BatchPlace marked{.seq = mark.seq, .created_ms = mark.created_ms};
            const Placed one{key.epoch, &place};
            const Placed two{other->first.epoch, &marked};
            return mark.number < earlier_to || (is_set_back && says_it_follows(one, two)) ||
                   !is_signed_before(one, two);
        };
        const std::vector<Mark>& marks = other->second;
        if (is_earlier(marks.back())) continue;
        first = std::min(first,
                         std::partition_point(marks.begin(), marks.end() - 1, is_earlier)->number);
    }
    // Whatever the clock says, it is late if a higher number of its route is.
    if (const Late* const next = first == UINT64_MAX ? next_fetched(key, place.seq) : nullptr)
        first = std::max(next->overtaken_at, earlier_to + 1);
    // A stored file may have nothing of batches that had expired.
    const Stream* const stream = first == UINT64_MAX ? streams_.find(key) : nullptr;
    return stream != nullptr && place.seq < stream->passed ? 1 : first;
}

// The last mark of a stream stays as long as the stream, whose earlier batches may live longer.
void LateBatches::prune() {
    added_ = 0;
    const auto is_forgotten = [&](std::uint64_t number) {
        return number < log_.end() && log_.at(number) == nullptr;
    };
    for (auto& [key, marks] : marks_) {
        const std::uint64_t kept = streams_.find(key) == nullptr ? 0 : marks.back().number;
        std::erase_if(marks, [&](const Mark& mark) {
            return mark.number != kept && is_forgotten(mark.number);
        });
        marks.shrink_to_fit();
    }
    std::erase_if(marks_, [](const auto& entry) { return entry.second.empty(); });
    std::erase_if(late_, [&](const auto& entry) { return is_forgotten(entry.first); });
    fetched_.clear();
    for (const auto& [number, late] : late_)
        if (late.place.is_fetched) fetched_[late.stream][late.place.seq] = number;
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
        const std::uint64_t number = entry.second;
        const DeliveryLog::Entry* const logged = number < at ? nullptr : log_.at(number);
        return logged != nullptr && reader.index_in(number) < logged->message_count;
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
        const Late& late = late_.at(next->second);
        if (first == nullptr || is_read_before(late, *first)) first = &late;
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

Bytes LateBatches::save(std::span<const std::uint64_t> numbers) const {
    Bytes saved;
    ByteWriter writer(saved);
    // The next entry stands in for one that is forgotten.
    const auto write_number = [&](std::uint64_t number) {
        const auto position = std::ranges::lower_bound(numbers, number) - numbers.begin() + 1;
        writer.u32(number == 0 ? 0 : static_cast<std::uint32_t>(position));
    };
    for (const std::uint64_t number : numbers) {
        const DeliveryLog::Entry* const entry = log_.at(number);
        write_number(entry == nullptr ? 0 : entry->first_read_at);
    }
    writer.u32(static_cast<std::uint32_t>(marks_.size()));
    for (const auto& [key, marks] : marks_) {
        write_stream_key(writer, key);
        writer.u32(static_cast<std::uint32_t>(marks.size()));
        for (const Mark& mark : marks) {
            writer.u64(mark.seq);
            writer.u64(mark.created_ms);
            write_number(mark.number);
        }
    }
    for (const auto& [number, late] : late_) {
        if (!std::ranges::binary_search(numbers, number)) continue;
        for (const std::uint64_t one :
             {number, late.overtaken_at, late.read_at.first, late.read_at.last})
            write_number(one);
        write_stream_key(writer, late.stream);
        write_batch_place(writer, late.place);
    }
    return saved;
}

void LateBatches::restore(ByteView saved, std::uint64_t first) {
    ByteReader reader(saved);
    const auto read_number = [&] {
        const std::uint64_t position = reader.u32();
        return position == 0 ? 0 : first + position - 1;
    };
    for (const DeliveryLog::Entry& entry : log_.entries())
        if (entry.number >= first) entry.first_read_at = read_number();
    for (std::uint32_t streams = reader.u32(); streams > 0 && reader.ok(); --streams) {
        const StreamKey key = read_stream_key(reader);
        for (std::uint32_t left = reader.u32(); left > 0 && reader.ok(); --left)
            marks_[key].push_back({reader.u64(), reader.u64(), read_number()});
    }
    while (reader.ok() && !reader.at_end()) {
        Late late;
        for (std::uint64_t* const one :
             {&late.number, &late.overtaken_at, &late.read_at.first, &late.read_at.last})
            *one = read_number();
        late.stream = read_stream_key(reader);
        late.place = read_batch_place(reader, late.stream.epoch);
        if (reader.ok()) add(std::move(late));
    }
}

}  // namespace hearsay::gossip
