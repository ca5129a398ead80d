#pragma once

#include <functional>

#include "os/arguments.h"

namespace hearsay::os {

// The main() of every program beside the daemon. It reads the arguments, `--user` among them, and
// calls `serve` once Installation::current() is settled. Exit codes: 0 when `serve` returns, 1 when
// it throws, EX_USAGE for wrong arguments, EX_CONFIG for `--user` without a usable home.
int service_main(CommandLine line, int count, char** words, const std::function<void()>& serve);

// What service_main() does with an exception. Returns the exit code.
int report_failure(const char* program, const std::exception& error);

}  // namespace hearsay::os
