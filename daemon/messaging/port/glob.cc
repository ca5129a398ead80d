#include "daemon/messaging/port/glob.h"

#include <algorithm>

namespace hearsay::host {
namespace {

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

bool globs_overlap(std::string_view one, std::string_view other) {
    if (other.find_first_of("*?") == std::string_view::npos) return glob_matches(one, other);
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

std::string with_own_wildcards(std::string_view pattern) {
    const auto is_separator = [](char c) { return c == '.' || c == '/'; };
    std::string own(pattern);
    for (std::size_t i = 0; i < own.size(); ++i) {
        const bool is_last = i + 1 == own.size();
        const bool is_level =
            (i == 0 || is_separator(own[i - 1])) && (is_last || is_separator(own[i + 1]));
        if (is_level && (own[i] == '+' || (is_last && (own[i] == '>' || own[i] == '#'))))
            own[i] = '*';
    }
    return own;
}

bool TopicPatterns::add(std::string_view pattern) {
    const bool is_glob = pattern.find_first_of("*?") != std::string_view::npos;
    if (names(pattern)) return true;
    if (patterns_.size() >= kCountMax) return false;
    patterns_.push_back({std::string(pattern), is_glob});
    return true;
}

void TopicPatterns::remove(std::string_view pattern) {
    std::erase_if(patterns_, [&](const Pattern& entry) { return entry.text == pattern; });
}

void TopicPatterns::set_beginning(std::string_view pattern, Instant began) {
    const auto found = std::ranges::find(patterns_, pattern, &Pattern::text);
    if (found != patterns_.end() && !found->began) found->began = began;
}

bool TopicPatterns::match(std::string_view topic, Instant published) const {
    return std::any_of(patterns_.begin(), patterns_.end(), [&](const Pattern& pattern) {
        return pattern.began <= published &&
               (pattern.is_glob ? glob_matches(pattern.text, topic) : pattern.text == topic);
    });
}

bool TopicPatterns::overlap(std::string_view pattern) const {
    return std::ranges::any_of(
        patterns_, [&](const Pattern& own) { return globs_overlap(own.text, pattern); });
}

bool TopicPatterns::names(std::string_view topic) const {
    return std::ranges::count(patterns_, topic, &Pattern::text) > 0;
}

std::vector<std::string> TopicPatterns::texts() const {
    std::vector<std::string> all;
    for (const Pattern& pattern : patterns_) all.push_back(pattern.text);
    return all;
}

}  // namespace hearsay::host
