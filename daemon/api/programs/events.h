#pragma once

#include <string>

#include "daemon/messaging/hosts/member_names.h"

namespace hearsay::host {

// As the operation `events` sends it, with its newline.
std::string event_line(const gossip::Event& event, MemberNames& names, WallTime at,
                       const gossip::SyncStatus& sync);

}  // namespace hearsay::host
