#include "config/text/glob.h"

#include <algorithm>
#include <cstdint>

namespace hearsay::config {
namespace {

// Of the character at `at`, its continuation bytes included.
std::size_t character_end(std::string_view text, std::size_t at) {
    ++at;
    while (at < text.size() && (static_cast<unsigned char>(text[at]) & 0xc0) == 0x80) ++at;
    return at;
}

// Only the last '*' is ever gone back to: whatever an earlier one could take, it can take too.
bool match_glob(std::string_view pattern, std::string_view text, bool is_text_glob) {
    std::size_t p = 0;
    std::size_t t = 0;
    std::size_t star = std::string_view::npos;
    std::size_t star_end = 0;  // of the text that the star takes
    while (t < text.size()) {
        if (p < pattern.size() && pattern[p] == '*') {
            star = p++;
            star_end = t;
        } else if (p < pattern.size() && pattern[p] == '?' && !(is_text_glob && text[t] == '*')) {
            ++p;
            t = character_end(text, t);
        } else if (p < pattern.size() && pattern[p] == text[t]) {
            ++p;
            ++t;
        } else if (star != std::string_view::npos) {
            p = star + 1;
            star_end = character_end(text, star_end);
            t = star_end;
        } else {
            return false;
        }
    }
    while (p < pattern.size() && pattern[p] == '*') ++p;
    return p == pattern.size();
}

}  // namespace

bool glob_matches(std::string_view pattern, std::string_view text) {
    return match_glob(pattern, text, false);
}

bool glob_covers(std::string_view pattern, std::string_view other) {
    return match_glob(pattern, other, true);
}

std::vector<std::string> covering_patterns(std::set<std::string> patterns, std::size_t count_max,
                                           std::size_t bytes_max) {
    while (true) {
        std::size_t bytes = 0;
        std::size_t longest = 0;
        for (const std::string& pattern : patterns) {
            bytes += pattern.size();
            longest = std::max(longest, pattern.size());
        }
        if (patterns.size() <= count_max && bytes <= bytes_max && longest <= UINT8_MAX)
            return {patterns.begin(), patterns.end()};
        if (longest <= 1) return {"*"};
        std::set<std::string> shorter;
        for (const std::string& pattern : patterns)
            shorter.insert(pattern.size() < longest ? pattern
                                                    : pattern.substr(0, longest - 2) + "*");
        patterns = std::move(shorter);
    }
}

}  // namespace hearsay::config
