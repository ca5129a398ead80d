#include "daemon/messaging/groups/parked_jobs.h"

#include <algorithm>

namespace hearsay::host {

void ParkedJobs::restore(SavedLease lease, Now now) {
    JobState& state = lease.job.state;
    if (state.due_ms + kKeptMs < now.wall.ms) return;
    add(lease);
    state.due_ms = std::max(state.due_ms, now.wall.ms + kReconnectMs);
    lease.job.parked_ms = static_cast<std::uint32_t>(state.due_ms - now.wall.ms);
    jobs_.merge_lease(lease.job, now);
}

std::optional<SavedLease> ParkedJobs::take(const JobId& id, std::uint32_t user,
                                           const JobFilter& filter) {
    const auto found = absent_.find(id);
    if (found == absent_.end() || found->second.user != user ||
        !filter.accepts(found->second.message))
        return std::nullopt;
    return std::move(absent_.extract(found).mapped());
}

void ParkedJobs::free_others_of(const SavedLease& lease, Now now) {
    for (const auto& [id, other] : absent_) {
        if (other.worker != lease.worker || other.job.lease.worker != lease.job.lease.worker)
            continue;
        Job* const job = jobs_.find(id);
        if (job != nullptr && job->parked_until && job->state.version == other.job.state.version)
            jobs_.make_due(*job, now);
    }
}

void ParkedJobs::note_resumed(const JobId& id) {
    resumed_.insert(id);
    prolong_at_ = {};
}

Job* ParkedJobs::find_untaken(const JobId& id) {
    Job* const job = jobs_.find(id);
    return job != nullptr && job->is_leased && job->state.is_untaken() ? job : nullptr;
}

void ParkedJobs::serve(bool is_known_to_others, Now now) {
    while (is_known_to_others && !resumed_.empty()) hold(JobId(*resumed_.begin()), now);
    if (resumed_.empty() || now.monotonic < prolong_at_) return;
    prolong_at_ = now.monotonic + std::chrono::milliseconds(kReconnectMs);
    // The version stays, so a grant to another worker that is not known here yet still wins.
    for (const JobId& id : resumed_)
        if (const Job* const job = find_untaken(id))
            jobs_.merge_and_tell({id, 1, kNever, job->state.parked(now.wall.ms + 2 * kReconnectMs)},
                                 now);
}

void ParkedJobs::hold(const JobId& id, Now now) {
    if (Job* const job = resumed_.erase(id) > 0 ? find_untaken(id) : nullptr)
        jobs_.take_back(*job, now);
}

}  // namespace hearsay::host
