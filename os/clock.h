#pragma once

#include <algorithm>
#include <ctime>

#include "base/insist.h"
#include "base/time.h"

namespace hearsay::os {

inline Duration clock_time(clockid_t clock) {
    timespec time{};
    INSIST(clock_gettime(clock, &time) == 0);
    return std::chrono::seconds(time.tv_sec) + Duration(time.tv_nsec);
}

// Goes on while this host is suspended, as the other hosts do.
inline Instant monotonic_now() { return Instant(clock_time(CLOCK_BOOTTIME)); }

// Milliseconds since 1970 on this host's wall clock, which may step.
inline std::uint64_t unix_ms() {
    const std::int64_t ms = clock_time(CLOCK_REALTIME) / std::chrono::milliseconds(1);
    return static_cast<std::uint64_t>(std::max<std::int64_t>(ms, 0));
}

}  // namespace hearsay::os
