#pragma once

#include "api/clients.h"
#include "daemon/node/findings.h"

namespace hearsay::host {

// The services that this host's programs call, and that are absent or broken.
std::vector<Finding> find_call_problems(const std::vector<api::CalledService>& services);
// The running hosts that store the ACLs on answering, and do not enforce them.
std::vector<Finding> find_unenforced_acls(const NodeFacts& facts);

}  // namespace hearsay::host
