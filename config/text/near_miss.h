#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>

// Typing mistakes in words that select hosts. Stricter than closest(), because a near miss is
// refused: numbers, single letters and words such as "inactive" beside "active" are meant as typed.
namespace hearsay::config {

// The first of `texts` that differs only by case, punctuation or leading zeros, or by a slip in
// some of its runs of letters: a letter dropped or doubled, or two swapped. Another letter or a
// longer word makes another name, as "gpu" is beside "cpu" and "webmail" beside "web".
std::optional<std::string> near_miss_of(std::string_view word, const std::set<std::string>& texts);

// Whether the value of the tag `word` shortens that of `tag`, as env=prod does env=production: in
// place of a run of letters it has the first three or more. A number is never shortened.
bool abbreviates_tag(std::string_view word, std::string_view tag);

// The pattern with one such slip corrected, so that it matches one of `names`; or that name.
std::optional<std::string> near_miss_of_pattern(std::string_view pattern,
                                                const std::set<std::string>& names);

}  // namespace hearsay::config
