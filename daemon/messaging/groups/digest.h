#pragma once

#include "daemon/messaging/groups/job_table.h"

namespace hearsay::host {

// Collects what the hub of a star has to pass on to all members. A job that changes several times
// before that is due takes one entry.
class Digest {
public:
    // All members are to hear by `due` what has become of these jobs.
    void add(const JobRange& jobs, Instant due);
    std::optional<Instant> due() const { return due_; }
    // Empties the digest. Open jobs get the state that `table` has now. One that has failed for
    // good comes with its grant, since a member reports only the failure of a job that was held.
    void move_to(JobRanges& ranges, const JobTable& table);

private:
    JobRanges finished_;
    std::map<JobId, JobRange> open_;  // with their last grant, if that is among the news
    std::optional<Instant> due_;
};

}  // namespace hearsay::host
