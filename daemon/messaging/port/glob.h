#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "config/text/glob.h"

namespace hearsay::host {

using config::glob_matches;
using config::globs_overlap;

// The topics one connection listens to.
class TopicPatterns {
public:
    static constexpr std::size_t kCountMax = 256;

    // False when full. Adding one that is there changes nothing.
    bool add(std::string_view pattern);
    void remove(std::string_view pattern);
    void clear() { patterns_.clear(); }
    bool empty() const { return patterns_.empty(); }
    // From when on the reader wants it. Only the first call for a pattern counts.
    void set_beginning(std::string_view pattern, Instant began);
    // Those that began after `published` do not count.
    bool match(std::string_view topic, Instant published = Instant::max()) const;
    // The first pattern that matches; empty: none.
    std::string_view first_match(std::string_view topic) const;
    // Whether some topic matches both one of them and this pattern.
    bool overlap(std::string_view pattern) const;
    // Whether the topic itself is among them.
    bool names(std::string_view topic) const;
    std::vector<std::string> texts() const;

private:
    struct Pattern {
        std::string text;
        bool is_glob;
        std::optional<Instant> began{};
    };
    std::vector<Pattern> patterns_;
};

}  // namespace hearsay::host
