#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "api/values.h"
#include "client/hearsay.h"

namespace hearsay::client {

// Sends a `get` until this host has caught up, for up to five seconds. Then it is refused with
// "not_synced", and the handle's `reply` has what is known so far.
hearsay_code ask_until_synced(hearsay_client& handle, const std::string& members);

// The values that a watch has received, so that it can report those that were deleted while the
// daemon was away. It holds one entry for each watched value. Both functions return the lines of
// the events that the program is to get in addition.
class KnownValues {
public:
    // The reply to a watch. What an incomplete one lacks comes again, marked "stale", because
    // programs start afresh at the gap before it.
    std::vector<std::string> take_reply(std::string_view reply);
    // Every event, including those that this class has made.
    std::vector<std::string> take_event(std::string_view line);

private:
    using Place = std::pair<std::string, std::string>;  // key, host

    std::map<Place, api::Value> known_;
    std::set<Place> unconfirmed_;  // of those, by the present connection
};

}  // namespace hearsay::client
