#include "config/text/pattern_doubt.h"

#include <algorithm>

#include "config/text/glob.h"
#include "config/text/typed.h"

namespace hearsay::config {
namespace {

bool is_foreign_wildcard(std::string_view pattern, std::size_t at) {
    const auto is_separator = [](char c) { return c == '.' || c == '/'; };
    const bool is_last = at + 1 == pattern.size();
    return (pattern[at] == '+' || (is_last && (pattern[at] == '>' || pattern[at] == '#'))) &&
           (at == 0 || is_separator(pattern[at - 1])) && (is_last || is_separator(pattern[at + 1]));
}

std::string with_own_wildcards(std::string_view pattern) {
    std::string own(pattern);
    for (std::size_t i = 0; i < own.size(); ++i)
        if (is_foreign_wildcard(pattern, i)) own[i] = '*';
    return own;
}

}  // namespace

PatternDoubt doubt_about_pattern(std::string_view pattern) {
    if (pattern.find(',') != pattern.npos) return PatternDoubt::comma;
    if (pattern.starts_with(' ') || pattern.ends_with(' ')) return PatternDoubt::outer_space;
    for (std::size_t i = 0; i < pattern.size(); ++i)
        if (is_foreign_wildcard(pattern, i)) return PatternDoubt::foreign_wildcard;
    return PatternDoubt::none;
}

std::string pattern_warning(const std::string& pattern) {
    switch (doubt_about_pattern(pattern)) {
        case PatternDoubt::comma:
            return "'" + pattern +
                   "' is one pattern with a comma in it: give several patterns separately";
        case PatternDoubt::outer_space:
            return "'" + pattern +
                   "' matches only topics with the same space at their beginning or end: write '" +
                   std::string(trimmed(pattern)) + "'";
        case PatternDoubt::foreign_wildcard:
            return "in '" + pattern +
                   "', >, # and + match only themselves: the wildcard is *, as in '" +
                   with_own_wildcards(pattern) + "'";
        case PatternDoubt::none:
            break;
    }
    return "";
}

std::vector<std::string> possible_meanings(std::string_view pattern) {
    std::vector<std::string> meanings;
    if (doubt_about_pattern(pattern) == PatternDoubt::none) return meanings;
    for (std::size_t at = 0; at < pattern.size();) {
        const std::size_t end = std::min(pattern.find(',', at), pattern.size());
        const std::string_view part = trimmed(pattern.substr(at, end - at));
        if (!part.empty()) meanings.push_back(with_own_wildcards(part));
        // In MQTT, "db/#" also matches "db".
        if (part.size() > 2 && part.ends_with("/#"))
            meanings.push_back(with_own_wildcards(part.substr(0, part.size() - 2)));
        at = end + 1;
    }
    return meanings;
}

bool rule_covers(std::string_view pattern, std::string_view topic) {
    const auto matches = [&](std::string_view one) { return glob_matches(one, topic); };
    return matches(pattern) || std::ranges::any_of(possible_meanings(pattern), matches);
}

}  // namespace hearsay::config
