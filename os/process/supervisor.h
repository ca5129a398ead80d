#pragma once

#include <sys/types.h>

#include <chrono>

#include "os/process/child_options.h"

// The process between a Child's owner and its program. It adopts the program's orphans, so that
// none escapes, and it outlives an owner that is killed, so that they still end.
namespace hearsay::os {

// For a process that SIGKILL does not end: it hangs in a file system, or is another user's.
inline constexpr std::chrono::seconds kKillPatience{5};

// From the supervisor to the owner. The owner sends single bytes, SIGTERM or SIGKILL.
struct SupervisorReport {
    enum class Kind { started, exec_failed, killed_leftovers, exited, signalled, over };
    Kind kind;
    int value;  // pid, errno, exit code or signal
};

// Called after fork(), with all signals blocked. Exits, closing `socket`, when the child is over.
[[noreturn]] void supervise(const ChildOptions& options, int socket, pid_t owner) noexcept;

}  // namespace hearsay::os
