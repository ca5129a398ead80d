#include "daemon/gossip/store/range_set.h"

#include <algorithm>

namespace hearsay::gossip {

bool RangeSet::contains(std::uint64_t number) const {
    const auto after = ranges_.upper_bound(number);
    return after != ranges_.begin() && number <= std::prev(after)->second;
}

void RangeSet::add(wire::NumberRange range) {
    if (range.first > range.last) return;
    auto after = ranges_.upper_bound(range.first);
    while (after != ranges_.end() && after->first - 1 <= range.last) {
        range.last = std::max(range.last, after->second);
        after = ranges_.erase(after);
    }
    if (after != ranges_.begin()) {
        std::uint64_t& last = std::prev(after)->second;
        if (last >= range.first || last + 1 == range.first) {
            last = std::max(last, range.last);
            return;
        }
    }
    ranges_.emplace_hint(after, range.first, range.last);
}

std::uint64_t RangeSet::remove(wire::NumberRange range) {
    std::uint64_t removed = 0;
    while (const auto part = first_present(range)) {
        const auto holder = std::prev(ranges_.upper_bound(part->first));
        const std::uint64_t last = holder->second;
        if (holder->first == part->first)
            ranges_.erase(holder);
        else
            holder->second = part->first - 1;
        if (part->last != last) ranges_.emplace(part->last + 1, last);
        removed += part->last - part->first + 1;
    }
    return removed;
}

std::optional<wire::NumberRange> RangeSet::first_present(wire::NumberRange within) const {
    if (within.first > within.last) return std::nullopt;
    auto range = ranges_.upper_bound(within.first);
    if (range != ranges_.begin() && std::prev(range)->second >= within.first) --range;
    if (range == ranges_.end() || range->first > within.last) return std::nullopt;
    return wire::NumberRange{std::max(range->first, within.first),
                             std::min(range->second, within.last)};
}

std::optional<wire::NumberRange> RangeSet::first_absent(wire::NumberRange within) const {
    if (within.first > within.last) return std::nullopt;
    auto present = first_present(within);
    if (present && present->first == within.first) {
        if (present->last == within.last) return std::nullopt;
        within.first = present->last + 1;
        present = first_present(within);
    }
    return wire::NumberRange{within.first, present ? present->first - 1 : within.last};
}

std::size_t RangeSet::copy_highest(std::span<wire::NumberRange> out) const {
    const std::size_t count = std::min(out.size(), ranges_.size());
    auto range = std::prev(ranges_.end(), static_cast<std::ptrdiff_t>(count));
    for (std::size_t i = 0; i < count; ++i, ++range) out[i] = {range->first, range->second};
    return count;
}

}  // namespace hearsay::gossip
