#pragma once

#include <sys/types.h>

#include "base/time.h"

namespace hearsay::os {

// Returns whether a process of any user, which was running at that time, is known to have ended.
// A `pid` of 0 is one in another pid namespace, whose end only a reboot proves.
bool has_process_ended(pid_t pid, WallTime was_running);

}  // namespace hearsay::os
