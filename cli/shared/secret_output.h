#pragma once

#include <string>

namespace hearsay::client {

// Prints a secret alone on standard output, for scripts, and `advice` about it on standard error.
// On a terminal the secret comes first. Elsewhere a line calls it `name`; after `2>&1` that line
// and the secret come last. Call it after all other output.
void print_secret(const char* name, const std::string& secret, const std::string& advice);

}  // namespace hearsay::client
