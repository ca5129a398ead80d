#pragma once

#include <functional>

#include "cli/exec/exec.h"
#include "cli/exec/idle_notice.h"

// `subscribe --group` and `--queue`: the command as a worker of what it has joined.
namespace hearsay::client {

// Runs the command for each job, and confirms it on exit code 0. At its limits or a termination
// signal it leaves the group and lets the commands finish; a second signal stops them.
void run_for_jobs(Visit& visit, ExecOptions options, const ListenLimits& limits,
                  std::chrono::milliseconds confirm_timeout, IdleNotice& idle);

// Shows each job of a queue group, and confirms it once it is written. It ends in the same ways.
void show_jobs(Visit& visit, const ListenLimits& limits, IdleNotice& idle,
               const std::function<void(const hearsay_item&)>& show);

}  // namespace hearsay::client
