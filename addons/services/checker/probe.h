#pragma once

#include "config/services/services.h"

namespace hearsay::services {

// One look whether a service is well, for a process of its own: that becomes the service's user,
// so root reads nothing from the network. Returns its exit code, and prints why that is not 0.
int probe(const config::Service& service);

}  // namespace hearsay::services
