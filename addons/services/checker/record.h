#pragma once

#include "addons/services/checker/check.h"

namespace hearsay::services {

// The value of `service/NAME` (API.md). `run`: the token of this process. `before`: the value
// that the daemon has now.
std::string record_of(const Check& check, const std::string& run, const std::string& before);

}  // namespace hearsay::services
