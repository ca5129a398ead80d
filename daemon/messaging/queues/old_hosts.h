#pragma once

#include "daemon/messaging/groups/roster.h"

// Hosts before 0.6.0 drop the settings of a queue that they do not know, and would break what
// those promise. So a queue with such a setting excludes them: see QueueRecord::excludes_old_hosts.
// They may still publish. They are not chosen as holders, and get no pages and no grants.
namespace hearsay::host {

// Whether the host runs 0.4.0, which has queues but knows no settings, pauses or leases.
bool runs_first_queues(const gossip::MemberSnapshot& host);
// Whether the host runs 0.4.0 or 0.5.0.
bool predates_limits(const gossip::MemberSnapshot& host);

// All known hosts that the record excludes, whether or not they take part in the queue.
std::set<crypto::NodeId> excluded_hosts(const api::QueueRecord& record, const Rosters& rosters);
// The labels of the excluded hosts that hold the queue, or that live and have workers of it.
api::Texts old_hosts_in(const GroupName& queue, const api::QueueRecord& record,
                        const Rosters& rosters);

}  // namespace hearsay::host
