#pragma once

#include <string>
#include <vector>

#include "api/rules.h"
#include "cli/shared/findings.h"
#include "config/handlers/handlers.h"
#include "platform/json.h"

namespace hearsay::client {

// The mistakes, and problems_of_host(), of all files in the folder.
std::vector<Finding> handler_findings(const std::string& folder);

// Topics of handlers for which no host may publish: their handlers never run.
std::vector<Finding> unheard_handlers(const std::string& folder, const api::Rules& rules);

}  // namespace hearsay::client
