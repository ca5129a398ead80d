#pragma once

#include "api/status.h"

namespace hearsay::client {

// Whether the daemon's counts of messages may include those with which hosts run queues and groups.
// These are about ten for each job. A host without links sends none.
inline bool counts_upkeep(const api::Status& status) {
    return status.links > 0 && (!status.queues.empty() || !status.groups.empty());
}

}  // namespace hearsay::client
