#pragma once

#include "cli/shared/findings.h"
#include "config/handlers/handlers.h"
#include "config/services/services.h"

namespace hearsay::client {

// What keeps a configured command from running though its file is valid: no such user, no such
// program, one that this user may not run, or one that others may write.
std::vector<Finding> problems_of_host(const config::Handler& handler);
std::vector<Finding> problems_of_host(const config::ServiceFile& file);

}  // namespace hearsay::client
