#pragma once

#include <chrono>

#include "cli/exec/exec.h"
#include "cli/exec/idle_notice.h"

// `subscribe --group` and `--queue`: the command as a worker of what it has joined.
namespace hearsay::client {

// Runs the command for each job, and confirms it on exit code 0. At its limits or a termination
// signal it leaves the group and lets the commands finish; a second signal stops them.
void run_for_jobs(Visit& visit, ExecOptions options, const ListenLimits& limits,
                  std::chrono::milliseconds confirm_timeout, IdleNotice& idle);

}  // namespace hearsay::client
