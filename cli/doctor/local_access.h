#pragma once

#include <vector>

#include "cli/shared/findings.h"
#include "config/settings/config.h"

// Access rules that do not do what they seem to, for `doctor`.
namespace hearsay::client {

// A note for each list of [api] that names an account whose rights are fixed.
std::vector<Finding> unused_grants(const config::Api& api);

}  // namespace hearsay::client
