#pragma once

#include <string>

namespace hearsay::os {

// Makes this process that user's, with their groups and a fresh environment, as cron does. Only
// root can become somebody else. `owns_output`: standard output and error are pipes made for this
// process. Throws std::runtime_error.
void become_user(const std::string& name, bool enters_home, bool owns_output);

}  // namespace hearsay::os
