#pragma once

#include <map>
#include <memory>

#include "daemon/api/lines/typed_request.h"
#include "daemon/api/output/output.h"
#include "daemon/messaging/messaging.h"

namespace hearsay::host {

struct QueueRequest : TypedRequest {
    std::string queue = needed_text("queue");
};
// The keys that `queue.create` and `queue.set` share.
struct QueueDefinition : TypedRequest {
    std::string queue = needed_text("queue");
    List topics = list("topics");
    List holders = list("holders");
    std::string problem = {};  // of a setting whose value is out of its bounds
    api::QueueChanges settings = read_settings();

    api::QueueChanges read_settings();
};
struct CreateQueueRequest : TypedRequest {
    QueueDefinition given{*this};
    Time since = time("since");
};
struct SetQueueRequest : TypedRequest {
    QueueDefinition given{*this};
    bool force = flag("force");
};
struct DeleteQueueRequest : TypedRequest {
    std::string queue = needed_text("queue");
    bool force = flag("force");
};
struct ReleaseJobsRequest : TypedRequest {
    std::string queue = needed_text("queue");
    std::string member = needed_text("member");
};
// The filter by key is not called "job_key", which a daemon of 0.6.0 would ignore in these
// requests.
struct QueueJobsRequest : TypedRequest {
    std::string queue = needed_text("queue");
    Text state = text("state");
    Text with_key = text("with_key");
    Text message = text("message");
    List messages = list("messages");
    Text after = text("after");
    Number limit = number("limit");
};
struct QueueKeysRequest : TypedRequest {
    std::string queue = needed_text("queue");
    Number limit = number("limit");
};
struct FindJobRequest : TypedRequest {
    std::string queue = needed_text("queue");
    std::string job_id = needed_text("job_id");
    Text topic = text("topic");
};
struct RetryRequest : TypedRequest {
    std::string queue = needed_text("queue");
    List messages = list("messages");
    Text with_key = text("with_key");
    bool now = flag("now");
};
struct CancelJobsRequest : TypedRequest {
    std::string queue = needed_text("queue");
    List messages = list("messages");
    Text with_key = text("with_key");
    bool stop = flag("stop");
};
struct PurgeRequest : TypedRequest {
    std::string queue = needed_text("queue");
    Text state = text("state");
};
struct RetireRequest : TypedRequest {
    bool on = flag("on", true);
};

// The operations by which people manage durable queues. Those of workers are GroupOperations.
class QueueOperations {
public:
    QueueOperations(const NodePort& node, Messaging& messaging)
        : node_(node), queues_(messaging.queues()), names_(messaging.names()) {}

    void list(const TypedRequest& request, Output& output);
    void list_jobs(const QueueJobsRequest& request, Output& output);
    void list_keys(const QueueKeysRequest& request, Output& output);
    void find(const FindJobRequest& request, Output& output);
    void create(const CreateQueueRequest& request, Output& output);
    void set(const SetQueueRequest& request, Output& output);
    void pause(const QueueRequest& request, Output& output);
    void resume(const QueueRequest& request, Output& output);
    void release(const ReleaseJobsRequest& request, Output& output);
    void remove(const DeleteQueueRequest& request, Output& output);
    void retry(const RetryRequest& request, Output& output);
    void cancel(const CancelJobsRequest& request, Output& output);
    void purge(const PurgeRequest& request, Output& output);
    void retire(const RetireRequest& request, Output& output);

private:
    // Returns the line of the reply to the request with that id.
    using Describe = std::function<std::string(const std::string& id, CommandResult&)>;

    void ask(const ApiRequest& request, const std::string& queue, JobCommand command,
             Output& output, Describe describe);
    void change(const ApiRequest& request, const std::string& queue, JobCommand command,
                const Result<JobQuery, const char*>& query, Output& output);
    // Keys often name customers. nullopt: the caller may see them.
    std::optional<ApiError> refuse_keys(const std::string& queue, const Caller& caller) const;
    void reply_when_saved(const ApiRequest& request, Output& output, api::Texts warnings = {});
    api::QueueJob describe(const ListedJob& job, const std::vector<RunningJob>& leases,
                           const Caller& caller) const;
    void add_payload(api::QueueJob& listed, const JobId& id, Bytes batch,
                     const Caller& caller) const;
    std::string label_of(const crypto::NodeId& host) const;
    // `advice` is added to the warning. There is none if every worker of the queue takes recalls.
    api::Texts warn_of_unrecallable(const std::string& queue, std::string_view advice = "");

    const NodePort& node_;
    DurableQueues& queues_;
    MemberNames& names_;
    // The changes of jobs, by their queues. Each has its JobCommand::progress until it ends.
    std::multimap<std::string, std::weak_ptr<std::uint64_t>> changes_;
};

// The warning of a command that stops or removes work. `where` names hosts.
std::string unrecallable_warning(const std::string& where);

}  // namespace hearsay::host
