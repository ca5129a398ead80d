#pragma once

#include <chrono>
#include <string>

#include "os/clock.h"
#include "os/process/job_pool.h"

// What the programs share that answer questions with a command.
namespace hearsay::platform {

// For how long a responder that is told to end goes on with the questions that it has. With
// os::JobPool::kGrace it fits into the TimeoutStopSec of hearsay-handlers.service.
inline constexpr std::chrono::seconds kDrainTimeout{8};

// Tells the command its `until`, as Unix time with milliseconds.
inline void export_deadline(os::Job& job) {
    const auto left = job.until - os::JobPool::Clock::now();
    const auto at_ms = static_cast<std::int64_t>(os::unix_ms()) +
                       std::chrono::floor<std::chrono::milliseconds>(left).count();
    job.environment.emplace_back(
        "HEARSAY_DEADLINE",
        std::to_string(at_ms / 1000) + "." + std::to_string(1000 + at_ms % 1000).substr(1));
}

}  // namespace hearsay::platform
