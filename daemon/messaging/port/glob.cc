#include "daemon/messaging/port/glob.h"

#include <algorithm>

namespace hearsay::host {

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

std::string_view TopicPatterns::first_match(std::string_view topic) const {
    for (const Pattern& pattern : patterns_)
        if (pattern.is_glob ? glob_matches(pattern.text, topic) : pattern.text == topic)
            return pattern.text;
    return {};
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
