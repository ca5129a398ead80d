#pragma once

#include "daemon/messaging/queues/local_queue.h"

// What the loss of a host or of its rights means for the jobs of queues. Warnings are for people.
namespace hearsay::host {

// What would be out of reach without that host; empty: nothing.
std::string warn_of_lost_host(const std::vector<LocalQueue*>& queues, const Rosters& rosters,
                              const crypto::NodeId& host);

// `rosters` has a decision that the queues have not followed yet. It may have `banned` a host.
api::Texts warn_of_lost_rights(const std::vector<LocalQueue*>& queues, const Rosters& rosters,
                               const std::optional<crypto::NodeId>& banned);

// Lets the jobs of a banned publisher run. This host says so in a value of its own, and workers
// then judge those jobs by its rights. So no host can release a job that it could not have
// published.
std::optional<ApiError> release_jobs_of(const crypto::NodeId& publisher, const LocalQueue& queue,
                                        const Rosters& rosters, NodePort& node, WallTime now);
// Each banned publisher with the hosts that have released its jobs.
std::multimap<crypto::NodeId, crypto::NodeId> releases_in(const Rosters& rosters,
                                                          const GroupName& queue);

// Likewise for jobs that were signed for a former network. They need the rights of both this host
// and their publisher.
std::optional<ApiError> announce_import(const crypto::NetworkId& former, const GroupName& queue,
                                        NodePort& node, WallTime now);
JobImports imports_in(const Rosters& rosters, const GroupName& queue);

}  // namespace hearsay::host
