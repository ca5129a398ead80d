#pragma once

#include <string>
#include <vector>

#include "cli/shared/visit.h"

// Publishing the offer that hearsay-files has worded, and ending those that it replaces.
namespace hearsay::client {

struct PublishedOffer {
    std::string message;
    bool is_kept = false;
    std::chrono::steady_clock::time_point ends_at;
};

// So that it outranks every offer that was made before, also by a clock that is ahead. `reported`:
// the versions that recipients have of its name.
void raise_version(Visit& visit, Json& offer, const std::vector<std::uint64_t>& reported);
// A share is always a kept message, as only those can be withdrawn.
PublishedOffer publish_offer(Visit& visit, Json offer, const std::vector<std::string>& to,
                             std::chrono::milliseconds lifetime);
// This host's earlier offers of the name, where the new one reaches all of their recipients. Else a
// file that is shared every hour would use up what this host may have kept. `words`: the service's.
void withdraw_replaced(Visit& visit, const Json& words, const std::string& new_message);

// Warns of this host's queued runs that `offer` takes their version of its name from.
void warn_of_queued_runs(Visit& visit, const Json& offer, const std::string& own_key);

}  // namespace hearsay::client
