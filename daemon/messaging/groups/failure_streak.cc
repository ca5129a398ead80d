#include "daemon/messaging/groups/failure_streak.h"

#include <algorithm>

namespace hearsay::host {

void FailureStreak::add(const JobId& job, const JobTable& jobs, Instant now) {
    if (watched_.empty()) began_at_ = now;
    if (is_throttled_ && jobs.confirmed_at() > failed_at_) ++throttled_failures_;
    if (!is_suspect() && std::ranges::count(watched_, job) == 0) watched_.push_back(job);
    failed_at_ = now;
}

bool FailureStreak::start_probe(const JobId& job, Instant now) {
    if (!is_suspect() || !has_healthy_rivals_ || has_proof_ || now < probe_until_) return false;
    if (watched_.size() == kWatchedMax) watched_.erase(watched_.begin() + kSuspectAfter);
    watched_.push_back(job);
    probe_ = job;
    probe_until_ = now + kPause;
    return true;
}

// If all workers fail, the jobs or something that they share is at fault, and nobody is slowed.
void FailureStreak::judge(const JobTable& jobs, Rivals rivals, bool needs_proof, Instant now) {
    has_healthy_rivals_ = rivals.are_healthy;
    if (!is_suspect()) return;
    const bool has_success =
        jobs.confirmed_at() > began_at_ && now < jobs.confirmed_at() + kSuccessCountsFor;
    has_proof_ |= has_success && std::ranges::any_of(watched_, [&](const JobId& job) {
                      return jobs.is_finished(job);
                  });
    is_outdone_ = rivals.are_healthy && (rivals.hold_jobs || has_success);
    is_throttled_ = is_outdone_ && (has_proof_ || !needs_proof);
}

Instant FailureStreak::next_deadline(const JobTable& jobs, Instant now) const {
    Instant next = probe_until_ > now ? probe_until_ : Instant::max();
    if (is_outdone_)
        for (const Instant at : {failed_at_ + kPause, failed_at_ + kLastAttemptWaits,
                                 jobs.confirmed_at() + kSuccessCountsFor})
            if (at > now) next = std::min(next, at);
    return next;
}

}  // namespace hearsay::host
