#pragma once

#include <memory>
#include <string>

#include "tests/bench/load/link.h"

namespace hearsay::load {

// Only there when the package was when this was built.
std::unique_ptr<Link> make_zenoh_link(const std::string& endpoint);  // 0, 1, 2... in this order

}  // namespace hearsay::load
