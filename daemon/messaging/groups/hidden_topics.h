#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "daemon/messaging/port/glob.h"

namespace hearsay::host {

// What the patterns of a group leave out. A pattern makes jobs only of the topics that some worker
// which gave it may read, or one user could make the messages of all others expire as its jobs.
class HiddenTopics {
public:
    using Patterns = std::vector<std::string>;

    // Somebody has given the pattern, and may not read these within it.
    void add(const std::string& pattern, const Patterns& hidden) {
        const auto [entry, is_new] = by_pattern_.try_emplace(pattern, hidden);
        if (!is_new)
            std::erase_if(entry->second,
                          [&](const auto& one) { return std::ranges::count(hidden, one) == 0; });
    }

    const Patterns& of(const std::string& pattern) const {
        static const Patterns kNone;
        const auto found = by_pattern_.find(pattern);
        return found == by_pattern_.end() ? kNone : found->second;
    }
    bool hides(const std::string& pattern, std::string_view topic) const {
        return std::ranges::any_of(of(pattern),
                                   [&](const auto& one) { return glob_matches(one, topic); });
    }
    // Those patterns that leave anything out.
    std::vector<std::pair<std::string, Patterns>> entries() const {
        std::vector<std::pair<std::string, Patterns>> found;
        for (const auto& entry : by_pattern_)
            if (!entry.second.empty()) found.emplace_back(entry);
        return found;
    }

private:
    std::map<std::string, Patterns> by_pattern_;
};

}  // namespace hearsay::host
