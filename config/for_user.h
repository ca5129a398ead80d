#pragma once

#include <string>

#include "base/installation.h"

// What programs do otherwise when they are one user's.
namespace hearsay::config {

// For the programs beside the daemon: takes `--user` out of the arguments of main(). If it was
// there, this process and what it starts belong to the user's daemon from now on. Ends the process
// with one line if there is no home.
void take_user_option(int& count, char** words);

// With those above it, for this user alone. Throws std::runtime_error.
void make_private_folder(const std::string& folder);

}  // namespace hearsay::config
