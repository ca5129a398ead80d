#include "daemon/messaging/groups/digest.h"

#include <algorithm>
#include <utility>

namespace hearsay::host {

void Digest::add(const JobRange& jobs, Instant due) {
    due_ = std::min(due_.value_or(due), due);
    if (jobs.state.is_finished()) {
        open_.erase(open_.lower_bound(jobs.first), open_.lower_bound(jobs.at(jobs.count)));
        return append_jobs(finished_, jobs);
    }
    for (std::uint32_t i = 0; i < jobs.count && open_.size() < JobTable::kOpenMax; ++i) {
        const JobRange job{jobs.at(i), 1, jobs.ends_ms, jobs.state, jobs.line};
        JobRange& noted = open_.try_emplace(job.first, job).first->second;
        if (job.state.status == JobStatus::held) noted = job;
    }
}

void Digest::move_to(JobRanges& ranges, const JobTable& table) {
    for (const JobRange& jobs : std::exchange(finished_, {})) append_jobs(ranges, jobs);
    for (const auto& [id, noted] : std::exchange(open_, {})) {
        const auto job = table.range_of(id, noted.ends_ms);
        if (!job) continue;
        if (job->state.is_set_aside() && noted.state.status == JobStatus::held)
            append_jobs(ranges, noted);
        append_jobs(ranges, *job);
    }
    due_.reset();
}

}  // namespace hearsay::host
