#pragma once

#include "daemon/api/programs/subscriber_connection.h"
#include "daemon/messaging/messaging.h"

namespace hearsay::host {

struct ReleaseRequest : TypedRequest {
    JobsRequest ids{*this};
    Time delay = time("delay");
    bool failed = flag("failed");
    bool is_final = flag("final");
    Text error = text("error");
};
struct LeaveGroupRequest : TypedRequest {
    std::string group = needed_text("group");
};

// The operations of workers and on queue groups, and what programs and the log are told of lost
// jobs.
class GroupOperations {
public:
    static constexpr std::size_t kIdsMax = 1024;  // of one request
    // Of the jobs that are lost in one turn, so many are reported one by one, and the rest
    // together.
    static constexpr std::size_t kReportsMax = 16;

    GroupOperations(const NodePort& node, Messaging& messaging, const ApiClock& now);
    GroupOperations(const GroupOperations&) = delete;
    GroupOperations& operator=(const GroupOperations&) = delete;

    // A job was lost: the line for `events` and for the workers of that group.
    std::function<void(const GroupName& group, std::string_view line)> on_report;

    void subscribe(const SubscribeRequest& request, SocketProgram& client);
    void unsubscribe(const UnsubscribeRequest& request, SocketProgram& client);
    void confirm(const ConfirmRequest& request, SocketProgram& client);
    void extend(const JobsRequest& request, SocketProgram& client);
    void release(const ReleaseRequest& request, SocketProgram& client);
    void leave_group(const LeaveGroupRequest& request, SocketProgram& client);

private:
    WorkRequest work_request(const SubscribeRequest& request, const GroupName& group,
                             SocketProgram& client) const;
    std::optional<std::string> refuse_widening(const WorkRequest& request,
                                               const Caller& caller) const;
    api::Texts patterns_of(const GroupName& group) const;
    std::vector<std::string> resume(const SubscribeRequest& request, const SocketProgram& client);
    template <typename Act>
    void for_each_job(const JobsRequest& request, SocketProgram& client, const Act& act);
    void report(const GroupName& group, std::string_view kind,
                const std::vector<JobTable::Lost>& jobs);

    const NodePort& node_;
    QueueGroups& groups_;
    DurableQueues& queues_;
    WorkerConnections& workers_;
    const ApiClock& now_;
};

}  // namespace hearsay::host
