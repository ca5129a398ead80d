#pragma once

#include <string_view>

namespace hearsay::config {

// `*` matches any run of bytes, also none; `?` one character (a whole one, in UTF-8); all else
// itself. Takes at most pattern size x text size steps, whatever the pattern.
bool glob_matches(std::string_view pattern, std::string_view text);

// Whether `pattern` matches every text that `other` matches. Never wrongly true; false for some
// odd spellings of the same, such as "?*" and "*?".
bool glob_covers(std::string_view pattern, std::string_view other);

}  // namespace hearsay::config
