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

// In UTF-8, as `?` counts them.
std::vector<std::string_view> characters_of(std::string_view text) {
    std::vector<std::string_view> characters;
    while (!text.empty()) {
        std::size_t size = 1;
        while (size < text.size() && (static_cast<unsigned char>(text[size]) & 0xc0) == 0x80)
            ++size;
        characters.push_back(text.substr(0, size));
        text.remove_prefix(size);
    }
    return characters;
}

}  // namespace

bool glob_matches(std::string_view pattern, std::string_view text) {
    return match_glob(pattern, text, false);
}

bool glob_covers(std::string_view pattern, std::string_view other) {
    return match_glob(pattern, other, true);
}

bool globs_overlap(std::string_view one, std::string_view other) {
    if (other.find_first_of("*?") == std::string_view::npos) return glob_matches(one, other);
    // Most patterns differ before their first wildcard.
    const std::size_t plain = std::min(one.find_first_of("*?"), other.find_first_of("*?"));
    if (one.substr(0, plain) != other.substr(0, plain)) return false;
    const auto rows = characters_of(one);
    const auto columns = characters_of(other);
    // Whether the first `row` and the first `column` characters can stand for the same text.
    const std::size_t width = columns.size() + 1;
    std::vector<bool> meets((rows.size() + 1) * width);
    meets[0] = true;
    for (std::size_t row = 0; row <= rows.size(); ++row)
        for (std::size_t column = 0; column < width; ++column) {
            const std::size_t at = row * width + column;
            if (!meets[at]) continue;
            const std::string_view a = row < rows.size() ? rows[row] : "";
            const std::string_view b = column < columns.size() ? columns[column] : "";
            if (a == "*" || b == "*") {  // it ends here, or takes the other's character
                if (!a.empty()) meets[at + width] = true;
                if (!b.empty()) meets[at + 1] = true;
            } else if (!a.empty() && !b.empty() && (a == b || a == "?" || b == "?")) {
                meets[at + width + 1] = true;
            }
        }
    return meets.back();
}

std::string starred(std::string_view text, std::size_t size) {
    while (size > 0 && size < text.size() && character_end(text, size - 1) != size) --size;
    return std::string(text.substr(0, size)) + "*";
}

namespace {

// A pattern is cut short along with the others, also where that merges it with none. This gives it
// back the common beginning of those that it stands for, as far as `room` more bytes allow.
std::vector<std::string> narrowed(const std::set<std::string>& wide,
                                  const std::set<std::string>& exact, std::size_t room) {
    std::set<std::string> result;
    for (const std::string& pattern : wide) {
        std::string narrow = pattern;
        if (!exact.contains(pattern)) {
            const std::string stem = pattern.substr(0, pattern.size() - 1);
            const auto first = exact.lower_bound(stem);
            std::size_t size = std::min<std::size_t>(first->size(), UINT8_MAX - 1);
            for (auto each = first; each != exact.end() && each->starts_with(stem); ++each)
                size =
                    std::min(size, static_cast<std::size_t>(
                                       std::ranges::mismatch(*first, *each).in1 - first->begin()));
            narrow = starred(*first, std::min(size, stem.size() + room));
            room -= narrow.size() - pattern.size();
        }
        result.insert(std::move(narrow));
    }
    return {result.begin(), result.end()};
}

std::set<std::string> shortened(const std::set<std::string>& patterns, std::size_t size_max) {
    std::set<std::string> result;
    for (const std::string& pattern : patterns)
        result.insert(result.end(),
                      pattern.size() <= size_max ? pattern : starred(pattern, size_max - 1));
    return result;
}

std::size_t bytes_of(const std::set<std::string>& patterns) {
    std::size_t bytes = 0;
    for (const std::string& pattern : patterns) bytes += pattern.size();
    return bytes;
}

}  // namespace

// Shorter patterns are never more, so the greatest size that fits is found by bisection.
std::vector<std::string> covering_patterns(const std::set<std::string>& patterns,
                                           std::size_t count_max, std::size_t bytes_max) {
    std::size_t longest = 1;
    for (const std::string& pattern : patterns) longest = std::max(longest, pattern.size());
    std::size_t fitting = 0;
    std::size_t too_long = std::min<std::size_t>(longest, UINT8_MAX) + 1;
    std::set<std::string> best;
    // Mostly they fit as they are, so that is tried first.
    for (std::size_t size = too_long - 1; size > fitting; size = (fitting + too_long) / 2) {
        std::set<std::string> tried = shortened(patterns, size);
        if (tried.size() <= count_max && bytes_of(tried) <= bytes_max) {
            fitting = size;
            best = std::move(tried);
        } else {
            too_long = size;
        }
    }
    if (fitting == 0) return {"*"};
    return narrowed(best, patterns, std::min<std::size_t>(bytes_max - bytes_of(best), UINT16_MAX));
}

}  // namespace hearsay::config
