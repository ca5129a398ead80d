#pragma once

#include "api/clients.h"
#include "daemon/node/findings.h"

namespace hearsay::host {

// Of this host's programs that have a problem. They are advice, and never quote a program's error.
std::vector<Finding> find_program_problems(std::vector<api::Client> clients);
Finding draining_finding();

}  // namespace hearsay::host
