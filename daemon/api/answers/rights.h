#pragma once

#include "daemon/api/answers/operations.h"

namespace hearsay::host {

struct RightsRequest : TypedRequest {
    Number uid = number("uid");
    List gids = list("gids");
    Text topic = text("topic");
};
// What the caller or another account may do, and why. Anybody may ask, as anybody may read the
// configuration that it follows from.
void answer_rights(const ApiCall& to, const RightsRequest& request);

}  // namespace hearsay::host
