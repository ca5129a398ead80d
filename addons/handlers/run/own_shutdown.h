#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "os/process/descendants.h"

// Whether a command that a shutdown cuts off has asked for it. systemd does not say who has, so
// this goes by what the command is doing: docs/decisions/execution.md#shutdowns.
namespace hearsay::handlers {

// One of its processes is `reboot` or the like, or a `sleep` behind that. `words` are those that
// the command was started with, and `processes` has parents first.
bool is_asking_for_shutdown(const std::vector<std::string>& words,
                            const std::vector<os::Descendant>& processes);

// A `sleep` process that a shell has started.
struct RunningSleep {
    std::string duration;  // its argument
    // How long the shell had been running by then. None: the sleep has replaced the shell.
    std::optional<double> after_seconds;
    bool is_nested = false;  // the shell is not the command itself, but one of its programs
};

// Whether the shell has got past a reboot or power-off of `script`, given that it is in this sleep.
// False if that is in doubt and the script may have work left.
bool is_sleep_behind_shutdown(std::string_view script, const RunningSleep& sleep);

}  // namespace hearsay::handlers
