#pragma once

#include "api/queues.h"
#include "daemon/node/findings.h"

namespace hearsay::host {

// What needs a person in the queues and groups of the whole network. All are notices, so `check`
// warns of them, and a restart of a host or a short backlog gives none.
std::vector<Finding> find_job_problems(const std::vector<api::Queue>& queues,
                                       const std::vector<api::Group>& groups,
                                       const gossip::Snapshot& snapshot, Duration uptime);

}  // namespace hearsay::host
