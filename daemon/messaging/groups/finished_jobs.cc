#include "daemon/messaging/groups/finished_jobs.h"

#include <algorithm>

#include "wire/limits.h"

namespace hearsay::host {

std::uint64_t FinishedJobs::add(const JobRange& jobs, bool is_own, WallTime now) {
    if (batches_.size() >= 2 * batches_max_) forget_expired(now);
    Batch& batch = batches_[jobs.first.uid];
    batch.has_own |= is_own;
    const NumberRanges::Range added{jobs.first.index, jobs.first.index + jobs.count - 1};
    const auto& known = batch.indexes.all();
    std::uint64_t count = jobs.count;
    for (auto range = std::ranges::lower_bound(known, added.first, {}, &NumberRanges::Range::last);
         range != known.end() && range->first <= added.last; ++range)
        count -= std::min(range->last, added.last) - std::max(range->first, added.first) + 1;
    batch.indexes.add(added);
    if (count > 0) batch.heard_ms = now.ms;
    if (count > 0 && jobs.state.status != JobStatus::confirmed) batch.are_all_confirmed = false;
    if (jobs.state.status != JobStatus::finished && (count > 0 || !is_durable_))
        batch.news_ms = now.ms;
    const std::uint64_t ends_ms = is_durable_ ? now.ms + kMarginMs : jobs.ends_ms;
    batch.ends_ms = std::max({batch.ends_ms, ends_ms, batch.news_ms});
    return count;
}

bool FinishedJobs::contains(const JobId& job) const {
    const auto found = batches_.find(job.uid);
    return found != batches_.end() && found->second.indexes.contains(job.index);
}

JobStatus FinishedJobs::status_of(const crypto::Uid& batch) const {
    return is_durable_ && batches_.at(batch).are_all_confirmed ? JobStatus::confirmed
                                                               : JobStatus::finished;
}

void FinishedJobs::append_to(JobRanges& ranges, bool is_all, WallTime now) const {
    for (const auto& [uid, batch] : batches_) {
        if (!is_all && !batch.has_own && batch.news_ms + kRecentMs < now.ms) continue;
        // Or hosts that join one after another would pass it on for ever.
        if (batch.ends_ms + kMarginMs <= batch.heard_ms) continue;
        const JobStatus status = status_of(uid);
        for (const NumberRanges::Range& range : batch.indexes.all())
            ranges.push_back({{uid, static_cast<std::uint32_t>(range.first)},
                              static_cast<std::uint32_t>(range.last - range.first + 1),
                              batch.ends_ms,
                              {.status = status}});
    }
}

void FinishedJobs::follow_clock(Now now) {
    // No message stays longer: the longest lifetime, from a clock that is ahead by as much.
    constexpr std::int64_t kStepMaxMs = 2 * std::int64_t{wire::kLifetimeMsMax};
    const std::int64_t step_ms = gossip::clock_step_ms(followed_at_.value_or(now), now);
    followed_at_ = now;
    if (step_ms <= gossip::kClockErrorMs) return;
    for (auto& [uid, batch] : batches_)
        batch.ends_ms += static_cast<std::uint64_t>(std::min(step_ms, kStepMaxMs));
}

void FinishedJobs::prolong(const crypto::Uid& batch, WallTime now) {
    if (const auto found = batches_.find(batch); found != batches_.end())
        found->second.ends_ms = std::max(found->second.ends_ms, now.ms);
}

void FinishedJobs::forget_expired(WallTime now) {
    std::uint64_t until_ms = now.ms - std::min(now.ms, kMarginMs);
    if (batches_.size() > batches_max_) {
        std::vector<std::uint64_t> ends;
        ends.reserve(batches_.size());
        for (const auto& [uid, batch] : batches_) ends.push_back(batch.kept_from_ms());
        const auto last_forgotten = ends.end() - static_cast<std::ptrdiff_t>(batches_max_) - 1;
        std::ranges::nth_element(ends, last_forgotten);
        until_ms = std::max(until_ms, *last_forgotten);
    }
    std::erase_if(batches_,
                  [&](const auto& entry) { return entry.second.kept_from_ms() <= until_ms; });
}

}  // namespace hearsay::host
