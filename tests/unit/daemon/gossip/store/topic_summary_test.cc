#include "daemon/gossip/store/topic_summary.h"

#include <random>

#include "config/text/glob.h"
#include "tests/catch.h"

namespace hearsay::gossip {
namespace {

bool covers(const TopicSummary& summary, const std::string& topic, std::uint64_t number = 0) {
    return std::ranges::any_of(summary.items(), [&](const TopicSummary::Item& item) {
        return item.number >= number && config::glob_matches(item.pattern, topic);
    });
}

TEST_CASE("a summary covers every topic that it was given, within its bounds", "[replay]") {
    const std::array<std::string, 7> parts{"a", "b", "/", ".", "1", "ü", std::string(40, 'x')};
    for (unsigned seed = 1; seed <= 100; ++seed) {
        CAPTURE(seed);
        std::mt19937 random(seed);
        const std::size_t count_max = 1 + random() % 8;
        TopicSummary summary;
        std::vector<std::string> topics(30);
        for (std::size_t number = 0; number < topics.size(); ++number) {
            for (std::size_t left = 1 + random() % 5; left > 0; --left)
                topics[number] += parts.at(random() % parts.size());
            if (seed % 2 == 0)
                summary.add(topics[number], count_max, number);
            else
                summary.add_aging(topics[number], count_max, number, {});
        }
        REQUIRE(summary.items().size() <= count_max);
        for (const TopicSummary::Item& item : summary.items())
            REQUIRE(item.pattern.size() <= TopicSummary::kPatternSizeMax);
        for (std::size_t number = 0; number < topics.size(); ++number)
            REQUIRE(covers(summary, topics[number], number));
    }
}

TEST_CASE("a thousand topics of one family take one pattern, which covers no other", "[replay]") {
    TopicSummary summary;
    summary.add("alarm", 4);
    for (int i = 0; i < 1000; ++i) summary.add("logs/" + std::to_string(i), 4);
    CHECK(summary.items().size() == 2);
    CHECK_FALSE(covers(summary, "orders/new"));
}

TEST_CASE("a star of long ago does not stand for what is added later", "[replay]") {
    TopicSummary summary;
    summary.add_aging("*", 3, 1, {});
    for (std::uint64_t number = 2; number <= 9; ++number)
        summary.add_aging(std::string(1, static_cast<char>('a' + number)), 3, number, {});
    CHECK(covers(summary, "alarms", 7));
    CHECK_FALSE(covers(summary, "alarms", 8));
}

}  // namespace
}  // namespace hearsay::gossip
