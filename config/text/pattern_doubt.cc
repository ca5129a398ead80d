#include "config/text/pattern_doubt.h"

#include "config/text/typed.h"

namespace hearsay::config {
namespace {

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

}  // namespace

PatternDoubt doubt_about_pattern(std::string_view pattern) {
    if (pattern.find(',') != pattern.npos) return PatternDoubt::comma;
    if (pattern.starts_with(' ') || pattern.ends_with(' ')) return PatternDoubt::outer_space;
    return with_own_wildcards(pattern) == pattern ? PatternDoubt::none
                                                  : PatternDoubt::foreign_wildcard;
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

}  // namespace hearsay::config
