#pragma once

#include "daemon/messaging/groups/job_table.h"
#include "daemon/messaging/groups/roster.h"

namespace hearsay::host {

// Keeps a group's jobs beyond the default lifetime while a living worker reads their topics, and
// for one more such lifetime after the last has gone. Each host decides that for itself, and holds
// the expired batches in its own memory, within the bound of gossip::LeavingBatch.
class Overtime {
public:
    // A host without a worker for a job may have missed that another has done it, or be the only
    // one to have it. So it keeps the job only while the group is at work, and at most this long.
    static constexpr Duration kForOthersMax = std::chrono::hours(1);
    // Workers that have confirmed nothing for this long, and hold nothing, have found no job.
    static constexpr Duration kIdleAfter = std::chrono::seconds(10);

    // `cursor` is that of the group's reader. All three outlive this.
    Overtime(const NodePort& node, JobTable& jobs, const gossip::Cursor& cursor);
    Overtime(const Overtime&) = delete;
    Overtime& operator=(const Overtime&) = delete;

    void follow(const Roster& roster, Instant now);
    // Holds the batch if it has expired, and may have jobs that go on waiting.
    void offer(const std::shared_ptr<const gossip::LeavingBatch>& batch, Instant now);
    bool holds(const crypto::Uid& batch) const { return held_.contains(batch); }
    // To be called before the table forgets finished jobs. It looks at most once a second.
    void release_unneeded(Now now);

private:
    bool has_worker(std::string_view pattern, bool only_here, Instant now) const;
    bool is_needed(const gossip::LeavingBatch& batch, Instant now) const;
    bool outlives_end(const Job& job, Now now) const;

    const NodePort& node_;
    JobTable& jobs_;
    const gossip::Cursor& cursor_;
    // Until when a pattern counts as read, and whether that is by a worker of this host.
    std::map<std::pair<std::string, bool>, Instant> read_until_;
    std::map<crypto::Uid, std::shared_ptr<const gossip::LeavingBatch>> held_;
    Instant look_at_{};
};

}  // namespace hearsay::host
