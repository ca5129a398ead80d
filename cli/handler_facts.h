#pragma once

#include <string>
#include <vector>

#include "cli/shared/findings.h"
#include "config/handlers/handlers.h"
#include "platform/json.h"

namespace hearsay::client {

// What keeps a handler from running though its file says nothing wrong: no such user, no such
// program, one that this user may not run, or that everybody may write.
std::vector<Finding> problems_of_host(const config::Handler& handler);

// That, and the mistakes, of all files in the folder.
std::vector<Finding> handler_findings(const std::string& folder);

// Topics of handlers for which no host may publish, by `rules` as of network.rules: their handlers
// never run.
std::vector<Finding> unheard_handlers(const std::string& folder, const Json& rules);

}  // namespace hearsay::client
