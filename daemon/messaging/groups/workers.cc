#include "daemon/messaging/groups/workers.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "daemon/messaging/groups/roster.h"

namespace hearsay::host {

using Return = JobTable::Return;

namespace {

// For that attempt at a job that has timed out before.
Duration time_for(const WorkerOptions& options, std::uint32_t attempt) {
    return options.timeout * (1 << std::min(attempt - 1, Workers::kDoublingsMax));
}

// Whether only this host can have the job. Other hosts may have earlier jobs of a key.
bool is_own_since(const JobMessage& message, const crypto::NodeId& host, WallTime since) {
    return message.created_ms >= since.ms && message.publisher == gossip::first_bytes_of(host) &&
           message.line == 0;
}

// An error may quote its job, and goes to hosts that cannot open a sealed one. So only the words
// in which the command and the handlers say how a process has ended are kept (see os::JobEnd).
std::string_view error_of_sealed_job(std::string_view error) {
    const std::string_view start = error.substr(0, error.find(": "));
    const std::string_view words = start.substr(0, start.find_last_not_of("0123456789") + 1);
    const bool has_code = (words == "ended with " || words == "was killed by signal ") &&
                          start.size() <= words.size() + 3;
    if (error.empty() || has_code || start == "took too long and was killed") return start;
    return "its worker has failed; the error of a sealed job is not kept";
}

// Precondition: it is one that uses up an attempt.
WorkEnd::Outcome outcome_of(Return why) {
    if (why == Return::failed) return WorkEnd::Outcome::error;
    return why == Return::crashed ? WorkEnd::Outcome::crash : WorkEnd::Outcome::timeout;
}

// The attempt of a job that was still held counts.
JobState after_crash(const JobState& before, WallTime now) {
    JobState state = before.parked(std::max(before.due_ms, now.ms));
    if (before.status == JobStatus::held) ++state.version;
    return state;
}

// An epoch is the time at which its run began.
bool is_held_by_later_run(const JobState& state, const JobLease& lease, WallTime now) {
    const std::uint64_t epoch = epoch_in(state.holder, lease.host);
    return state.status == JobStatus::held && lease.since_ms <= epoch && epoch <= now.ms;
}

SavedLease saved_lease(const Job& job, std::uint32_t user, std::uint32_t worker, WallTime now) {
    JobState state = after_crash(job.state, now);
    if (job.state.status == JobStatus::held && job.lease->is_prefetched && state.spare_attempt())
        --state.attempts;
    const auto left_ms = std::min<std::uint64_t>(state.due_ms - now.ms, UINT32_MAX);
    return {{job.id, state, *job.lease, static_cast<std::uint32_t>(left_ms)},
            {.topic = job.message.topic, .is_sealed = job.message.is_sealed},
            user,
            worker};
}

}  // namespace

Workers::Workers(JobTable& jobs) : jobs_(jobs) {
    jobs_.on_ended_elsewhere = [this](const JobRange& ended) { note_ended_elsewhere(ended); };
}

// ---- who takes what -----------------------------------------------------------------------------

std::uint64_t Workers::attempts_of(const Worker& worker) const {
    return attempts_ != 0 ? attempts_ : worker.options.attempts;
}

// A frozen worker would not read the jobs for its free places either.
bool Workers::Worker::is_hung() const {
    return unanswered.size() >= (options.starts == JobStarts::one_by_one ? 1 : options.limit) ||
           (!unanswered.empty() && seems_unread(timed_out_turn));
}

void Workers::Worker::note_answer() {
    rests_until = {};
    read_turn = last_turn;
}

// A socket tells only whether it is empty. So this comes before more is written to it.
void Workers::Worker::check_reading() {
    if (read_turn < last_turn && !port->has_unread()) read_turn = last_turn;
}

std::uint64_t Workers::Worker::first_turn() const {
    std::uint64_t turn = UINT64_MAX;
    for (const auto& [id, lease] : leases) turn = std::min(turn, lease.turn);
    for (const auto& [id, lease] : unanswered) turn = std::min(turn, lease.turn);
    return turn;
}

std::uint64_t Workers::room_of(const Worker& worker, Instant now) const {
    if (is_paused_ || worker.queue.empty() || now < worker.rests_until || worker.is_hung() ||
        (now < worker.alone_until && worker.has_risky_job()))
        return 0;
    const bool is_throttled = worker.streak.is_throttled();
    if (is_throttled && now < worker.streak.failed_at() + FailureStreak::kPause) return 0;
    const bool is_reserved = worker.reserved_for && now < worker.reserved_until;
    const std::uint64_t limit =
        is_throttled || is_reserved ? 1 : worker.options.limit - worker.unanswered.size();
    return limit - std::min<std::uint64_t>(limit, worker.leases.size());
}

// One crash proves little, as with a worker that was killed. So a job goes alone after the second,
// or if it has no attempt to spare.
Workers::Fit Workers::fit_of(const Worker& worker, const Job& job, Instant now) const {
    const std::uint64_t attempt =
        job.state.attempts + (job.state.status == JobStatus::waiting ? 1 : 0);
    const bool is_last = attempt >= attempts_of(worker);
    const auto late = worker.overdue.find(job.id);
    if (room_of(worker, now) == 0 || (late != worker.overdue.end() && now < late->second) ||
        worker.streak.is_probe(job.id, now) || (is_last && worker.has_risky_job()) ||
        (worker.own_since && !is_own_since(job.message, host_, *worker.own_since)))
        return Fit::no;
    if (worker.streak.is_outdone() && is_last && attempt > 1) {
        const bool has_waited = now >= worker.streak.failed_at() + FailureStreak::kLastAttemptWaits;
        return has_waited && worker.leases.empty() ? Fit::alone : Fit::no;
    }
    if (job.state.crashes < (is_last ? 1 : 2)) return Fit::yes;
    // A reserved worker that is busy has room only when its reservation has run out.
    const bool is_overdue =
        worker.reserved_for == job.id && !worker.has_risky_job() && !has_last_attempt(worker);
    return worker.leases.empty() || is_overdue ? Fit::alone : Fit::alone_when_idle;
}

bool Workers::has_last_attempt(const Worker& worker) const {
    return std::ranges::any_of(worker.leases, [&](const auto& lease) {
        const Job* const job = jobs_.find(lease.first);
        return job != nullptr && job->state.attempts >= attempts_of(worker);
    });
}

bool Workers::reserve(const std::string& queue, const Job& job, Now now) {
    if (now.wall.ms < job.state.due_ms + whole_ms(kReserveAfter)) return false;
    Worker* best = nullptr;
    for (Worker& worker : workers_) {
        if (worker.queue != queue) continue;
        if (worker.reserved_for || worker.has_risky_job()) return false;
        if (fit_of(worker, job, now.monotonic) == Fit::alone_when_idle &&
            (best == nullptr || worker.leases.size() < best->leases.size()))
            best = &worker;
    }
    if (best == nullptr) return false;
    best->reserved_for = job.id;
    best->reserved_until = now.monotonic + kReservedFor;
    return true;
}

void Workers::restrict_to_own(Worker& worker, std::optional<WallTime> cut_off_since, WallTime now) {
    const std::uint64_t wait_ms = cut_off_since ? whole_ms(worker.options.cut_off_wait) : 0;
    const std::uint64_t waited_ms = now.ms - std::min(now, cut_off_since.value_or(now)).ms;
    worker.cut_off_left = std::chrono::milliseconds(wait_ms - std::min(wait_ms, waited_ms));
    const auto since =
        std::max(withheld_before_, wait_ms > waited_ms ? cut_off_since : std::nullopt);
    if (std::exchange(worker.own_since, since) != since && !worker.queue.empty())
        enter_queue(worker);
}

// A restricted worker has a queue of its own, so that its jobs are found behind any backlog.
void Workers::enter_queue(Worker& worker) {
    drain(*worker.port);
    JobFilter filter = worker.filter;
    if (worker.own_since) {
        filter.key = std::to_string(worker.own_since->ms) + '<' + filter.key;
        filter.accepts = [this, accepts = worker.filter.accepts,
                          since = *worker.own_since](const JobMessage& message) {
            return is_own_since(message, host_, since) && accepts(message);
        };
    }
    worker.queue = filter.key;
    jobs_.set_queue(filter);
}

// ---- coming and going ---------------------------------------------------------------------------

Workers::Worker& Workers::at(WorkerPort& port) {
    const auto found = std::ranges::find(workers_, &port, &Worker::port);
    if (found != workers_.end()) return *found;
    workers_.emplace_back().port = &port;
    workers_.back().number = ++last_number_;
    return workers_.back();
}

void Workers::set(WorkerPort& port, const JobFilter& filter, const WorkerOptions& options) {
    Worker& worker = at(port);
    worker.filter = filter;
    worker.options = options;
    if (options.starts == JobStarts::on_arrival) worker.unanswered.clear();
    enter_queue(worker);
    has_untold_pause_ = is_paused_;
}

void Workers::drain(WorkerPort& port) {
    const std::string queue = std::exchange(at(port).queue, {});
    if (std::ranges::count(workers_, queue, &Worker::queue) == 0) jobs_.remove_queue(queue);
}

void Workers::remove(WorkerPort& port, Now now) {
    drain(port);
    Worker& worker = at(port);
    const std::uint64_t first_turn = worker.first_turn();
    for (const auto& [id, lease] : worker.leases)
        end_lease(worker, id,
                  judge_end(worker, id, lease.turn == first_turn, false, Return::crashed, now), now,
                  {.error = "its worker ended before it had confirmed it"});
    std::erase_if(workers_, [&](const Worker& one) { return one.port == &port; });
}

// The workers stay listed, as one may yet confirm a job before its connection ends.
void Workers::remove_all(Now now) {
    for (Worker& worker : workers_) {
        drain(*worker.port);
        for (const auto& [id, lease] : std::exchange(worker.leases, {})) {
            end_lease(worker, id, Return::interrupted, now);
            worker.overdue[id] = Instant::max();
        }
    }
    hand_out({}, now);
}

std::vector<JobId> Workers::resume(WorkerPort& port, const std::vector<JobId>& ids, bool is_all,
                                   Now now) {
    Worker& worker = at(port);
    std::vector<JobId> resumed;
    std::optional<SavedLease> last_saved;
    for (const JobId& id : ids) {
        auto saved = parked_.take(id, worker.options.user, worker.filter);
        if (worker.leases.contains(id) || resume_job(worker, id, saved, now))
            resumed.push_back(id);
        else if (saved)
            worker.overdue[id] = now.monotonic + worker.options.timeout;
        if (saved) last_saved = std::move(saved);
    }
    if (last_saved && is_all) parked_.free_others_of(*last_saved, now);
    worker.read_turn = worker.last_turn;
    has_untold_stops_ = true;
    return resumed;
}

// Without a saved lease, the job has to be one that some worker has lost, and this one may read.
bool Workers::resume_job(Worker& worker, const JobId& id, const std::optional<SavedLease>& saved,
                         Now now) {
    if (saved) jobs_.merge({id, 1, kNever, saved->job.state}, now);
    Job* const job = jobs_.find(id);
    if (job == nullptr || job->is_leased) return false;
    // That run had resumed the job too, and has crashed before it saved the lease again.
    if (saved && is_held_by_later_run(job->state, saved->job.lease, now.wall))
        jobs_.merge({id, 1, kNever, after_crash(job->state, now.wall)}, now);
    if (!job->state.is_untaken()) return false;
    const bool is_parked_for_another =
        job->parked_until && (!saved || (job->lease && job->lease->host != saved->job.lease.host));
    if (is_parked_for_another || (!saved && (!job->state.is_repeat || job->message.topic.empty() ||
                                             !worker.filter.accepts(job->message))))
        return false;
    begin_lease(worker, *job, saved ? saved->job.lease.attempt : std::max(job->state.attempts, 1U),
                now);
    if (saved) {
        JobLease lease = *job->lease;
        lease.host = saved->job.lease.host;
        lease.since_ms = saved->job.lease.since_ms;
        job->lease = std::make_shared<const JobLease>(std::move(lease));
        if (job->message.topic.empty()) job->message = saved->message;
    }
    job->is_lease_saved = true;
    parked_.note_resumed(id);
    return true;
}

std::vector<SavedLease> Workers::leases_to_save(WallTime now) const {
    std::vector<SavedLease> leases;
    for (const auto& [id, lease] : parked_.absent()) leases.push_back(lease);
    for (const Worker& worker : workers_) {
        if (!worker.options.resumes) continue;
        for (const auto& [id, lease] : worker.leases)
            if (const Job* const job = jobs_.find(id); job != nullptr && job->lease &&
                                                       job->is_lease_saved &&
                                                       (is_own(*job) || job->state.is_untaken()))
                leases.push_back(saved_lease(*job, worker.options.user, worker.number, now));
    }
    return leases;
}

// ---- how a lease ends ---------------------------------------------------------------------------

bool Workers::confirm(WorkerPort& port, const JobId& id, Now now) {
    Worker& worker = at(port);
    worker.note_answer();
    worker.unanswered.erase(id);
    const bool was_handed =
        worker.leases.erase(id) + worker.overdue.erase(id) > 0 ||
        (worker.filter.accepts && parked_.take(id, worker.options.user, worker.filter));
    if (was_handed) worker.streak = {};
    // A durable table forgets a job that waits for its next attempt.
    Job* const job =
        was_handed && jobs_.is_durable() ? jobs_.find_or_make(id, kNever) : jobs_.find(id);
    if (was_handed) note_end(worker, id, job);
    if (was_handed) count_end(worker, job, WorkEnd::Outcome::done, "", now.monotonic);
    if (job == nullptr) return was_handed || jobs_.is_finished(id);
    if (!was_handed && (job->state.version == 0 || job->message.topic.empty() ||
                        !worker.filter.accepts || !worker.filter.accepts(job->message)))
        return false;
    jobs_.decide(*job, {.status = JobStatus::confirmed}, now);
    return true;
}

bool Workers::extend(WorkerPort& port, const JobId& id, Now now) {
    Worker& worker = at(port);
    worker.note_answer();
    const auto found = worker.leases.find(id);
    if (found == worker.leases.end()) return false;
    Lease& lease = found->second;
    const Job* const job = jobs_.find(id);
    const bool has_more_time = job != nullptr && job->state.has_timed_out;
    lease.deadline = std::max(now.monotonic + worker.options.timeout,
                              has_more_time ? lease.deadline : Instant{});
    lease.is_recalled = false;
    worker.first_deadline = std::min(worker.first_deadline, lease.deadline);
    return true;
}

bool Workers::release(WorkerPort& port, const JobId& id, const JobRelease& how, Now now) {
    Worker& worker = at(port);
    worker.note_answer();
    worker.overdue.erase(id);
    worker.unanswered.erase(id);
    worker.cancelled.erase(id);
    const auto lease = worker.leases.extract(id);
    if (lease.empty()) return false;
    // The job has waited in the worker for all its time, so the next one would wait there too.
    if (lease.mapped().is_recalled && !how.has_failed && has_rivals())
        worker.rests_until = now.monotonic + worker.options.timeout;
    end_lease(worker, id, how.has_failed ? Return::failed : Return::unstarted, now, how);
    return true;
}

bool Workers::is_own(const Job& job) const {
    return job.state.status == JobStatus::held && job.state.holder == self_;
}

// A job that was cancelled or done elsewhere meanwhile is gone, and with it the time of its start.
void Workers::count_end(const Worker& worker, const Job* job, WorkEnd::Outcome outcome,
                        std::string_view error, Instant now) {
    WorkEnd end{.subject = "", .outcome = outcome, .at = now};
    if (job != nullptr) {
        end.took = now - job->leased_at.value_or(now);
        end.topic = job->message.topic;
        if (!job->message.is_sealed) end.error = error;
    }
    worker.port->note_work(end);
}

OpenWork Workers::jobs_of(const WorkerPort& port) const {
    const auto worker = std::ranges::find(workers_, &port, &Worker::port);
    if (worker == workers_.end()) return {};
    OpenWork open;
    for (const auto& [id, lease] : worker->leases) open.add(lease.since);
    return open;
}

Workers::Places Workers::places_of(const WorkerPort& port) const {
    const auto worker = std::ranges::find(workers_, &port, &Worker::port);
    if (worker == workers_.end()) return {};
    Places places{.taken = jobs_of(port), .is_hung = worker->is_hung()};
    for (const auto& [id, lease] : worker->unanswered) places.taken.add(lease.since);
    if (worker->options.starts != JobStarts::one_by_one) return places;
    const std::uint64_t first_turn = worker->first_turn();
    for (const auto& [id, lease] : worker->leases)
        if (lease.turn > first_turn) ++places.prefetched;
    return places;
}

// A loop that takes jobs on arrival answers the recall of those that it has not taken, unless it
// has crashed.
Return Workers::judge_end(const Worker& worker, const JobId& id, bool is_first, bool is_unread,
                          Return why, Now now) {
    const JobStarts starts = worker.options.starts;
    if (starts == JobStarts::one_by_one && !is_first) return Return::prefetched;
    const bool is_in_doubt =
        is_unread || starts == JobStarts::in_order ||
        (starts == JobStarts::on_arrival && !is_first && why == Return::crashed);
    if (!is_in_doubt) return why;
    parked_.hold(id, now);
    Job* const job = jobs_.find(id);
    if (job == nullptr || !is_own(*job) || !job->state.spare_attempt()) return why;
    // The worker has failed in any case, and `hearsay clients` is to show that.
    if (is_first) count_end(worker, job, outcome_of(why), "", now.monotonic);
    return Return::prefetched;
}

void Workers::note_end(Worker& worker, const JobId& id, const Job* job) {
    worker.cancelled.erase(id);
    if (worker.options.resumes && (job == nullptr || job->is_lease_saved)) ++revision_;
}

// The job may have been finished or taken over meanwhile, if this host was believed dead.
void Workers::end_lease(Worker& worker, const JobId& id, Return why, Now now,
                        const JobRelease& how) {
    parked_.hold(id, now);
    Job* const job = jobs_.find(id);
    note_end(worker, id, job);
    if (job == nullptr) return;
    if (why >= Return::failed)
        count_end(worker, job, outcome_of(why), why == Return::failed ? how.error : "",
                  now.monotonic);
    if (why == Return::failed && !how.is_final) worker.streak.add(id, jobs_, now.monotonic);
    jobs_.set_leased(*job, false, now);
    if (!is_own(*job)) return;
    job->state.is_orphaned = false;
    if (why >= Return::failed) return fail(worker, *job, why, how, now);
    const WorkerOptions& options = worker.options;
    if (why != Return::interrupted || !options.resumes)
        return jobs_.hand_back(*job, why, now, how.delay.value_or(Duration{}));
    const Duration parked =
        options.is_blocking ? options.timeout : std::min(options.timeout, kParkedMax);
    jobs_.park(*job, why, std::max(options.grace, parked), now);
    if (job->lease) parked_.add(saved_lease(*job, options.user, worker.number, now.wall));
}

void Workers::fail(Worker& worker, Job& job, Return why, const JobRelease& how, Now now) {
    job.failed_by = worker.number;
    const bool may_be_sealed = job.message.is_sealed || job.message.topic.empty();
    const bool hides_error = why == Return::failed && may_be_sealed;
    note_failure(job, hides_error ? error_of_sealed_job(how.error) : how.error);
    if (how.is_final) return jobs_.give_up(job, false, now);
    const bool is_last = job.state.attempts >= attempts_of(worker);
    if (is_last && (jobs_.is_cut_off || !job.began_cut_off))
        return jobs_.give_up(job, jobs_.is_cut_off, now);
    const std::uint32_t doublings = std::min(job.state.attempts - 1, 30U);
    const Duration backoff = std::min(kBackoffMin * (std::int64_t{1} << doublings), kBackoffMax);
    // The outage may have caused this failure, which a worker often reports only after a timeout.
    if (is_last) --job.state.attempts;
    if (!jobs_.is_durable()) return jobs_.hand_back(job, why, now, how.delay.value_or(Duration{}));
    // Only a first attempt is a probe, or two failing workers would hurry a job through all.
    if (why == Return::failed && job.state.attempts == 1 && !how.delay && has_rivals() &&
        worker.streak.start_probe(job.id, now.monotonic))
        return jobs_.hand_back(job, why, now);
    // Any delay puts the job behind those that are due.
    jobs_.hand_back(job, why, now,
                    std::max<Duration>(how.delay.value_or(backoff), std::chrono::milliseconds(1)));
}

void Workers::note_failure(const Job& job, std::string_view error) {
    if (!jobs_.is_durable()) return;
    const JobFailure failure{host_, error_line(error.empty() ? "its worker gave no cause" : error)};
    jobs_.untold_failures.emplace_back(job.id, failure);
    jobs_.unsaved_failures.emplace_back(job.id, failure);
}

void Workers::end_overdue(Worker& worker, Now now) {
    worker.first_deadline = Instant::max();
    // A late success still counts for a job that a durable table has forgotten.
    if (!jobs_.is_durable() || worker.overdue.size() > worker.options.limit)
        std::erase_if(worker.overdue,
                      [&](const auto& late) { return jobs_.find(late.first) == nullptr; });
    const WorkerOptions& options = worker.options;
    const std::uint64_t first_turn = worker.first_turn();
    for (auto entry = worker.leases.begin(); entry != worker.leases.end();) {
        const JobId id = entry->first;
        Lease& lease = (entry++)->second;
        // Only the worker knows whether the job has started, and so may lose an attempt.
        if (lease.deadline <= now.monotonic && options.takes_recalls && !lease.is_recalled) {
            recall(worker, id);
            lease.is_recalled = true;
            lease.deadline = now.monotonic + std::min(options.timeout, kRecallWait);
        }
        if (lease.deadline > now.monotonic) {
            worker.first_deadline = std::min(worker.first_deadline, lease.deadline);
            continue;
        }
        const Job* const job = jobs_.is_durable() ? jobs_.find(id) : nullptr;
        worker.overdue[id] = job == nullptr
                                 ? Instant::max()
                                 : now.monotonic + time_for(options, job->state.attempts + 1);
        if (options.starts != JobStarts::on_arrival) worker.unanswered.emplace(id, lease);
        worker.timed_out_turn = std::max(worker.timed_out_turn, lease.turn);
        if (has_rivals()) worker.rests_until = now.monotonic + options.timeout;
        end_lease(worker, id,
                  judge_end(worker, id, lease.turn == first_turn, worker.seems_unread(lease.turn),
                            Return::timed_out, now),
                  now, {.error = "it was not confirmed in time"});
        worker.leases.erase(id);
    }
}

// ---- stops and recalls --------------------------------------------------------------------------

std::vector<JobId> Workers::Worker::jobs_within(const JobRange& jobs) const {
    std::vector<JobId> found;
    const auto add_from = [&](const auto& held) {
        for (auto job = held.lower_bound(jobs.first);
             job != held.end() && job->first < jobs.at(jobs.count); ++job)
            found.push_back(job->first);
    };
    add_from(leases);
    add_from(overdue);
    return found;
}

void Workers::stop(const JobRange& jobs) {
    if (std::ranges::find(stopped_, jobs) != stopped_.end()) return;
    if (stopped_.size() == kStoppedMax) stopped_.erase(stopped_.begin());
    stopped_.push_back(jobs);
    has_untold_stops_ = true;
}

JobRanges Workers::recent_stops(WallTime now) {
    std::erase_if(stopped_, [&](const JobRange& jobs) { return jobs.ends_ms < now.ms; });
    return stopped_;
}

void Workers::tell_stops(Worker& worker) {
    for (const JobRange& jobs : stopped_)
        for (const JobId& id : worker.jobs_within(jobs))
            if (worker.cancelled.insert(id).second) worker.port->cancel(id);
}

void Workers::set_paused(bool is_paused) {
    if (std::exchange(is_paused_, is_paused) != is_paused) has_untold_pause_ = is_paused;
}

// The recall waits for the next turn, since an order to stop may come with the cancellation.
void Workers::note_ended_elsewhere(const JobRange& jobs) {
    for (Worker& worker : workers_)
        for (const JobId& id : worker.jobs_within(jobs)) worker.to_recall.insert(id);
}

// A job that has timed out may still wait in its worker.
void Workers::recall_all() {
    for (Worker& worker : workers_) {
        for (const auto& [id, lease] : worker.leases) recall(worker, id);
        for (const auto& [id, until] : worker.overdue) recall(worker, id);
    }
}

void Workers::recall(Worker& worker, const JobId& id) {
    worker.check_reading();
    if (worker.options.takes_recalls && !worker.cancelled.contains(id)) worker.port->recall(id);
}

// ---- one turn -----------------------------------------------------------------------------------

void Workers::serve(const OtherHosts& others, Now now) {
    has_others_ = others.have_workers;
    const bool is_any_healthy = others.have_healthy_workers || has_healthy();
    for (Worker& worker : workers_) {
        if (has_untold_stops_) tell_stops(worker);
        for (const JobId& id : std::exchange(worker.to_recall, {})) recall(worker, id);
        const bool is_due = now.monotonic >= worker.first_deadline;
        if (is_due || !worker.unanswered.empty()) worker.check_reading();
        if (is_due) end_overdue(worker, now);
        restrict_to_own(worker, others.cut_off_since, now.wall);
        const bool do_others_work =
            jobs_.held_count() > worker.leases.size() + jobs_.granted.size();
        // Without a backoff or a second attempt, the jobs would be lost before there is proof.
        worker.streak.judge(jobs_, {is_any_healthy, do_others_work},
                            jobs_.is_durable() && attempts_of(worker) > 1, now.monotonic);
        const Job* const awaited = worker.reserved_for ? jobs_.find(*worker.reserved_for) : nullptr;
        if (awaited == nullptr || awaited->is_leased ||
            (awaited->is_running() && !is_own(*awaited)) || !awaited->message.is_readable())
            worker.reserved_for.reset();
    }
    has_untold_stops_ = false;
    if (std::exchange(has_untold_pause_, false)) recall_all();
    if (now.monotonic >= tell_leases_at_) tell_leases(now);
}

void Workers::tell_leases(Now now) {
    tell_leases_at_ = Instant::max();
    std::size_t count = 0;
    for (const Worker& worker : workers_)
        for (const auto& [id, lease] : worker.leases) {
            Job* const job = jobs_.find(id);
            if (job == nullptr || job->is_lease_told) continue;
            tell_leases_at_ = now.monotonic + kLeaseToldAfter;
            if (now.monotonic < job->changed_at + kLeaseToldAfter) continue;
            if (count++ == kLeasesToldMax) return;
            job->is_lease_told = job->is_lease_saved = true;
            jobs_.untold_leases.insert(id);
            if (worker.options.resumes) ++revision_;
        }
}

// One that has not read its last jobs, or has failed this one, is chosen only if there is no other.
Workers::Worker* Workers::choose(const Job& job, Instant now) {
    const auto load = [&](const Worker& worker) {
        return std::tuple(!worker.port->has_room(), job.failed_by == worker.number,
                          worker.leases.size(), worker.last_turn);
    };
    Worker* best = nullptr;
    for (Worker& worker : workers_) {
        const Fit fit = fit_of(worker, job, now);
        if ((fit == Fit::yes || fit == Fit::alone) &&
            (best == nullptr || load(worker) < load(*best)) && worker.filter.accepts(job.message))
            best = &worker;
    }
    return best;
}

void Workers::lease(Worker& worker, Job& job, bool is_repeat, Now now) {
    worker.check_reading();
    if (const auto handed = worker.port->hand(job, is_repeat); handed != WorkerPort::Handed::yes) {
        const bool is_forbidden = handed == WorkerPort::Handed::forbidden;
        jobs_.lose_message(job, is_forbidden, now.wall);
        if (is_forbidden && jobs_.is_durable()) {
            note_failure(job,
                         "its publisher is banned, or may no longer publish on its topic, or it "
                         "needs a new `queue import`");
            return jobs_.give_up(job, false, now);
        }
        return jobs_.hand_back(job, Return::unstarted, now);
    }
    if (fit_of(worker, job, now.monotonic) == Fit::alone) {
        worker.alone = job.id;
        worker.alone_until = now.monotonic + kAloneFor;
    }
    begin_lease(worker, job, job.state.attempts, now);
}

void Workers::begin_lease(Worker& worker, Job& job, std::uint32_t attempt, Now now) {
    const WorkerOptions& options = worker.options;
    const Instant deadline =
        now.monotonic + time_for(options, job.state.has_timed_out ? attempt : 1);
    worker.overdue.erase(job.id);
    jobs_.set_leased(job, true, now);
    job.leased_at = now.monotonic;
    job.began_cut_off = jobs_.is_cut_off;
    worker.last_turn = ++turn_;
    worker.leases[job.id] = {.since = now.monotonic, .deadline = deadline, .turn = turn_};
    worker.first_deadline = std::min(worker.first_deadline, deadline);
    auto& last = worker.last_lease;
    const bool is_prefetched = options.starts == JobStarts::in_order ||
                               (options.starts != JobStarts::in_places && worker.leases.size() > 1);
    if (!last || last->since_ms != now.wall.ms || last->attempt != attempt ||
        last->is_prefetched != is_prefetched)
        last = std::make_shared<const JobLease>(
            JobLease{host_, options.name, now.wall.ms, attempt, attempt >= attempts_of(worker),
                     static_cast<std::uint32_t>(whole_ms(options.grace)), 0, is_prefetched});
    job.lease = last;
    job.is_lease_told = job.is_lease_saved = false;
    if (last->grace_ms > 0) jobs_.untold_leases.insert(job.id);
    tell_leases_at_ = std::min(tell_leases_at_, now.monotonic + kLeaseToldAfter);
}

void Workers::hand_out(WallTime doubt_until, Now now) {
    for (const JobId& id : std::exchange(jobs_.granted, {})) {
        Job* const job = jobs_.find(id);
        if (job == nullptr || !is_own(*job)) continue;
        if (job->is_leased) {  // it has been resumed, and has a new version
            if (job->lease) jobs_.untold_leases.insert(id);
            ++revision_;
            continue;
        }
        Worker* const worker = job->message.is_readable() ? choose(*job, now.monotonic) : nullptr;
        if (worker == nullptr) {
            jobs_.hand_back(*job, Return::unstarted, now);
        } else if (job->state.attempts > attempts_of(*worker) &&
                   (job->state.is_orphaned || !jobs_.is_durable())) {
            note_failure(*job, "the host of its last attempt failed");
            jobs_.give_up(*job, jobs_.is_cut_off, now);
        } else if (job->message.is_outline || !worker->port->has_room()) {
            if (now.monotonic <
                job->changed_at + (job->message.is_outline ? kFetchMax : kUnreadMax))
                jobs_.granted.push_back(id);
            else
                jobs_.hand_back(*job, Return::unstarted, now);
        } else {
            const bool is_in_doubt =
                job->message.is_overdue || job->message.created_ms <= doubt_until.ms;
            lease(*worker, *job, job->state.is_repeat || is_in_doubt, now);
        }
    }
}

void Workers::void_grants(Now now) {
    for (const JobId& id : jobs_.granted)
        if (Job* const job = jobs_.find(id); job != nullptr && is_own(*job) && !job->is_leased)
            jobs_.hand_back(*job, Return::unstarted, now);
}

Workers::Demand Workers::demand(const std::string& queue, Instant now) const {
    Demand demand;
    for (const Worker& worker : workers_) {
        if (worker.queue != queue) continue;
        demand.overdue += worker.overdue.size();
        const std::uint64_t room = room_of(worker, now);
        if (room == 0 || !worker.port->has_room()) continue;
        demand.jobs += room;
        demand.is_idle |= worker.leases.empty();
    }
    return demand;
}

Workers::Fit Workers::fit_of(const std::string& queue, const Job& job, Instant now) const {
    Fit best = Fit::no;
    for (const Worker& worker : workers_) {
        const Fit fit = worker.queue == queue ? fit_of(worker, job, now) : Fit::no;
        if (fit == Fit::yes || fit == Fit::alone) return fit;
        best = std::max(best, fit);
    }
    return best;
}

std::optional<Instant> Workers::next_deadline(Instant now) const {
    Instant next =
        std::min(tell_leases_at_, jobs_.granted.empty() ? Instant::max() : now + kUnreadMax);
    for (const Worker& worker : workers_) {
        if (!worker.leases.empty()) next = std::min(next, worker.first_deadline);
        // The wall clock, by which the last is measured, may be set meanwhile.
        for (const Instant until :
             {worker.rests_until, worker.alone_until, worker.reserved_until,
              now + std::min<Duration>(worker.cut_off_left, std::chrono::seconds(10))})
            if (until > now) next = std::min(next, until);
        if (jobs_.is_durable())
            for (const auto& [id, until] : worker.overdue)
                if (until > now) next = std::min(next, until);
        next = std::min(next, worker.streak.next_deadline(jobs_, now));
    }
    return next == Instant::max() ? std::nullopt : std::optional(next);
}

std::size_t Workers::count() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(workers_, [](const Worker& one) { return !one.queue.empty(); }));
}

std::size_t Workers::count_recallable() const {
    return static_cast<std::size_t>(std::ranges::count_if(workers_, [](const Worker& one) {
        return !one.queue.empty() && one.options.takes_recalls;
    }));
}

std::size_t Workers::count_broken() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(workers_, [](const Worker& one) { return one.streak.is_broken(); }));
}

std::size_t Workers::count_cut_off() const {
    return static_cast<std::size_t>(std::ranges::count_if(workers_, [](const Worker& one) {
        return !one.queue.empty() && one.cut_off_left > Duration{};
    }));
}

bool Workers::has_cut_off_wait() const {
    return std::ranges::any_of(
        workers_, [](const Worker& one) { return one.options.cut_off_wait > Duration{}; });
}

bool Workers::has_healthy() const {
    return std::ranges::any_of(workers_, [](const Worker& one) {
        return !one.queue.empty() && !one.streak.is_suspect() && !one.is_hung();
    });
}

}  // namespace hearsay::host
