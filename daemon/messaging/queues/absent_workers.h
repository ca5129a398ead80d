#pragma once

#include "api/queues.h"
#include "daemon/messaging/groups/local_member.h"

// A parked job waits for its worker, which can take as long as the worker's timeout or grace
// (docs/use/LEASES.md). These functions end the wait when the worker is known not to come back.
namespace hearsay::host {

// Returns the name under which a worker is listed. Saved leases have no other record of its pid.
std::string worker_name_of(pid_t pid, const std::string& user);

inline bool awaits_worker(const Job& job) { return job.parked_until && !job.is_leased; }
// Returns whether the job stays parked for longer than an ordinary restart would park it.
bool outlasts_restart(const JobState& state, WallTime now);
// A job is stalled if its parking outlasts a restart, and its worker's host is away.
bool is_stalled(const Group& group, const Job& job, WallTime now);
std::optional<api::StalledJobs> stalled_jobs_of(const Group& group, MemberNames& names,
                                                WallTime now);

// Ends the parking of these jobs, on all hosts.
void free_parked_jobs(Group& group, const std::vector<JobId>& ids, Now now);

// Frees the parked jobs of hosts that an operator has forgotten.
// Precondition: this host has caught up with the members of the network.
void free_jobs_of_forgotten_hosts(Group& group, const NodePort& node, const Rosters& rosters,
                                  Now now);

// Frees the jobs that are parked for processes of this host which have ended. Returns whether any
// job still waits for a worker of this host.
bool free_jobs_of_ended_workers(Group& group, const NodePort& node, Now now);

}  // namespace hearsay::host
