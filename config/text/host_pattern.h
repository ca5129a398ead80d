#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

// Words that stand for several host names: "web*", "web?", "web[01-20]", "rack[1,3-5]-*".
namespace hearsay::config {

// No name has these characters. A tag or a role is never a pattern.
bool is_host_pattern(std::string_view word);
bool has_wildcard(std::string_view word);

// Writes out each [LIST] of numbers and ranges, as ClusterShell does: leading zeros of a range's
// first number set its width. Wildcards stay. nullopt: a list is malformed, a range descends, or
// there would be more than `count_max` words.
std::optional<std::vector<std::string>> expand_ranges(std::string_view word, std::size_t count_max);

}  // namespace hearsay::config
