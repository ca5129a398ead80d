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
    for (std::uint32_t i = 0; i < jobs.count && open_.size() < JobTable::kOpenMax; ++i)
        open_.emplace(jobs.at(i), jobs.ends_ms);
}

void Digest::move_to(JobRanges& ranges, const JobTable& table) {
    for (const JobRange& jobs : std::exchange(finished_, {})) append_jobs(ranges, jobs);
    for (const auto& [id, ends_ms] : std::exchange(open_, {}))
        if (const auto job = table.range_of(id, ends_ms)) append_jobs(ranges, *job);
    due_.reset();
}

}  // namespace hearsay::host
