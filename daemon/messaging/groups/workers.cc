#include "daemon/messaging/groups/workers.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace hearsay::host {

using Return = JobTable::Return;

std::uint64_t Workers::Worker::room(Instant now) const {
    if (queue.empty() || now < rests_until) return 0;
    return options.limit - std::min<std::uint64_t>(options.limit, leases.size());
}

Workers::Worker& Workers::at(WorkerPort& port) {
    const auto found = std::ranges::find(workers_, &port, &Worker::port);
    if (found != workers_.end()) return *found;
    workers_.emplace_back().port = &port;
    return workers_.back();
}

void Workers::set(WorkerPort& port, const std::string& queue,
                  std::function<bool(const JobMessage&)> accepts, const WorkerOptions& options) {
    drain(port);
    Worker& worker = at(port);
    worker.queue = queue;
    worker.accepts = accepts;
    worker.options = options;
    jobs_.set_queue(queue, std::move(accepts));
}

void Workers::drain(WorkerPort& port) {
    const std::string queue = std::exchange(at(port).queue, {});
    if (std::ranges::count(workers_, queue, &Worker::queue) == 0) jobs_.remove_queue(queue);
}

void Workers::remove(WorkerPort& port, Now now, Return why) {
    drain(port);
    const Worker& worker = at(port);
    for (const auto& [id, deadline] : worker.leases) end_lease(worker, id, why, now);
    std::erase_if(workers_, [&](const Worker& one) { return one.port == &port; });
}

void Workers::remove_all(Now now) {
    while (!workers_.empty()) remove(*workers_.back().port, now, Return::interrupted);
    hand_out({}, now);
}

bool Workers::confirm(WorkerPort& port, const JobId& id, Now now) {
    Worker& worker = at(port);
    worker.rests_until = {};
    const bool was_handed = worker.leases.erase(id) + worker.overdue.erase(id) > 0;
    Job* const job = jobs_.find(id);
    if (job == nullptr) return was_handed || jobs_.is_finished(id);
    if (!was_handed && (job->state.version == 0 || job->message.topic.empty() || !worker.accepts ||
                        !worker.accepts(job->message)))
        return false;
    jobs_.decide(*job, {.status = JobStatus::confirmed}, now);
    return true;
}

bool Workers::extend(WorkerPort& port, const JobId& id, Now now) {
    Worker& worker = at(port);
    worker.rests_until = {};
    const auto lease = worker.leases.find(id);
    if (lease == worker.leases.end()) return false;
    lease->second = now.monotonic + worker.options.timeout;
    worker.first_deadline = std::min(worker.first_deadline, lease->second);
    return true;
}

bool Workers::release(WorkerPort& port, const JobId& id, Duration delay, bool has_failed, Now now) {
    Worker& worker = at(port);
    worker.rests_until = {};
    worker.overdue.erase(id);
    if (worker.leases.erase(id) == 0) return false;
    end_lease(worker, id, has_failed ? Return::failed : Return::unstarted, now, delay);
    return true;
}

bool Workers::is_own(const Job& job) const {
    return job.state.status == JobStatus::held && job.state.holder == self_;
}

// The job may have been finished or taken over meanwhile, if this host was believed dead.
void Workers::end_lease(const Worker& worker, const JobId& id, Return why, Now now,
                        Duration delay) {
    Job* const job = jobs_.find(id);
    if (job == nullptr) return;
    jobs_.set_leased(*job, false, now);
    if (!is_own(*job)) return;
    if (why == Return::failed && job->state.attempts >= worker.options.attempts)
        jobs_.decide(*job, {.status = JobStatus::failed}, now);
    else
        jobs_.hand_back(*job, why, now, delay);
}

void Workers::handle_timeout(bool has_others, Now now) {
    for (Worker& worker : workers_) {
        if (now.monotonic < worker.first_deadline) continue;
        worker.first_deadline = Instant::max();
        std::erase_if(worker.overdue, [&](const JobId& id) { return jobs_.find(id) == nullptr; });
        const auto overdue = std::erase_if(worker.leases, [&](const auto& lease) {
            const auto& [id, deadline] = lease;
            if (deadline > now.monotonic) {
                worker.first_deadline = std::min(worker.first_deadline, deadline);
                return false;
            }
            worker.overdue.insert(id);
            end_lease(worker, id, Return::failed, now);
            return true;
        });
        if (overdue > 0 && (has_others || count() > 1))
            worker.rests_until = now.monotonic + worker.options.timeout;
    }
}

// One that has not read its last jobs is chosen only if there is no other.
Workers::Worker* Workers::choose(const Job& job, Instant now) {
    const auto load = [](const Worker& worker) {
        return std::tuple(!worker.port->has_room(), worker.leases.size(), worker.last_turn);
    };
    Worker* best = nullptr;
    for (Worker& worker : workers_)
        if (worker.would_take(job.id, now) && (best == nullptr || load(worker) < load(*best)) &&
            worker.accepts(job.message))
            best = &worker;
    return best;
}

void Workers::lease(Worker& worker, Job& job, bool is_repeat, Now now) {
    if (const auto handed = worker.port->hand(job, is_repeat); handed != WorkerPort::Handed::yes) {
        jobs_.lose_message(job, handed == WorkerPort::Handed::forbidden);
        return jobs_.hand_back(job, Return::unstarted, now);
    }
    const Instant deadline = now.monotonic + worker.options.timeout;
    jobs_.set_leased(job, true, now);
    worker.leases[job.id] = deadline;
    worker.first_deadline = std::min(worker.first_deadline, deadline);
    worker.last_turn = ++turn_;
}

void Workers::hand_out(WallTime doubt_until, Now now) {
    for (const JobId& id : std::exchange(jobs_.granted, {})) {
        Job* const job = jobs_.find(id);
        if (job == nullptr || job->is_leased || !is_own(*job)) continue;
        Worker* const worker = job->message.place ? choose(*job, now.monotonic) : nullptr;
        if (worker == nullptr) {
            jobs_.hand_back(*job, Return::unstarted, now);
        } else if (job->state.attempts > worker->options.attempts) {  // the last died with its host
            jobs_.decide(*job, {.status = JobStatus::failed}, now);
        } else if (!worker->port->has_room()) {
            if (now.monotonic < job->changed_at + kUnreadMax)
                jobs_.granted.push_back(id);
            else
                jobs_.hand_back(*job, Return::unstarted, now);
        } else {
            lease(*worker, *job, job->state.is_repeat || job->message.created_ms <= doubt_until.ms,
                  now);
        }
    }
}

Workers::Demand Workers::demand(const std::string& queue, Instant now) const {
    Demand demand;
    for (const Worker& worker : workers_) {
        if (worker.queue != queue || worker.room(now) == 0 || !worker.port->has_room()) continue;
        demand.jobs += worker.room(now);
        demand.is_idle |= worker.leases.empty();
    }
    return demand;
}

bool Workers::would_take(const std::string& queue, const JobId& id, Instant now) const {
    return std::ranges::any_of(workers_, [&](const Worker& worker) {
        return worker.would_take(id, now) && worker.queue == queue;
    });
}

std::optional<Instant> Workers::next_deadline(Instant now) const {
    Instant next = jobs_.granted.empty() ? Instant::max() : now + kUnreadMax;
    for (const Worker& worker : workers_) {
        if (!worker.leases.empty()) next = std::min(next, worker.first_deadline);
        if (worker.rests_until > now) next = std::min(next, worker.rests_until);
    }
    return next == Instant::max() ? std::nullopt : std::optional(next);
}

std::size_t Workers::count() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(workers_, [](const Worker& one) { return !one.queue.empty(); }));
}

}  // namespace hearsay::host
