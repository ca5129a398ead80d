#pragma once

#include "daemon/api/groups/job_reader.h"
#include "daemon/api/subscriptions/feed.h"

namespace hearsay::host {

// A connection that works in a group: what it has subscribed to, and how jobs are written to it.
class WorkerConnection final : public WorkerPort {
public:
    WorkerConnection(Feed& feed, Output& output, std::string group, JobReader& reader)
        : feed_(feed), output_(output), group_(std::move(group)), reader_(reader) {}

    bool has_room() const override;
    bool hand(const Job& job, bool is_repeat) override;
    // Tells `workers` what it accepts, by its patterns and by the rights of its user as they are
    // now.
    void enter(Workers& workers);

    const std::string& group() const { return group_; }
    Output& output() const { return output_; }

    TopicPatterns topics;
    WorkerOptions options;
    bool is_unsaved = false;  // its group is new, and not on disk yet
    bool had_room = true;     // when its group was last served

private:
    Feed& feed_;
    Output& output_;
    std::string group_;
    JobReader& reader_;
    ApiMessage message_;  // reused
    std::uint32_t last_attempt_ = 0;
};

}  // namespace hearsay::host
