#include "daemon/api/lines/glob.h"

#include <algorithm>

namespace hearsay::host {

bool TopicPatterns::add(std::string_view pattern) {
    const bool is_glob = pattern.find_first_of("*?") != std::string_view::npos;
    Pattern entry{std::string(pattern), is_glob};
    if (std::find(patterns_.begin(), patterns_.end(), entry) != patterns_.end()) return true;
    if (patterns_.size() >= kCountMax) return false;
    patterns_.push_back(std::move(entry));
    return true;
}

void TopicPatterns::remove(std::string_view pattern) {
    std::erase_if(patterns_, [&](const Pattern& entry) { return entry.text == pattern; });
}

bool TopicPatterns::match(std::string_view topic) const {
    return std::any_of(patterns_.begin(), patterns_.end(), [&](const Pattern& pattern) {
        return pattern.is_glob ? glob_matches(pattern.text, topic) : pattern.text == topic;
    });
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
