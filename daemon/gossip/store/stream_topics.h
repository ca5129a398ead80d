#pragma once

#include "daemon/gossip/store/range_set.h"
#include "daemon/gossip/store/topic_summary.h"

namespace hearsay::gossip {

// Remembers which numbers of a stream carried which topics, after the batches are gone. A host
// that has missed some learns from its neighbours which readers need a gap.
//
// Invariant: each topic of a described number is covered by a class that contains that number.
// To stay within the bounds, patterns are widened, ranges are joined, and the lowest numbers cease
// to be described. Each can add a gap, and none can hide one. One topic takes 0.2 kB, and the
// bounds allow 5 kB.
class StreamTopics {
public:
    // With these four, a part() fits one frame.
    static constexpr std::size_t kClassesMax = 16;
    static constexpr std::size_t kPatternBytesMax = 360;  // of all classes
    static constexpr std::size_t kRangesMax = 40;         // of all classes
    static constexpr std::size_t kPartDescribedMax = 4;   // ranges
    // Ranges. Each hole splits one, until it is repaired.
    static constexpr std::size_t kDescribedMax = 32;

    struct Class {
        std::string pattern;
        RangeSet numbers{};  // not empty
    };
    struct Part {
        RangeSet described{};
        std::vector<Class> classes{};
    };

    void add(std::string_view topic, wire::NumberRange numbers);
    // All topics of these numbers have been added. Requests and replies have none.
    void mark_described(wire::NumberRange numbers);
    // Takes over what a neighbour knows of the numbers that are not described here.
    void merge(const Part& part);

    Part part(wire::NumberRange within) const;
    // Returns patterns that cover all topics of these numbers: "*" if one is not described.
    std::vector<std::string> patterns_of(const RangeSet& numbers) const;

private:
    void limit_classes(std::uint64_t newest);
    void widen_classes();
    void limit_ranges();

    RangeSet described_;
    std::vector<Class> classes_;
    std::uint64_t crowded_at_ = 0;  // the last number at which a topic in use had to become "*"
};

}  // namespace hearsay::gossip
