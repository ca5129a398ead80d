#pragma once

#include <chrono>
#include <ctime>

namespace hearsay::services {

using namespace std::chrono_literals;
using Span = std::chrono::milliseconds;
using Moment = std::chrono::time_point<std::chrono::steady_clock, Span>;

// Goes on while this host is suspended, as the other hosts do.
inline Moment moment_now() {
    timespec time{};
    clock_gettime(CLOCK_BOOTTIME, &time);
    return Moment(Span(time.tv_sec * 1000 + time.tv_nsec / 1'000'000));
}

}  // namespace hearsay::services
