#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace hearsay::config {

// `*` matches any run of bytes, also none; `?` one character (a whole one, in UTF-8); all else
// itself. Takes at most pattern size x text size steps, whatever the pattern.
bool glob_matches(std::string_view pattern, std::string_view text);

// Whether `pattern` matches every text that `other` matches. Never wrongly true; false for some
// odd spellings of the same, such as "?*" and "*?".
bool glob_covers(std::string_view pattern, std::string_view other);

// Whether some text matches both patterns. Takes one size x other size steps.
bool globs_overlap(std::string_view one, std::string_view other);

// The whole characters among the first `size` bytes, and a star.
std::string starred(std::string_view text, std::size_t size);

// At most `count_max` patterns of `bytes_max` together that match all that `patterns` do, and as
// little else as shortening the longest of them gives. None has more than 255 bytes.
// Precondition: both limits are at least 1.
std::vector<std::string> covering_patterns(const std::set<std::string>& patterns,
                                           std::size_t count_max, std::size_t bytes_max);

}  // namespace hearsay::config
