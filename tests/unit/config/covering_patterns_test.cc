#include <algorithm>
#include <array>
#include <random>
#include <span>

#include "config/text/glob.h"
#include "tests/catch.h"

namespace hearsay::config {

TEST_CASE("patterns that are made to fit still match all that they did") {
    std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the same cases in each run
    const auto text_of = [&](std::span<const std::string_view> letters, std::size_t size_max) {
        std::string text;
        for (std::size_t left = 1 + random() % size_max; left > 0; --left)
            text += letters[random() % letters.size()];
        return text;
    };
    constexpr std::array<std::string_view, 6> kLetters{"a", "b", "/", "\u00e4", "*", "?"};
    for (int round = 0; round < 200; ++round) {
        std::set<std::string> patterns;
        for (std::size_t left = random() % 40; left > 0; --left)
            patterns.insert(text_of(kLetters, 6));
        const std::vector<std::string> fitted = covering_patterns(patterns, 12, 50);
        std::size_t bytes = 0;
        for (const std::string& pattern : fitted) bytes += pattern.size();
        REQUIRE((fitted.size() <= 12 && bytes <= 50));
        for (int tries = 0; tries < 50; ++tries) {
            const std::string topic = text_of(std::span(kLetters).first(4), 7);
            const auto matches = [&](const std::string& pattern) {
                return glob_matches(pattern, topic);
            };
            if (std::ranges::any_of(patterns, matches))
                REQUIRE(std::ranges::any_of(fitted, matches));
        }
    }
}

TEST_CASE("many numbered topics become their common prefixes") {
    std::set<std::string> patterns{"alarm"};
    for (int number = 100; number < 1000; ++number)
        patterns.insert("jobs/" + std::to_string(number));
    const std::vector<std::string> fitted = covering_patterns(patterns, 32, 900);
    CHECK(fitted.size() == 10);
    CHECK(fitted.front() == "alarm");
    CHECK(fitted.back() == "jobs/9*");
}

TEST_CASE("a long prefix is not cut short for the sake of other patterns") {
    std::set<std::string> patterns;
    for (int number = 0; number < 30; ++number) {
        patterns.insert("user/gateway1/" + std::to_string(number));
        patterns.insert("room" + std::to_string(number) + "/x");
    }
    CHECK(covering_patterns(patterns, 24, 900).back() == "user/gateway1/*");
}

}  // namespace hearsay::config
