#pragma once

#include <chrono>
#include <cstdint>

namespace hearsay::handlers {

using Clock = std::chrono::steady_clock;

inline std::uint64_t unix_ms() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(std::chrono::floor<std::chrono::milliseconds>(now).count());
}

}  // namespace hearsay::handlers
