#pragma once

#include <vector>

#include "addons/handlers/folder.h"
#include "addons/handlers/journal.h"
#include "addons/handlers/runner.h"
#include "platform/health_report.h"

namespace hearsay::handlers {

// What keeps this service from doing what it is configured for. A command that fails is no such
// problem. Every local user can read the texts, so none quotes a file or a command.
std::vector<platform::HealthReport::Problem> health_problems(const Runner& runner,
                                                             const Folder& folder,
                                                             const Journal& journal);

}  // namespace hearsay::handlers
