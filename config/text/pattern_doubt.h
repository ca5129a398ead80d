#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

// The one check for topic patterns that are valid but were probably meant otherwise. Any text is a
// topic, so a program that reads gets only a warning. The command, a queue and a group are refused.
namespace hearsay::config {

enum class PatternDoubt : std::uint8_t {
    none,
    comma,             // as if it were a list
    outer_space,       // at its beginning or end
    foreign_wildcard,  // a level is a wildcard in NATS (a last `>`) or MQTT (`+`, a last `#`)
};

PatternDoubt doubt_about_pattern(std::string_view pattern);

// A sentence that names the pattern and says what to write instead. Empty if there is no doubt.
std::string pattern_warning(const std::string& pattern);

// Patterns that cover what one such as "db/#" or "a, b" means in other systems. There are none for
// a pattern that leaves no doubt.
std::vector<std::string> possible_meanings(std::string_view pattern);

// Whether a rule with this pattern restricts the topic. A doubtful rule closes all that it may
// mean.
bool rule_covers(std::string_view pattern, std::string_view topic);

}  // namespace hearsay::config
