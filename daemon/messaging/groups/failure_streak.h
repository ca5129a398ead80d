#pragma once

#include "daemon/messaging/groups/job_table.h"

namespace hearsay::host {

// The jobs that one worker has failed since its last success. Either they are bad or the worker is,
// and only what becomes of them elsewhere tells which.
class FailureStreak {
public:
    // A worker is suspect once it has failed so many different jobs in a row.
    static constexpr std::size_t kSuspectAfter = 3;
    // Between two jobs of a throttled worker, and between two probes.
    static constexpr Duration kPause = std::chrono::seconds(1);
    // Others may not take a last attempt, so a suspect gets one so long after its last failure.
    static constexpr Duration kLastAttemptWaits = std::chrono::seconds(10);
    // Others do better while they hold a job, or have confirmed one within this time.
    static constexpr Duration kSuccessCountsFor = std::chrono::seconds(10);
    // A worker is broken, and needs a person, once it has failed so often while it was throttled
    // and others succeeded. At its pace that takes ten seconds.
    static constexpr std::uint32_t kBrokenAfter = 10;
    static constexpr std::size_t kWatchedMax = 16;

    struct Rivals {
        bool are_healthy = false;  // some worker, on any host, is not suspect
        bool hold_jobs = false;
    };

    void add(const JobId& job, const JobTable& jobs, Instant now);
    // Returns whether this failed job is to skip its delay, so that another worker tries it soon.
    bool start_probe(const JobId& job, Instant now);
    // `needs_proof`: it is throttled only once another worker has done a job that it has failed.
    void judge(const JobTable& jobs, Rivals rivals, bool needs_proof, Instant now);

    bool is_suspect() const { return watched_.size() >= kSuspectAfter; }
    // It is suspect, and others do better.
    bool is_outdone() const { return is_outdone_; }
    bool is_throttled() const { return is_throttled_; }
    bool is_broken() const { return throttled_failures_ >= kBrokenAfter; }
    bool is_probe(const JobId& job, Instant now) const {
        return now < probe_until_ && job == probe_;
    }
    Instant failed_at() const { return failed_at_; }
    Instant next_deadline(const JobTable& jobs, Instant now) const;

private:
    std::vector<JobId> watched_;  // the first failures, and the latest probes
    JobId probe_;
    Instant probe_until_{};
    Instant began_at_{};
    Instant failed_at_{};
    std::uint32_t throttled_failures_ = 0;
    bool has_healthy_rivals_ = false;
    bool has_proof_ = false;
    bool is_outdone_ = false;
    bool is_throttled_ = false;
};

}  // namespace hearsay::host
