#pragma once

#include <optional>
#include <string>

#include "cli/setup/generated_file.h"
#include "cli/setup/request.h"

namespace hearsay::client::setup {

// The table [[run]] that --allow-run asks for, in `folder`; nullopt if nothing has to be written.
// Changes nothing. Throws Stop if the user does not exist, or another table gives the same hosts
// another user.
std::optional<GeneratedFile> plan_run_grant(const Request& request, const std::string& folder,
                                            Report& report);

}  // namespace hearsay::client::setup
