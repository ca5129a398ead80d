#pragma once

#include "daemon/api/lines/request.h"

// What a request may make the daemon hold. Conversation makes the request wait until its user has
// that much memory. docs/decisions/clients.md#memory-budget lists where everything else is charged.
namespace hearsay::host {

// The most that the request holds until its deferred reply has been written, in bytes. It is 0 for
// a request that is answered at once, or that holds no more than its id.
std::size_t cost_until_reply(const ApiRequest& request);

// Whether the request changes nothing. The size of its reply is known only once that is written, so
// a reply that is too large is dropped, and written again when there is memory.
bool only_lists(const ApiRequest& request);

}  // namespace hearsay::host
