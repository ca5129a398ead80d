#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cli/shared/visit.h"

namespace hearsay::client {

// Runs a command in our place, as sudo does: input, output and terminal are its own, and whoever
// ends us ends it. Meanwhile the connection is kept, over restarts of the daemon, too. Returns its
// exit code, 128 and the signal that ended it, or as a shell 126 or 127 when it cannot be run.
int run_in_our_place(const std::vector<std::string>& words, Client& client);

}  // namespace hearsay::client
