#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"

namespace hearsay::gossip {

// A few patterns that together cover any number of topics. They outlast the messages, so that a
// reader gets a gap only if what has gone may have been for it.
//
// Beyond `count_max`, the two most similar patterns are merged into their common beginning and a
// star. So it errs towards a gap, never towards silence.
class TopicSummary {
public:
    static constexpr std::size_t kPatternSizeMax = 64;

    struct Item {
        std::string pattern;
        // The highest that were given with the topics it stands for.
        std::uint64_t number = 0;
        Instant deadline = Instant::min();
    };

    static bool covers(std::string_view pattern, std::string_view topic);

    // `topic` may itself be a pattern of another summary.
    void add(std::string_view topic, std::size_t count_max, std::uint64_t number = 0);
    // For a summary that lasts: a lone star takes in nothing new, or it would stand for the newest
    // topic for ever. Where no patterns are similar, it stands for the two with the lowest numbers.
    void add_aging(std::string_view topic, std::size_t count_max, std::uint64_t number,
                   Instant deadline);
    const std::vector<Item>& items() const { return items_; }

private:
    void append(std::string_view topic, std::uint64_t number, Instant deadline);
    std::string closest_pattern();
    void merge(std::string pattern);

    std::vector<Item> items_;
};

// The summary of one batch, without deadlines. There is one for each stored batch, so it is a
// single string, which needs no memory of its own for one topic of up to 12 bytes.
class PackedTopics {
public:
    PackedTopics() = default;
    // A number beyond 65,535 becomes that.
    explicit PackedTopics(const TopicSummary& summary);
    explicit PackedTopics(std::string_view topic);

    std::vector<TopicSummary::Item> items() const;

private:
    std::string bytes_;  // for each: size u8 | pattern | number u16
};

}  // namespace hearsay::gossip
