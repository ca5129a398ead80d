#pragma once

#include <memory>

#include "daemon/messaging/groups/local_member.h"
#include "daemon/messaging/port/glob.h"
#include "daemon/messaging/port/program.h"

namespace hearsay::host {

// A connection that works in a group or queue: what it has subscribed to, and how jobs are handed
// to it.
class WorkerConnection final : public WorkerPort {
public:
    WorkerConnection(Program& program, LocalMember& joined, JobSource& source)
        : member(&joined), program_(program), group_(joined.name()), source_(source) {}

    bool has_room() const override { return program_.has_room(); }
    bool has_unread() const override { return program_.has_unread(); }
    Handed hand(const Job& job, bool is_repeat) override;
    void cancel(const JobId& job) override {
        if (on_cancel) on_cancel(job);
    }
    void recall(const JobId& job) override {
        if (on_recall) on_recall(job);
    }
    void note_work(WorkEnd end) override {
        end.kind = group_.is_queue ? WorkEnd::Kind::queue : WorkEnd::Kind::group;
        end.subject = group_.name;
        program_.note_work(end);
    }
    // Tells `workers` what it accepts, by its patterns and by the rights of its user as they are
    // now. `on_withheld` gets the topic of a sealed job that it would take if its user might.
    void enter(Workers& workers, const std::function<void(const std::string&)>& on_withheld);

    const GroupName& group() const { return group_; }
    Program& program() const { return program_; }
    // Work that may finish after the connection has gone checks this.
    std::weak_ptr<void> lifetime() const { return is_alive_; }

    LocalMember* member;  // null: its queue has been deleted
    TopicPatterns topics;
    WorkerOptions options;
    std::function<void(const JobId&)> on_cancel;
    std::function<void(const JobId&)> on_recall;
    bool takes_all = false;   // it has named no pattern, and gets what its user may read
    bool is_unsaved = false;  // its group is new, and not on disk yet
    bool had_room = true;     // when its group was last served

private:
    Program& program_;
    GroupName group_;
    JobSource& source_;
    std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);
};

}  // namespace hearsay::host
