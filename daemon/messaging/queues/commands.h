#pragma once

#include "daemon/messaging/groups/group.h"
#include "daemon/messaging/queues/replicator.h"

namespace hearsay::host {

// An operator's commands on a queue's jobs. Any host asks, one holder acts, and the other holders
// learn of it as of any change.
class JobCommands {
public:
    static constexpr std::uint32_t kListMax = 1000;
    // A list is asked for again after this. Other commands are not, as they would count wrongly.
    static constexpr Duration kListPatience = std::chrono::seconds(3);
    static constexpr int kListTries = 3;
    // From one report of progress to the next. A holder of 0.6.0 sends none, and gets this time for
    // a million jobs on a slow disk.
    static constexpr Duration kChangePatience = std::chrono::minutes(2);

    // A holder that is busy always lacks the newest batches. It waits as long for a silent holder.
    static constexpr Duration kCatchUpWait = std::chrono::seconds(5);

    // nullopt: the holder has not answered.
    using OnResult = std::function<void(std::optional<CommandResult>)>;

    JobCommands(const ApiClock& now, QueueDatabase& database, const Replicator& replicator,
                const Holders& holders, SendToHost send)
        : now_(now),
          database_(database),
          replicator_(replicator),
          holders_(holders),
          send_(std::move(send)) {}

    Group* group = nullptr;  // which knows the running jobs, while this host is a member

    void ask(const crypto::NodeId& holder, JobCommand command, OnResult on_result, Now now);
    void handle_result(const crypto::NodeId& sender, CommandResult result);
    void handle_progress(const crypto::NodeId& sender, const CommandProgress& progress);
    // A change waits while this holder is filling, and for kCatchUpWait while it lacks batches, as
    // it would miss jobs.
    void serve(Instant now, Alarm& alarm);
    void give_up();

    // Precondition: the sender may give that command.
    void carry_out(const crypto::NodeId& sender, const JobCommand& command, Instant now);

private:
    struct Asked {
        crypto::NodeId holder;
        JobCommand command;
        OnResult on_result;
        Instant since;
        Instant progress_at;  // when the holder last sent any job, or else `since`
        Instant until;
        int tries_left = 0;
        // Of a search for the end of a job: who has answered, and the best that they have said.
        std::set<crypto::NodeId> answered{};
        std::optional<CommandResult> best{};
    };

    struct Pending {
        crypto::NodeId sender;
        JobCommand command;
        Instant since;
    };

    // The result of a cancellation waits until the other holders know which job ids are free. They
    // would otherwise take the next job with such an id for a duplicate.
    struct HeldResult {
        crypto::NodeId sender;
        CommandResult result;
        std::uint64_t revision = 0;
        Instant until;
    };

    // A step at a time, through the jobs that were there when the command came.
    void change(const crypto::NodeId& sender, JobCommand command, std::uint64_t last_batch,
                CommandResult result);
    void list(const Pending& asked);
    void list_again_later(const Pending& asked);
    void note_job_from(const crypto::NodeId& holder, std::uint64_t answered_serial);
    bool ask_further(Asked& asked, const CommandResult& result);
    // False: all holders that are able to have answered.
    bool ask_next_holder(Asked& asked);
    void add_leases(CommandResult& result) const;

    const ApiClock& now_;
    QueueDatabase& database_;
    const Replicator& replicator_;
    const Holders& holders_;
    SendToHost send_;
    std::map<std::uint64_t, Asked> asked_;
    std::deque<Pending> pending_;
    std::deque<HeldResult> held_;
    std::deque<Pending> lists_;  // that wait for memory
    // The lists whose results found no room on their links. They are read again after a pause.
    std::vector<Pending> unsent_;
    Instant unsent_until_{};
    unsigned pauses_ = 0;  // since a job was last sent
    std::uint64_t last_serial_ = 0;
    // The flood may bring a command a second time.
    std::deque<std::pair<crypto::NodeId, std::uint64_t>> recent_;
};

}  // namespace hearsay::host
