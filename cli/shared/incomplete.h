#pragma once

#include <unistd.h>

#include "cli/shared/visit.h"

// How commands show that a listing may lack what other hosts have.
namespace hearsay::client {

inline constexpr const char* kNotSynced =
    "this host has not caught up with the others; see `hearsay status`";

// Only on a terminal, as cron mails any output. Scripts have `--json` and `wait --synced`.
inline void tell_if_incomplete(bool is_complete) {
    if (!is_complete && isatty(STDERR_FILENO) != 0)
        warn_once(std::string("this list may be incomplete: ") + kNotSynced);
}

inline Json with_completeness(Json listing, bool is_complete) {
    listing["complete"] = is_complete;
    return listing;
}

}  // namespace hearsay::client
