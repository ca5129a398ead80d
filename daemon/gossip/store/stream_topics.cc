#include "daemon/gossip/store/stream_topics.h"

#include <algorithm>
#include <utility>

namespace hearsay::gossip {
namespace {

// A publisher that cycles through too many unrelated topics would have its classes rearranged for
// each message. So for this many numbers, further topics go straight to "*".
constexpr std::uint64_t kCrowdedNumbers = 64;
// A pause that began within this many numbers counts as recent. A guess.
constexpr double kRecentNumbers = 256;

// The lone star matches only itself, or no new topic would ever get a class of its own.
StreamTopics::Class* find_class(std::vector<StreamTopics::Class>& classes, std::string_view topic) {
    const auto found = std::ranges::find_if(classes, [&](const StreamTopics::Class& one) {
        return one.pattern == "*" ? topic == "*" : TopicSummary::covers(one.pattern, topic);
    });
    return found == classes.end() ? nullptr : &*found;
}

RangeSet numbers_within(const RangeSet& numbers, wire::NumberRange within) {
    RangeSet result;
    for (const auto& [first, last] : numbers)
        result.add({std::max(first, within.first), std::min(last, within.last)});
    return result;
}

}  // namespace

void StreamTopics::add(std::string_view topic, wire::NumberRange numbers) {
    if (topic.empty()) return;  // of a malformed batch
    Class* known = find_class(classes_, topic);
    if (known == nullptr && crowded_at_ != 0 && numbers.last - crowded_at_ < kCrowdedNumbers)
        known = find_class(classes_, "*");
    if (known != nullptr) {
        const std::size_t ranges = known->numbers.range_count();
        known->numbers.add(numbers);
        if (known->numbers.range_count() <= ranges) return;
    } else {
        TopicSummary shortened;
        shortened.add(topic, 1);
        classes_.push_back({shortened.items().front().pattern});
        classes_.back().numbers.add(numbers);
        limit_classes(numbers.last);
    }
    limit_ranges();
}

void StreamTopics::mark_described(wire::NumberRange numbers) {
    described_.add(numbers);
    if (described_.range_count() > kDescribedMax)
        described_.remove({described_.lowest(), described_.begin()->second});
}

void StreamTopics::merge(const Part& part) {
    RangeSet news = part.described;
    for (const auto& [first, last] : described_) news.remove({first, last});
    for (const auto& [first, last] : news) {
        for (const Class& one : part.classes)
            for (const auto& [from, to] : numbers_within(one.numbers, {first, last}))
                add(one.pattern, {from, to});
        mark_described({first, last});
    }
}

StreamTopics::Part StreamTopics::part(wire::NumberRange within) const {
    Part result;
    for (const auto& [first, last] : numbers_within(described_, within))
        if (result.described.range_count() < kPartDescribedMax) result.described.add({first, last});
    for (const Class& one : classes_)
        if (one.numbers.first_present(within))
            result.classes.push_back({one.pattern, numbers_within(one.numbers, within)});
    return result;
}

std::vector<std::string> StreamTopics::patterns_of(const RangeSet& numbers) const {
    for (const auto& [first, last] : numbers)
        if (described_.first_absent({first, last})) return {"*"};
    const auto is_among = [&](const auto& range) {
        return numbers.first_present({range.first, range.second}).has_value();
    };
    std::vector<std::string> patterns;
    for (const Class& one : classes_)
        if (std::ranges::any_of(one.numbers, is_among)) patterns.push_back(one.pattern);
    return patterns;
}

void StreamTopics::limit_classes(std::uint64_t newest) {
    while (true) {
        std::size_t bytes = 0;
        for (const Class& one : classes_) bytes += one.pattern.size();
        if (classes_.size() <= kClassesMax && bytes <= kPatternBytesMax) return;
        widen_classes();
        const Class* const rest = find_class(classes_, "*");
        if (rest != nullptr && newest - rest->numbers.highest() < kCrowdedNumbers)
            crowded_at_ = newest;
    }
}

// Leaves at least one class less.
void StreamTopics::widen_classes() {
    const std::vector<Class> narrow = std::exchange(classes_, {});
    TopicSummary summary;
    for (const Class& one : narrow)
        summary.add_aging(one.pattern, narrow.size() - 1, one.numbers.highest(), Instant::min());
    for (const TopicSummary::Item& item : summary.items()) classes_.push_back({item.pattern});
    for (const Class& one : narrow) {
        Class* wide = find_class(classes_, one.pattern);
        if (wide == nullptr) wide = find_class(classes_, "*");
        for (const auto& [first, last] : one.numbers) wide->numbers.add({first, last});
    }
    std::erase_if(classes_, [](const Class& one) { return one.numbers.is_empty(); });
}

// Fills the pause of a class that is shortest for its age. So busy topics lose their detail first,
// and a quiet topic keeps its latest pauses. Precondition: there is at most one range too many.
void StreamTopics::limit_ranges() {
    std::size_t count = 0;
    std::uint64_t newest = 0;
    for (const Class& one : classes_) {
        count += one.numbers.range_count();
        newest = std::max(newest, one.numbers.highest());
    }
    if (count <= kRangesMax) return;
    RangeSet* owner = &classes_.front().numbers;
    wire::NumberRange shortest;
    double least = 2;  // above any share
    for (Class& one : classes_) {
        std::uint64_t before = 0;
        for (const auto& [first, last] : one.numbers) {
            const wire::NumberRange pause{std::exchange(before, last), first};
            const double share = static_cast<double>(pause.last - pause.first) /
                                 (static_cast<double>(newest - pause.first) + kRecentNumbers);
            if (pause.first == 0 || share >= least) continue;
            least = share;
            owner = &one.numbers;
            shortest = pause;
        }
    }
    owner->add(shortest);
}

}  // namespace hearsay::gossip
