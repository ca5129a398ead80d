#pragma once

#include <algorithm>

#include "api/names.h"
#include "daemon/gossip/types/snapshot.h"

// A host says by a tag that it is draining (docs/decisions/services.md#draining).
namespace hearsay::host {

inline bool has_draining_tag(const std::vector<config::Tag>& tags) {
    return std::ranges::count(tags, api::kDrainingTag, &config::Tag::key) > 0;
}

// Whether this host may leave work to that one.
inline bool can_take_over(const gossip::MemberSnapshot& host) {
    return !host.is_self && host.state == gossip::MemberState::alive &&
           !has_draining_tag(host.tags);
}

}  // namespace hearsay::host
