#pragma once

#include "daemon/messaging/groups/job_table.h"

namespace hearsay::host {

// A job that a worker of this host has, as the next run of the daemon needs to know it.
struct SavedLease {
    ToldLease job;       // in its parked state
    JobMessage message;  // only what decides who may read it
    std::uint32_t user = 0;
    std::uint32_t worker = 0;  // its number in the run that saved it
};

// The jobs that this host's workers had when the daemon ended, until they are held again. To other
// hosts and to databases each is a delayed job meanwhile (docs/decisions/queues.md#leases).
class ParkedJobs {
public:
    // However long the daemon was away, its workers have this time to connect again.
    static constexpr std::uint64_t kReconnectMs = 5000;
    // So long after the end of the parking, a worker can still say that it has done the job.
    static constexpr std::uint64_t kKeptMs = 3'600'000;

    explicit ParkedJobs(JobTable& jobs) : jobs_(jobs) {}

    void add(const SavedLease& lease) { absent_.insert_or_assign(lease.job.id, lease); }
    void restore(SavedLease lease, Now now);
    // Those whose workers have not come back.
    const std::map<JobId, SavedLease>& absent() const { return absent_; }
    // Removes and returns the lease, if it was one of that user, who may still read the job.
    std::optional<SavedLease> take(const JobId& id, std::uint32_t user, const JobFilter& filter);
    // The worker of that lease is back without its other jobs, so these wait no longer.
    void free_others_of(const SavedLease& lease, Now now);

    // A worker has the job again. It stays parked until the other hosts know this run of the
    // daemon, as they would take it from a member that they do not know.
    void note_resumed(const JobId& id);
    void serve(bool is_known_to_others, Now now);
    // Makes a resumed job a held one now.
    void hold(const JobId& id, Now now);

private:
    Job* find_untaken(const JobId& id);

    JobTable& jobs_;
    std::map<JobId, SavedLease> absent_;
    std::set<JobId> resumed_;
    Instant prolong_at_{};
};

}  // namespace hearsay::host
