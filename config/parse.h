#pragma once

#include <toml++/toml.h>

#include <string>
#include <string_view>
#include <vector>

#include "config/text/problem.h"

namespace hearsay::config {

// A text as TOML. Mistakes after which the rest still means what it says are reported and passed
// over, so that all are told at once: a key given twice, a value of which it is clear what was
// meant. A section that begins a second time begins another table. After any other mistake nothing
// is certain, and the rest is not read. Nothing is read of a file that is not UTF-8.
std::vector<toml::table> parse(std::string_view bytes, const std::string& file,
                               std::vector<Problem>& problems);

// A key as a message may show it, whatever stands between its quotes.
std::string shown(std::string_view key);

}  // namespace hearsay::config
