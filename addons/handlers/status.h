#pragma once

#include <string>
#include <system_error>

#include "addons/handlers/folder.h"
#include "addons/handlers/runner.h"

namespace hearsay::handlers {

// For `hearsay handlers`: what runs, what ran and what is wrong, as a file of JSON that is replaced
// as a whole. False: it could not be written.
std::error_code write_status(const std::string& file, const Runner& runner, const Folder& folder);

}  // namespace hearsay::handlers
