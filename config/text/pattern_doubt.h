#pragma once

#include <cstdint>
#include <string>
#include <string_view>

// The one check for topic patterns that are valid but were probably meant otherwise. Any text is a
// topic, so a reader gets only a warning. A queue or group, which would miss its jobs, is refused.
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

}  // namespace hearsay::config
