#pragma once

#include <string>

namespace hearsay::host {

// A failure to start, and behind it what confines this process if that may be the cause:
// "Permission denied" alone sends people to owners and modes that are right.
std::string with_confinement(std::string failure);

}  // namespace hearsay::host
