#include "daemon/messaging/groups/worker_connections.h"

#include <algorithm>

#include "api/cut_off.h"

namespace hearsay::host {

std::optional<ApiError> WorkerConnections::refuse(const WorkRequest& request,
                                                  const Program& client) const {
    const GroupName& group = request.group;
    const WorkerConnection* const worker = worker_of(client);
    if (worker != nullptr && (worker->group() != group || worker->member == nullptr))
        return ApiError{"bad_request", "this connection works in the " + worker->group().text() +
                                           ": use one connection for each " + group.noun()};
    if (!may_join(node_.keeping(), node_.identity().id, group))
        return ApiError{"no_role", "an ACL restricts " + group.key() +
                                       " to other roles, so this host cannot join the " +
                                       group.noun() + ": see `hearsay network rules`"};
    TopicPatterns topics = worker == nullptr ? TopicPatterns() : worker->topics;
    return add_patterns(topics, request.topics);
}

void WorkerConnections::add(const WorkRequest& request, Program& client, LocalMember& member,
                            JobSource& source, bool is_unsaved) {
    const auto [entry, is_new] = workers_.try_emplace(&client, client, member, source);
    WorkerConnection& worker = entry->second;
    if (is_new && request.group.is_queue) {
        worker.options.attempts = kQueueAttempts;
        worker.options.cut_off_wait = api::kCutOffWait;
    }
    add_patterns(worker.topics, request.topics);
    if (request.topics.empty()) worker.takes_all = worker.topics.add("*");
    WorkerOptions& options = worker.options;
    options.limit = request.limit.value_or(options.limit);
    options.starts = request.starts.value_or(options.starts);
    options.timeout = request.timeout.value_or(options.timeout);
    options.attempts = request.attempts.value_or(options.attempts);
    if (request.on_recall) worker.on_recall = request.on_recall;
    options.takes_recalls = worker.on_recall != nullptr;
    options.resumes |= request.resumes;
    options.is_blocking |= request.is_blocking;
    options.grace = request.grace.value_or(options.grace);
    options.cut_off_wait = request.cut_off_wait.value_or(options.cut_off_wait);
    options.user = client.user();
    options.name = request.worker_name;
    worker.on_cancel = request.on_cancel;
    worker.is_unsaved = is_unsaved;
    enter(worker);
}

std::vector<JobId> WorkerConnections::resume(const std::vector<JobId>& jobs, bool is_all,
                                             const Program& client) {
    WorkerConnection& worker = workers_.at(&client);
    return worker.member->group().workers().resume(worker, jobs, is_all, now_());
}

void WorkerConnections::when_saved(const Program& client, Confirmations& file, OnSaved on_saved) {
    WorkerConnection& worker = workers_.at(&client);
    file.add([this, &worker, alive = worker.lifetime(),
              on_saved = std::move(on_saved)](const std::string& problem) {
        on_saved(problem);
        if (alive.expired()) return;
        worker.is_unsaved = false;
        enter(worker);
    });
}

void WorkerConnections::enter(WorkerConnection& worker) {
    const auto on_withheld = [this, group = worker.group(), user = worker.program().user()](
                                 const std::string& topic) { note_withheld(group, user, topic); };
    if (worker.member != nullptr && !worker.member->has_left())
        worker.enter(worker.member->group().workers(), on_withheld);
    note_news(worker);
}

void WorkerConnections::note_news(const WorkerConnection& worker) {
    is_changed_ = true;
    if (worker.group().is_queue && on_queue_news) on_queue_news(worker.group().name);
}

void WorkerConnections::note_withheld(const GroupName& group, uid_t user,
                                      const std::string& topic) {
    const auto [why, is_new] = withheld_.try_emplace(group.key());
    if (!is_new) return;
    why->second = "the worker of uid " + std::to_string(user) + " may not read what is sealed on " +
                  topic + ": name its user in `read` of an [[api.topic]] or [[api.account]] table";
    warn(group.text() + ": a sealed job waits, and " + why->second);
}

std::string WorkerConnections::why_withheld(const GroupName& group) const {
    const auto found = withheld_.find(group.key());
    return found == withheld_.end() ? "" : found->second;
}

void WorkerConnections::unsubscribe(const std::optional<std::vector<std::string>>& patterns,
                                    const Program& client) {
    WorkerConnection& worker = workers_.at(&client);
    if (!patterns) worker.topics.clear();
    for (const std::string& pattern : patterns.value_or(std::vector<std::string>()))
        worker.topics.remove(pattern);
    enter(worker);
}

void WorkerConnections::stop_listening(const Program& client) {
    if (workers_.contains(&client)) unsubscribe(std::nullopt, client);
}

void WorkerConnections::remove(const Program& client) {
    const auto found = workers_.find(&client);
    if (found == workers_.end()) return;
    if (LocalMember* const member = found->second.member)
        member->group().workers().remove(found->second, now_());
    note_news(found->second);
    workers_.erase(found);
}

void WorkerConnections::remove_if_drained(const Program& client) {
    const auto found = workers_.find(&client);
    if (found == workers_.end() || !found->second.topics.empty()) return;
    LocalMember* const member = found->second.member;
    if (member == nullptr || !member->group().workers().holds_jobs(found->second)) remove(client);
}

void WorkerConnections::expel_all(const LocalMember& member) {
    withheld_.erase(member.name().key());
    if (member.name().is_queue) leases_.detach(member.name().name);
    for (auto& [client, worker] : workers_) {
        if (worker.member != &member) continue;
        worker.member = nullptr;
        has_expelled_ = true;
    }
}

const WorkerConnection* WorkerConnections::worker_of(const Program& client) const {
    const auto found = workers_.find(&client);
    return found == workers_.end() ? nullptr : &found->second;
}

std::vector<const WorkerConnection*> WorkerConnections::in(const LocalMember& member) const {
    std::vector<const WorkerConnection*> found;
    for (const auto& [client, worker] : workers_)
        if (worker.member == &member) found.push_back(&worker);
    return found;
}

OpenWork WorkerConnections::jobs_of(const Program& client) const {
    const WorkerConnection* const worker = worker_of(client);
    if (worker == nullptr || worker->member == nullptr) return {};
    return worker->member->group().workers().jobs_of(*worker);
}

Workers::Places WorkerConnections::places_of(const Program& client) const {
    const WorkerConnection* const worker = worker_of(client);
    if (worker == nullptr || worker->member == nullptr) return {};
    return worker->member->group().workers().places_of(*worker);
}

std::map<GroupName, OpenWork> WorkerConnections::jobs_by_group() const {
    std::map<GroupName, OpenWork> sums;
    for (const auto& [client, worker] : workers_) {
        const OpenWork open = jobs_of(*client);
        OpenWork& sum = sums[worker.group()];
        sum.count += open.count;
        if (open.since) sum.since = std::min(*open.since, sum.since.value_or(*open.since));
    }
    return sums;
}

bool WorkerConnections::has_unrecallable_jobs() const {
    return std::ranges::any_of(workers_, [&](const auto& entry) {
        return !entry.second.options.takes_recalls && jobs_of(*entry.first).count > 0;
    });
}

bool WorkerConnections::is_barred(const Program& client) const {
    const WorkerConnection* const worker = worker_of(client);
    return worker != nullptr && !worker->topics.empty() &&
           (worker->member == nullptr ||
            !may_join(node_.keeping(), node_.identity().id, worker->group()));
}

void WorkerConnections::handle_reload() {
    withheld_.clear();
    for (auto& [client, worker] : workers_) enter(worker);
}

bool WorkerConnections::has_news() const {
    return is_changed_ || std::ranges::any_of(workers_, [](const auto& entry) {
               return !entry.second.had_room && entry.second.has_room();
           });
}

void WorkerConnections::begin_serving() {
    for (auto& [client, worker] : workers_)
        if (!worker.had_room && worker.has_room()) {
            worker.had_room = true;
            note_news(worker);
        }
    is_changed_ = false;
}

void WorkerConnections::end_serving() {
    for (auto& [client, worker] : workers_) worker.had_room &= worker.has_room();
}

// ---- what workers say about their jobs ----------------------------------------------------------

template <typename Act>
bool WorkerConnections::act_on_job(const Program& client, const Act& act) {
    WorkerConnection& worker = workers_.at(&client);
    note_news(worker);
    return worker.member != nullptr && act(worker.member->group().workers(), worker);
}

bool WorkerConnections::confirm(const JobId& job, const Program& client) {
    return act_on_job(
        client, [&](Workers& all, WorkerPort& worker) { return all.confirm(worker, job, now_()); });
}

bool WorkerConnections::extend(const JobId& job, const Program& client) {
    return act_on_job(
        client, [&](Workers& all, WorkerPort& worker) { return all.extend(worker, job, now_()); });
}

bool WorkerConnections::release(const JobId& job, const JobRelease& how, const Program& client) {
    return act_on_job(client, [&](Workers& all, WorkerPort& worker) {
        return all.release(worker, job, how, now_());
    });
}

}  // namespace hearsay::host
