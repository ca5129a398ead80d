#include "daemon/messaging/queues/absent_workers.h"

#include <algorithm>
#include <charconv>

namespace hearsay::host {
namespace {

constexpr std::string_view kPidPrefix = "pid ";

// Returns 0 if the name has no pid.
pid_t pid_in(std::string_view name) {
    pid_t pid = 0;
    if (name.starts_with(kPidPrefix))
        std::from_chars(name.data() + kPidPrefix.size(), name.data() + name.size(), pid);
    return pid;
}

}  // namespace

std::string worker_name_of(pid_t pid, const std::string& user) {
    return error_line(std::string(kPidPrefix) + std::to_string(pid) + ", user " + user);
}

bool outlasts_restart(const JobState& state, WallTime now) {
    return state.is_parked() && state.due_ms > now.ms + whole_ms(Workers::kParkedMax);
}

// A host that is in the view has told the leases of its jobs.
bool is_stalled(const Group& group, const Job& job, WallTime now) {
    return awaits_worker(job) && outlasts_restart(job.state, now) &&
           (!job.lease ||
            std::ranges::count(group.view().members(), job.lease->host, &GroupMember::host) == 0);
}

std::optional<api::StalledJobs> stalled_jobs_of(const Group& group, MemberNames& names,
                                                WallTime now) {
    std::uint64_t count = 0;
    const Job* last = nullptr;
    for (const auto& [id, job] : group.jobs().open()) {
        if (!is_stalled(group, job, now)) continue;
        ++count;
        if (last == nullptr || job.state.due_ms > last->state.due_ms) last = &job;
    }
    if (last == nullptr) return std::nullopt;
    const std::chrono::milliseconds left(
        std::min<std::uint64_t>(last->state.due_ms - now.ms, UINT32_MAX));
    return api::StalledJobs{
        count, crypto::to_hex(last->id.uid.view()) + '/' + std::to_string(last->id.index),
        last->lease ? names.of(last->lease->host).label : "",
        std::chrono::ceil<std::chrono::minutes>(left)};
}

void free_parked_jobs(Group& group, const std::vector<JobId>& ids, Now now) {
    for (const JobId& id : ids)
        if (Job* const job = group.jobs().find(id); job != nullptr && awaits_worker(*job))
            group.jobs().make_due(*job, now);
}

void free_jobs_of_forgotten_hosts(Group& group, const NodePort& node, const Rosters& rosters,
                                  Now now) {
    std::map<crypto::NodeId, bool> is_forgotten;
    for (auto& [id, job] : group.jobs().open()) {
        if (!awaits_worker(job) || !job.lease) continue;
        const auto [host, is_new] = is_forgotten.try_emplace(job.lease->host);
        // To be unlisted is not enough: so is an ephemeral host whose daemon restarts.
        if (is_new)
            host->second =
                node.is_dismissed(host->first) && !knows_host(node, rosters, host->first);
        if (host->second) group.jobs().make_due(job, now);
    }
}

bool free_jobs_of_ended_workers(Group& group, const NodePort& node, Now now) {
    // A worker behind a proxy has the pid of the proxy, and still gets its time to reconnect.
    const bool may_free = now.monotonic >= node.identity().started +
                                               std::chrono::milliseconds(ParkedJobs::kReconnectMs);
    bool has_waiting = false;
    std::map<pid_t, bool> has_ended;
    for (const auto& [id, saved] : group.workers().parked().absent()) {
        Job* const job = group.jobs().find(id);
        if (job == nullptr || !awaits_worker(*job) || job->state.version != saved.job.state.version)
            continue;
        const auto [process, is_new] = has_ended.try_emplace(pid_in(saved.job.lease.worker));
        // The job may have started before the clock was set, which would look like a reboot.
        const WallTime saved_at{saved.job.state.due_ms - saved.job.parked_ms};
        if (is_new && may_free) process->second = node.has_process_ended(process->first, saved_at);
        process->second ? group.jobs().make_due(*job, now) : void(has_waiting = true);
    }
    return has_waiting;
}

}  // namespace hearsay::host
