#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>

#include "wire/frame.h"

namespace hearsay::gossip {

// A set of numbers kept as ranges that neither overlap nor touch. Its size in memory is the
// number of ranges; whoever fills it bounds that by bounding what may enter.
//
// A range whose first number is above its last is empty.
class RangeSet {
public:
    void add(wire::NumberRange range);
    void add(std::uint64_t number) { add({number, number}); }
    // Returns how many numbers were removed.
    std::uint64_t remove(wire::NumberRange range);
    void remove(std::uint64_t number) { remove({number, number}); }

    bool contains(std::uint64_t number) const;
    bool is_empty() const { return ranges_.empty(); }
    std::size_t range_count() const { return ranges_.size(); }
    std::uint64_t lowest() const { return ranges_.begin()->first; }     // precondition: not empty
    std::uint64_t highest() const { return ranges_.rbegin()->second; }  // precondition: not empty
    // The lowest run of numbers `within` that are in the set, or that are not.
    std::optional<wire::NumberRange> first_present(wire::NumberRange within) const;
    std::optional<wire::NumberRange> first_absent(wire::NumberRange within) const;
    // The highest ranges, ascending; returns how many.
    std::size_t copy_highest(std::span<wire::NumberRange> out) const;

    // Pairs of first and last, ascending.
    auto begin() const { return ranges_.begin(); }
    auto end() const { return ranges_.end(); }

private:
    std::map<std::uint64_t, std::uint64_t> ranges_;  // first -> last
};

}  // namespace hearsay::gossip
