#pragma once

#include <string>

#include "base/installation.h"

// What programs do otherwise when they are one user's.
namespace hearsay::config {

// For the programs beside the daemon: this process and what it starts belong to the user's daemon
// from now on. Throws std::runtime_error if there is no home.
void use_installation_of_user();

// With those above it, for this user alone. Throws std::runtime_error.
void make_private_folder(const std::string& folder);

}  // namespace hearsay::config
