#pragma once

#include "addons/services/view/addresses.h"
#include "config/services/services.h"
#include "os/process/child_options.h"

namespace hearsay::services {

// One look whether a service is well, for a process of its own: that becomes the service's user,
// so root reads nothing from the network. It prints to `output` why its exit code is not 0.
//
// The default check connects to all of `targets`, and passes if one accepts. It then prints a
// character for each, kAccepted or another.
os::ChildOptions probe_of(const config::Service& service, const Addresses& targets, int output);

inline constexpr char kAccepted = '+';

}  // namespace hearsay::services
