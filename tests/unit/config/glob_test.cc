#include "config/text/glob.h"

#include <bitset>

#include "tests/catch.h"

namespace hearsay::config {
namespace {

// All texts of up to `size_max` of these letters.
std::vector<std::string> texts_of(const std::vector<std::string>& letters, std::size_t size_max) {
    std::vector<std::string> texts{""};
    for (std::size_t size = 0, begin = 0; size < size_max; ++size)
        for (const std::size_t end = texts.size(); begin < end; ++begin)
            for (const std::string& letter : letters) texts.push_back(texts[begin] + letter);
    return texts;
}

}  // namespace

TEST_CASE("two patterns overlap exactly if some text matches both") {
    // The two letters share their first byte. Each character of a shortest common text stands for
    // one that is no star in either pattern, so it has at most 6.
    const auto patterns = texts_of({"\u00e4", "\u00f6", "*", "?"}, 4);
    const auto texts = texts_of({"\u00e4", "\u00f6"}, 6);
    std::vector<std::bitset<128>> matched(patterns.size());
    for (std::size_t i = 0; i < patterns.size(); ++i)
        for (std::size_t k = 0; k < texts.size(); ++k)
            matched[i].set(k, glob_matches(patterns[i], texts[k]));
    for (std::size_t i = 0; i < patterns.size(); ++i)
        for (std::size_t k = 0; k < patterns.size(); ++k)
            if (globs_overlap(patterns[i], patterns[k]) != (matched[i] & matched[k]).any())
                FAIL(patterns[i] << " and " << patterns[k]);
    CHECK(globs_overlap("telemetry/*", "tele*/cpu"));
    CHECK_FALSE(globs_overlap("telemetry/*", "logs/*"));
}

TEST_CASE("a text is starred between characters") {
    const std::string text = "a\u00e4\u20acb";  // of 1, 2, 3 and 1 bytes
    const std::vector<std::string> by_size{
        "*",        "a*", "a*", "a\u00e4*", "a\u00e4*", "a\u00e4*", "a\u00e4\u20ac*",
        text + "*", text + "*"};
    for (std::size_t size = 0; size < by_size.size(); ++size)
        CHECK(starred(text, size) == by_size[size]);
}

}  // namespace hearsay::config
