#pragma once

#include <vector>

#include "cli/doctor/diagnosis.h"

namespace hearsay::client {

// Whether this host's packet filter lets in what hearsayd gets from the LANs of its interfaces.
std::vector<Finding> judge_firewall(const Json& facts, const LocalFacts& local, bool is_alone);

}  // namespace hearsay::client
