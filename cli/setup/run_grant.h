#pragma once

#include <string>
#include <vector>

#include "cli/setup/generated_file.h"
#include "cli/setup/request.h"

namespace hearsay::client::setup {

// The tables [[run]] that --allow-run asks for and that `folder` lacks. `adds`: each sender gets a
// file of its own, so the others keep their grant and their user. Changes nothing. Throws Stop if
// the user does not exist, or another table gives the same hosts another user.
std::vector<GeneratedFile> plan_run_grants(const Request& request, bool adds,
                                           const std::string& folder, Report& report);

}  // namespace hearsay::client::setup
