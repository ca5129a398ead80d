#pragma once

#include <cstdio>
#include <string>

namespace hearsay::handlers {

// One line of the service's log.
inline void tell(const std::string& text) {
    std::printf("%s\n", text.c_str());
    std::fflush(stdout);
}

}  // namespace hearsay::handlers
