#pragma once

#include <optional>
#include <set>
#include <string>

#include "daemon/api/lines/typed_request.h"
#include "daemon/gossip/types/keeping.h"
#include "daemon/messaging/port/error.h"

namespace hearsay::host {

struct PlanRequest : TypedRequest {
    Text member = text("member");
    Text name = text("name");
    Text topic = text("topic");
    List roles = list("roles");
    bool banned = flag("banned");
};

// The hosts, bans and ACLs that one connection has named with `network.plan`, for its next
// `network.create` or `network.apply`. Nothing is decided until then, so a client that is
// interrupted leaves nothing behind. It holds no more than a network can.
class PlannedNetwork {
public:
    std::optional<ApiError> add(const PlanRequest& request);
    // nullopt: nothing was planned.
    std::optional<gossip::Revision> take();

private:
    std::optional<ApiError> add_host(const PlanRequest& request, std::vector<std::string> roles);

    gossip::Revision plan_;
    std::set<crypto::NodeId> keys_;
    std::set<std::string> names_;  // in lower case
};

// Returns an error for a pattern such as "deploy/#", with which an ACL would protect nothing.
std::optional<ApiError> refuse_doubtful_acl(const std::string& pattern);

}  // namespace hearsay::host
