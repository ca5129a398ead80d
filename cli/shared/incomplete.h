#pragma once

#include <unistd.h>

#include <optional>

#include "cli/shared/visit.h"

// How commands show that a listing may lack what other hosts have.
namespace hearsay::client {

inline constexpr const char* kNotSynced =
    "this host has not caught up with the others; see `hearsay status`";

// Only on a terminal, as cron mails any output. Scripts have `--json` and `wait --synced`.
inline void tell_if_incomplete(std::optional<bool> is_complete) {
    if (is_complete == false && isatty(STDERR_FILENO) != 0)
        warn_once(std::string("this list may be incomplete: ") + kNotSynced);
}

// Adds the key "complete", unless the daemon is too old to say.
inline Json with_completeness(Json listing, std::optional<bool> is_complete) {
    if (is_complete.has_value()) listing["complete"] = *is_complete;
    return listing;
}

}  // namespace hearsay::client
