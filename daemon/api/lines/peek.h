#pragma once

#include <string>
#include <string_view>

namespace hearsay::host {

// One member of a JSON object that a local program has written: a string as it is, a flag as "true"
// or "false", a whole number in digits, and empty for anything else. Of two members of one name the
// last counts.
std::string peek_json(std::string_view object, std::string_view key);

}  // namespace hearsay::host
