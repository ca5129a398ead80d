#pragma once

#include <string>

#include "cli/shared/visit.h"

namespace hearsay::client {

// Prints a secret alone on standard output, for scripts, and `advice` about it on standard error.
// On a terminal the secret comes first. Elsewhere a line calls it `name`; after `2>&1` that line
// and the secret come last. Call it after all other output.
void print_secret(const char* name, const std::string& secret, const std::string& advice);

// About a new admin key. It has the key only if standard error is a terminal: a script's output
// ends up in logs.
std::string recovery_advice(const std::string& recovery_key);

// For whoever is given the network's token. Empty, unless that token admits nobody by itself.
std::string admission_advice(Visit& visit);

}  // namespace hearsay::client
