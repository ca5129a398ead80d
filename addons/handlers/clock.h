#pragma once

#include <chrono>

#include "os/clock.h"

namespace hearsay::handlers {

using Clock = std::chrono::steady_clock;
using os::unix_ms;

}  // namespace hearsay::handlers
