#pragma once

#include <string>

namespace hearsay::client {

// Prints a secret alone on standard output, for scripts, and `advice` about it on standard error.
// On a terminal the secret comes first. Elsewhere it comes last, below a line that calls it `name`,
// so that `2>&1` leaves no doubt about which line is which. Call it after all other output.
void print_secret(const char* name, const std::string& secret, const std::string& advice);

}  // namespace hearsay::client
