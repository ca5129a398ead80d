#pragma once

#include <sysexits.h>

#include <chrono>
#include <string>

#include "client/hearsay.hpp"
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

// The status of the reply of a command that has ended so. The exit codes of sysexits.h that blame
// the caller keep a command's refusals from counting as a broken service.
inline client::StatusCode status_of(const os::JobEnd& end) {
    using client::StatusCode;
    if (end.failure.empty()) return StatusCode::ok;
    if (end.is_stopped) return StatusCode::deadline_exceeded;  // or its caller no longer waits
    if (end.has_exited_with(EX_USAGE) || end.has_exited_with(EX_DATAERR))
        return StatusCode::invalid_argument;
    if (end.has_exited_with(EX_NOINPUT)) return StatusCode::not_found;
    return end.has_exited_with(EX_NOPERM) ? StatusCode::permission_denied : StatusCode::unknown;
}

}  // namespace hearsay::platform
