#pragma once

#include <string>

namespace hearsay::platform {

// The help text for the metric of one of the daemon's counters. A counter that only a newer daemon
// has gets a text that points to the manual.
std::string counter_help(const std::string& counter);

}  // namespace hearsay::platform
