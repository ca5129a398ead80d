#pragma once

#include <string>
#include <vector>

#include "base/endpoint.h"

namespace hearsay::services {

// Answers by UDP and TCP at each of the addresses, in one thread that waits for nobody. Throws
// std::runtime_error when it cannot listen.
[[noreturn]] void serve_dns(const std::vector<Endpoint>& addresses, const std::string& names_file);

}  // namespace hearsay::services
