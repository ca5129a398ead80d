#pragma once

#include <string>

#include "config/settings/config.h"

namespace hearsay::config {

// The whole Config as TOML, a section after the other, every key with its value; a comment names
// the default where the value is another. Loading the text gives the same Config again.
std::string show(const Config& config);
// The same for commands of every release. Up to 0.4.0 they refuse keys that they do not know, so
// those that came after 9dfde4d are left out while they have their default. The text does not tell
// flood.adaptive and flood.auto_leaf: the API says them separately.
std::string show_to_any(const Config& config);

}  // namespace hearsay::config
