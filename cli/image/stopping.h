#pragma once

#include <vector>

#include "base/installation.h"
#include "cli/image/directory.h"
#include "config/settings/config.h"

// A program that still runs would write its state again after it has been deleted.
namespace hearsay::client {

// Stops the units that have state; they stay enabled. Does nothing without systemd. Throws Stop.
void stop_units();

// Throws Stop if the daemon or a service of this installation runs. While the result lives, the
// locks of their directories keep them from starting.
std::vector<Directory> lock_out_programs(const Installation& installation,
                                         const config::Config& config);

}  // namespace hearsay::client
