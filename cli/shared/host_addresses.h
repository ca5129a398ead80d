#pragma once

#include <string>
#include <vector>

#include "cli/shared/host_groups.h"
#include "cli/shared/visit.h"

namespace hearsay::client {

// The words of --to for the entries. A name in an inventory is only an alias for its ansible_host,
// and staging often has the names of production, so the member of that name must have that address.
// Throws LineMistake if it does not. Asks the daemon only if there is an address.
std::vector<std::string> verified_words(const Globals& globals,
                                        const std::vector<HostEntry>& entries);

}  // namespace hearsay::client
