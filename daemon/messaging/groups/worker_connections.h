#pragma once

#include "daemon/messaging/groups/lease_file.h"
#include "daemon/messaging/groups/worker_connection.h"
#include "daemon/messaging/port/confirmations.h"
#include "daemon/messaging/port/error.h"

namespace hearsay::host {

// What a worker asks for. An option that is not given stays as it was.
struct WorkRequest {
    GroupName group;
    std::vector<std::string> topics;
    std::optional<Duration> since{};  // of a new group
    std::optional<std::uint64_t> limit{};
    std::optional<Duration> timeout{};
    std::optional<std::uint64_t> attempts{};
    std::function<void(const JobId&)> on_recall{};  // see WorkerPort; empty: it takes no recalls

    // These are for durable queues: see WorkerOptions and WorkerPort.
    bool resumes = false;
    bool is_blocking = false;
    std::optional<Duration> grace{};
    std::optional<Duration> cut_off_wait{};
    std::string worker_name{};
    std::function<void(const JobId&)> on_cancel{};

    std::optional<JobStarts> starts{};
};

// The connections that work in this host's groups and queues, and what they say about their jobs.
class WorkerConnections {
public:
    // With the backoff of Workers, the last is about a day after the first.
    static constexpr std::uint64_t kQueueAttempts = 35;

    WorkerConnections(NodePort& node, const ApiClock& now) : node_(node), now_(now) {}

    // Jobs were lost or set aside. `kind` is the name of the event.
    std::function<void(const GroupName& group, std::string_view kind,
                       const std::vector<JobTable::Lost>& jobs)>
        on_report;
    std::function<void(std::string_view sentence)> on_warning;
    // For a warning that jobs are lost or have their only copy here, which no log may leave out.
    std::function<void(std::string_view sentence)> on_loss = [this](std::string_view sentence) {
        warn(sentence);
    };
    // A worker of that queue has come, gone, spoken or got room, so the queue has to be served.
    std::function<void(const std::string& queue)> on_queue_news;
    void warn(std::string_view sentence) const {
        if (on_warning) on_warning(sentence);
    }

    std::optional<ApiError> refuse(const WorkRequest& request, const Program& client) const;
    // Precondition: it has not been refused. One that `is_unsaved` gets no job before when_saved().
    void add(const WorkRequest& request, Program& client, LocalMember& member, JobSource& source,
             bool is_unsaved);
    void when_saved(const Program& client, Confirmations& file, OnSaved on_saved);
    // Directly after add(): see Workers::resume().
    std::vector<JobId> resume(const std::vector<JobId>& jobs, bool is_all, const Program& client);
    LeaseFile& leases() { return leases_; }

    // Without patterns: from all. Precondition of these four: it is a worker.
    void unsubscribe(const std::optional<std::vector<std::string>>& patterns,
                     const Program& client);
    // Each returns false if the worker does not hold the job.
    bool confirm(const JobId& job, const Program& client);
    bool extend(const JobId& job, const Program& client);
    bool release(const JobId& job, const JobRelease& how, const Program& client);

    // Why a worker of this host was not given a sealed job of the group; empty: none was withheld.
    std::string why_withheld(const GroupName& group) const;
    // Null: it works in no group.
    const WorkerConnection* worker_of(const Program& client) const;
    std::vector<const WorkerConnection*> in(const LocalMember& member) const;
    OpenWork jobs_of(const Program& client) const;
    Workers::Places places_of(const Program& client) const;
    // The jobs that the workers of each group and queue have.
    std::map<GroupName, OpenWork> jobs_by_group() const;
    // Whether a worker of this host holds jobs, and has not asked for recalls.
    bool has_unrecallable_jobs() const;
    // Whether it takes jobs although its queue is gone, or the ACLs no longer let this host.
    bool is_barred(const Program& client) const;
    // It gets no more jobs. Its requests that are still unread can confirm those that it has.
    void stop_listening(const Program& client);
    void remove(const Program& client);
    // A worker that has unsubscribed and holds no job may become something else.
    void remove_if_drained(const Program& client);
    // `member` is about to be destroyed.
    void expel_all(const LocalMember& member);
    // Whether that has barred a worker since the last call.
    bool take_expelled() { return std::exchange(has_expelled_, false); }
    bool has_expelled() const { return has_expelled_; }
    void handle_reload();

    // Whether anything has happened for which its groups and queues have to be served.
    bool has_news() const;
    // Around serving them.
    void begin_serving();
    void end_serving();

private:
    void enter(WorkerConnection& worker);
    void note_news(const WorkerConnection& worker);
    void note_withheld(const GroupName& group, uid_t user, const std::string& topic);
    template <typename Act>
    bool act_on_job(const Program& client, const Act& act);

    NodePort& node_;
    const ApiClock& now_;
    LeaseFile leases_{now_};
    std::map<const Program*, WorkerConnection> workers_;
    std::map<std::string, std::string> withheld_;  // by the key of a group: why_withheld()
    bool is_changed_ = false;
    bool has_expelled_ = false;
};

}  // namespace hearsay::host
