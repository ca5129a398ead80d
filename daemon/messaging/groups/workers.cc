#include "daemon/messaging/groups/workers.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace hearsay::host {

using Return = JobTable::Return;

namespace {

// For that attempt at a job that has timed out before.
Duration time_for(const WorkerOptions& options, std::uint32_t attempt) {
    return options.timeout * (1 << std::min(attempt - 1, Workers::kDoublingsMax));
}

}  // namespace

std::uint64_t Workers::Worker::room(Instant now) const {
    if (queue.empty() || now < rests_until || (alone && leases.contains(*alone))) return 0;
    if (is_blamed) return leases.empty() && now >= failed_at + kSuspectPause ? 1 : 0;
    return options.limit - std::min<std::uint64_t>(options.limit, leases.size());
}

// One crash proves little, as with a worker that was killed. So a job goes alone after the second,
// or if it has no attempt to spare.
Workers::Fit Workers::Worker::fit_of(const Job& job, Instant now) const {
    const std::uint64_t attempt =
        job.state.attempts + (job.state.status == JobStatus::waiting ? 1 : 0);
    const bool is_last = attempt >= options.attempts;
    const auto late = overdue.find(job.id);
    if (room(now) == 0 || (late != overdue.end() && now < late->second) ||
        (is_blamed && is_last && attempt > 1 && now < failed_at + kLastAttemptWaits))
        return Fit::no;
    if (job.state.crashes < (is_last ? 1 : 2)) return Fit::yes;
    return leases.empty() ? Fit::alone : Fit::alone_when_idle;
}

Workers::Worker& Workers::at(WorkerPort& port) {
    const auto found = std::ranges::find(workers_, &port, &Worker::port);
    if (found != workers_.end()) return *found;
    workers_.emplace_back().port = &port;
    workers_.back().number = ++last_number_;
    return workers_.back();
}

void Workers::set(WorkerPort& port, const JobFilter& filter, const WorkerOptions& options) {
    drain(port);
    Worker& worker = at(port);
    worker.queue = filter.key;
    worker.accepts = filter.accepts;
    worker.options = options;
    jobs_.set_queue(filter);
}

void Workers::drain(WorkerPort& port) {
    const std::string queue = std::exchange(at(port).queue, {});
    if (std::ranges::count(workers_, queue, &Worker::queue) == 0) jobs_.remove_queue(queue);
}

void Workers::remove(WorkerPort& port, Now now, Return why) {
    drain(port);
    Worker& worker = at(port);
    for (const auto& [id, deadline] : worker.leases)
        end_lease(worker, id, why, now, {.error = "its worker ended before it had confirmed it"});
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
    if (was_handed) {
        worker.failures.clear();
        worker.lone_failures = 0;
    }
    // A durable table forgets a job that waits for its next attempt.
    Job* const job =
        was_handed && jobs_.is_durable() ? jobs_.find_or_make(id, kNever) : jobs_.find(id);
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
    const Job* const job = jobs_.find(id);
    const bool has_more_time = job != nullptr && job->state.has_timed_out;
    lease->second =
        std::max(now.monotonic + worker.options.timeout, has_more_time ? lease->second : Instant{});
    worker.first_deadline = std::min(worker.first_deadline, lease->second);
    return true;
}

bool Workers::release(WorkerPort& port, const JobId& id, const JobRelease& how, Now now) {
    Worker& worker = at(port);
    worker.rests_until = {};
    worker.overdue.erase(id);
    if (worker.leases.erase(id) == 0) return false;
    end_lease(worker, id, how.has_failed ? Return::failed : Return::unstarted, now, how);
    return true;
}

bool Workers::is_own(const Job& job) const {
    return job.state.status == JobStatus::held && job.state.holder == self_;
}

// The job may have been finished or taken over meanwhile, if this host was believed dead.
void Workers::end_lease(Worker& worker, const JobId& id, Return why, Now now,
                        const JobRelease& how) {
    if (why == Return::failed) {
        if (worker.failures.empty())
            worker.failing_since = now.monotonic;
        else if (jobs_.confirmed_at() > worker.failed_at)
            ++worker.lone_failures;
        if (worker.failures.size() < kSuspectAfter) worker.failures.insert(id);
        worker.failed_at = now.monotonic;
    }
    Job* const job = jobs_.find(id);
    if (job == nullptr) return;
    jobs_.set_leased(*job, false, now);
    if (!is_own(*job)) return;
    if (why < Return::failed)
        return jobs_.hand_back(*job, why, now, how.delay.value_or(Duration{}));

    job->failed_by = worker.number;
    note_failure(*job, how.error);
    const bool is_last = job->state.attempts >= worker.options.attempts;
    if (is_last && (jobs_.is_cut_off || !job->began_cut_off))
        return jobs_.give_up(*job, jobs_.is_cut_off, now);
    const std::uint32_t doublings = std::min(job->state.attempts - 1, 30U);
    const Duration backoff = std::min(kBackoffMin * (std::int64_t{1} << doublings), kBackoffMax);
    // The outage may have caused this failure, which a worker often reports only after a timeout.
    if (is_last) --job->state.attempts;
    jobs_.hand_back(*job, why, now, how.delay.value_or(jobs_.is_durable() ? backoff : Duration{}));
}

void Workers::note_failure(const Job& job, std::string_view error) {
    if (!jobs_.is_durable()) return;
    const JobFailure failure{host_, error_line(error.empty() ? "its worker gave no cause" : error)};
    jobs_.untold_failures.emplace_back(job.id, failure);
    jobs_.unsaved_failures.emplace_back(job.id, failure);
}

// If all workers fail, the jobs or something that they share is at fault, and nobody is slowed.
void Workers::assign_blame(Instant now) {
    const Instant confirmed_at = jobs_.confirmed_at();
    for (Worker& worker : workers_)
        worker.is_blamed =
            worker.failures.size() >= kSuspectAfter &&
            (jobs_.held_count() > worker.leases.size() + jobs_.granted.size() ||
             (confirmed_at > worker.failing_since && now < confirmed_at + kSuccessCountsFor));
}

void Workers::handle_timeout(bool has_others, Now now) {
    for (Worker& worker : workers_) {
        if (now.monotonic < worker.first_deadline) continue;
        worker.first_deadline = Instant::max();
        // A late success still counts for a job that a durable table has forgotten.
        if (!jobs_.is_durable() || worker.overdue.size() > worker.options.limit)
            std::erase_if(worker.overdue,
                          [&](const auto& late) { return jobs_.find(late.first) == nullptr; });
        const auto overdue = std::erase_if(worker.leases, [&](const auto& lease) {
            const auto& [id, deadline] = lease;
            if (deadline > now.monotonic) {
                worker.first_deadline = std::min(worker.first_deadline, deadline);
                return false;
            }
            const Job* const job = jobs_.is_durable() ? jobs_.find(id) : nullptr;
            worker.overdue[id] =
                job == nullptr ? Instant::max()
                               : now.monotonic + time_for(worker.options, job->state.attempts + 1);
            end_lease(worker, id, Return::timed_out, now,
                      {.error = "it was not confirmed in time"});
            return true;
        });
        if (overdue > 0 && (has_others || count() > 1))
            worker.rests_until = now.monotonic + worker.options.timeout;
    }
    assign_blame(now.monotonic);
}

// One that has not read its last jobs, or has failed this one, is chosen only if there is no other.
Workers::Worker* Workers::choose(const Job& job, Instant now) {
    const auto load = [&](const Worker& worker) {
        return std::tuple(!worker.port->has_room(), job.failed_by == worker.number,
                          worker.leases.size(), worker.last_turn);
    };
    Worker* best = nullptr;
    for (Worker& worker : workers_) {
        const Fit fit = worker.fit_of(job, now);
        if ((fit == Fit::yes || fit == Fit::alone) &&
            (best == nullptr || load(worker) < load(*best)) && worker.accepts(job.message))
            best = &worker;
    }
    return best;
}

void Workers::lease(Worker& worker, Job& job, bool is_repeat, Now now) {
    if (const auto handed = worker.port->hand(job, is_repeat); handed != WorkerPort::Handed::yes) {
        const bool is_forbidden = handed == WorkerPort::Handed::forbidden;
        jobs_.lose_message(job, is_forbidden);
        if (is_forbidden && jobs_.is_durable()) {
            note_failure(job, "its publisher is banned, or may no longer publish on its topic");
            return jobs_.give_up(job, false, now);
        }
        return jobs_.hand_back(job, Return::unstarted, now);
    }
    if (worker.fit_of(job, now.monotonic) == Fit::alone) worker.alone = job.id;
    const Instant deadline =
        now.monotonic + time_for(worker.options, job.state.has_timed_out ? job.state.attempts : 1);
    worker.overdue.erase(job.id);
    jobs_.set_leased(job, true, now);
    job.began_cut_off = jobs_.is_cut_off;
    worker.leases[job.id] = deadline;
    worker.first_deadline = std::min(worker.first_deadline, deadline);
    worker.last_turn = ++turn_;
}

void Workers::hand_out(WallTime doubt_until, Now now) {
    for (const JobId& id : std::exchange(jobs_.granted, {})) {
        Job* const job = jobs_.find(id);
        if (job == nullptr || job->is_leased || !is_own(*job)) continue;
        Worker* const worker = job->message.is_readable() ? choose(*job, now.monotonic) : nullptr;
        if (worker == nullptr) {
            jobs_.hand_back(*job, Return::unstarted, now);
        } else if (job->state.attempts > worker->options.attempts) {  // the last died with its host
            note_failure(*job, "the host of its last attempt failed");
            jobs_.give_up(*job, jobs_.is_cut_off, now);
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
        if (worker.queue != queue) continue;
        demand.overdue += worker.overdue.size();
        if (worker.room(now) == 0 || !worker.port->has_room()) continue;
        demand.jobs += worker.room(now);
        demand.is_idle |= worker.leases.empty();
    }
    return demand;
}

Workers::Fit Workers::fit_of(const std::string& queue, const Job& job, Instant now) const {
    Fit best = Fit::no;
    for (const Worker& worker : workers_) {
        const Fit fit = worker.queue == queue ? worker.fit_of(job, now) : Fit::no;
        if (fit == Fit::yes || fit == Fit::alone) return fit;
        best = std::max(best, fit);
    }
    return best;
}

std::optional<Instant> Workers::next_deadline(Instant now) const {
    Instant next = jobs_.granted.empty() ? Instant::max() : now + kUnreadMax;
    for (const Worker& worker : workers_) {
        if (!worker.leases.empty()) next = std::min(next, worker.first_deadline);
        if (worker.rests_until > now) next = std::min(next, worker.rests_until);
        if (jobs_.is_durable())
            for (const auto& [id, until] : worker.overdue)
                if (until > now) next = std::min(next, until);
        if (!worker.is_blamed) continue;
        for (const Instant at :
             {worker.failed_at + kSuspectPause, worker.failed_at + kLastAttemptWaits,
              jobs_.confirmed_at() + kSuccessCountsFor})
            if (at > now) next = std::min(next, at);
    }
    return next == Instant::max() ? std::nullopt : std::optional(next);
}

std::size_t Workers::count() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(workers_, [](const Worker& one) { return !one.queue.empty(); }));
}

std::size_t Workers::count_broken() const {
    return static_cast<std::size_t>(std::ranges::count_if(workers_, [](const Worker& one) {
        return one.failures.size() >= kSuspectAfter && one.lone_failures >= kBrokenAfter;
    }));
}

}  // namespace hearsay::host
