#pragma once

#include "config/services/services.h"
#include "os/process/child_options.h"

namespace hearsay::services {

// One look whether a service is well, for a process of its own: that becomes the service's user,
// so root reads nothing from the network. It prints to `output` why its exit code is not 0.
os::ChildOptions probe_of(const config::Service& service, int output);

}  // namespace hearsay::services
