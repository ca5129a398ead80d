#pragma once

#include <chrono>

#include "os/clock.h"

namespace hearsay::platform {

using namespace std::chrono_literals;
using Span = std::chrono::milliseconds;
using Moment = std::chrono::time_point<std::chrono::steady_clock, Span>;

// Goes on while this host is suspended, as the other hosts do.
inline Moment moment_now() {
    return Moment(std::chrono::floor<Span>(os::monotonic_now().time_since_epoch()));
}

// Signed, because records compare the times of different hosts.
inline std::int64_t wall_ms() { return static_cast<std::int64_t>(os::unix_ms()); }

}  // namespace hearsay::platform
