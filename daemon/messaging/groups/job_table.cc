#include "daemon/messaging/groups/job_table.h"

#include <algorithm>
#include <utility>

namespace hearsay::host {
namespace {

// Both look at every entry of a table.
constexpr Duration kSweepPause = std::chrono::milliseconds(500);
constexpr Duration kForgetPause = std::chrono::seconds(10);
// A wrong clock may prolong a parking or a delay by this much before a host steps in.
constexpr std::uint64_t kDelaySkewMs = 1000;
// The wall clock may be set meanwhile, so a timer is never far ahead.
constexpr std::uint64_t kTimerAheadMsMax = 10'000;
// A job that outlives its end is looked at again after one to two times this.
constexpr std::uint64_t kProlongedMs = 5000;
constexpr std::uint64_t kEndAheadMsMax = gossip::KeptMessage::kLifetimeMsMax;

Instant instant_of(std::uint64_t wall_ms, Now now, std::uint64_t ahead_ms_max = kTimerAheadMsMax) {
    const std::uint64_t ahead_ms = wall_ms - std::min(wall_ms, now.wall.ms);
    return now.monotonic + std::chrono::milliseconds(std::min(ahead_ms, ahead_ms_max));
}

bool is_available(const Job& job) { return !job.is_running() && job.message.is_readable(); }

}  // namespace

Job* JobTable::find(const JobId& id) {
    const auto found = open_.find(id);
    return found == open_.end() ? nullptr : &found->second;
}

std::optional<JobRange> JobTable::range_of(const JobId& id, std::uint64_t ends_ms) const {
    if (const auto found = open_.find(id); found != open_.end()) return found->second.range();
    if (!finished_.contains(id)) return std::nullopt;
    return JobRange{id, 1, ends_ms, {.status = finished_.status_of(id.uid)}};
}

Job* JobTable::find_or_make(const JobId& id, std::uint64_t ends_ms) {
    if (Job* const known = find(id)) return known;
    if (finished_.contains(id) || open_.size() >= kOpenMax) return nullptr;
    if (is_durable_) ends_ms = kNever;
    Job& job = open_[id];
    job.id = id;
    job.ends_ms = ends_ms;
    job.order = ++last_order_;
    first_end_ms_ = std::min(first_end_ms_, ends_ms);
    return &job;
}

void JobTable::add(const JobId& id, JobMessage message, std::uint64_t ends_ms, Now now) {
    if (finished_.contains(id)) return;
    if (open_.size() >= kOpenMax && !open_.contains(id)) make_room(now);
    Job* const job = find_or_make(id, ends_ms);
    if (job == nullptr) return void(++dropped);
    if (job->message.is_missing() && message.is_readable()) ++regained;
    dequeue(*job);
    if (is_durable_ && !job->message.is_readable()) job->order = ++last_order_;
    set_line(*job, message.line);
    set_message(*job, std::move(message));
    job->ends_ms = std::max(job->ends_ms, ends_ms);
    if (!is_durable_)
        job->ends_at = std::max(job->ends_at, instant_of(ends_ms, now, kEndAheadMsMax));
    job->changed_at = now.monotonic;
    ++revision_;
    if (is_available(*job)) enqueue(*job, now);
}

bool JobTable::is_alive(Job& job, Now now) {
    if (job.ends_ms > now.wall.ms) return true;
    if (!outlives_end || !outlives_end(job, now)) return false;
    // An end that lies so far back shows that the clock was set forward, perhaps wrongly.
    job.message.is_overdue |= job.ends_ms + FinishedJobs::kMarginMs / 2 <= now.wall.ms;
    // Jobs with the same end share a range.
    job.ends_ms = (now.wall.ms / kProlongedMs + 2) * kProlongedMs;
    return true;
}

bool JobTable::has_open(const crypto::Uid& batch) const {
    const auto first = open_.lower_bound({batch, 0});
    return first != open_.end() && first->first.uid == batch;
}

void JobTable::set_line(Job& job, std::uint64_t line) {
    if (line == 0 || line == job.line) return;
    lines_.erase({job.line, job.id});
    job.line = line;
    lines_.emplace(line, job.id);
}

std::vector<Job*> JobTable::others_of_key(const Job& job) {
    std::vector<Job*> others;
    for (auto entry = lines_.lower_bound({job.line, JobId{}});
         entry != lines_.end() && entry->first == job.line; ++entry)
        if (entry->second != job.id) others.push_back(&open_.at(entry->second));
    return others;
}

bool JobTable::is_key_busy(const Job& job) {
    return job.line != 0 && std::ranges::any_of(others_of_key(job), &Job::is_running);
}

// The holder offers the others again when their turn comes.
void JobTable::put_first(const JobId& id) {
    const Job* const job = lines_.empty() ? nullptr : find(id);
    if (job == nullptr) return;
    for (Job* const other : others_of_key(*job)) {
        if (other->is_running()) continue;
        dequeue(*other);
        drop_message(*other);
    }
}

// Precondition of these two: the job is in no queue.
void JobTable::set_message(Job& job, JobMessage message) {
    drop_message(job);
    job.message = std::move(message);
    if (!job.message.is_readable()) return;
    ++readable_count_;
    ++budget_.readable;
}

void JobTable::drop_message(Job& job) {
    if (!job.message.is_readable()) return;
    job.message.place = {};
    job.message.batch.reset();
    job.message.is_outline = false;
    --readable_count_;
    --budget_.readable;
}

void JobTable::drop_messages() {
    for (auto& [id, job] : open_) {
        if (job.state.status != JobStatus::waiting || job.is_leased) continue;
        dequeue(job);
        drop_message(job);
    }
}

bool JobTable::is_full(bool more) const {
    const auto has = [&](std::size_t count, std::size_t limit) {
        return count >= (more ? limit * 3 / 2 : limit);
    };
    return has(readable_count_, kReadableMax) ||
           (has(budget_.readable, budget_.readable_max) && has(readable_count_, budget_.share));
}

// Jobs that can be done here go before those that cannot, which are reported before their end.
void JobTable::make_room(Now now) {
    if (std::exchange(room_made_at_, now.monotonic) == now.monotonic) return;  // once in a turn
    forget_if(now, [&](const Job& job) {
        if (job.message.is_readable() || job.is_running()) return false;
        if (job.message.topic.empty() || is_durable_ || job.state.is_set_aside()) return true;
        expired.push_back({job.id, job.message.topic, job.message.is_sealed});
        ++counts_.expired;
        return true;
    });
}

void JobTable::lose_message(Job& job, bool is_forbidden, WallTime now) {
    drop_message(job);
    // A message that has left the store so near the job's end has expired, and has not lacked room.
    const bool has_expired = job.ends_ms <= now.ms + kLifetimeMsMin;
    dropped += is_forbidden || has_expired ? 0 : 1;
}

JobTable::Entry JobTable::erase(Entry entry) {
    dequeue(entry->second);
    drop_message(entry->second);
    set_parked_until(entry->second, std::nullopt);
    clear_due_by(entry->second);
    uncount_held(entry->second.state);
    lines_.erase({entry->second.line, entry->first});
    return open_.erase(entry);
}

JobTable::Entry JobTable::forget(Entry entry, Instant now) {
    const Job& job = entry->second;
    if (is_durable_ || job.state.version == 0) return erase(entry);
    if (now < job.ends_at) {
        // A restored job has no date until its message is back, so the present has to do, by the
        // clock as it stood at the restore.
        const std::uint64_t present_ms = job.ends_ms - whole_ms(job.ends_at - now);
        const std::uint64_t created_ms = job.message.created_ms;
        doubt_ms_ = std::max(doubt_ms_, created_ms != 0 ? created_ms : present_ms);
    } else {
        forgotten_end_ms_ = std::max(forgotten_end_ms_, job.ends_ms);
    }
    return erase(entry);
}

// A clock that was ahead from the start shows only when it is set back. A job that is read later
// than the margin after its end is flagged as overdue.
WallTime JobTable::take_doubt(WallTime now) {
    if (forgotten_end_ms_ > now.ms - kExpiryMarginMs) {
        forgotten_end_ms_ = 0;
        doubt_ms_ = std::max(doubt_ms_, now.ms);
    }
    return {std::exchange(doubt_ms_, 0)};
}

void JobTable::uncount_held(const JobState& state) {
    if (state.status == JobStatus::held && --held_.at(state.holder) == 0) held_.erase(state.holder);
}

std::size_t JobTable::held_count() const {
    std::size_t all = 0;
    for (const auto& [member, count] : held_) all += count;
    return all;
}

std::size_t JobTable::held_by(MemberId member) const {
    const auto found = held_.find(member);
    return found == held_.end() ? 0 : found->second;
}

void JobTable::merge(const JobRange& jobs, Now now) {
    if (jobs.state.is_finished()) return finish(jobs, false, now);
    for (std::uint32_t i = 0; i < jobs.count; ++i) {
        Job* const job = find_or_make(jobs.at(i), jobs.ends_ms);
        if (job == nullptr) continue;
        set_line(*job, jobs.line);
        if (jobs.state > job->state) set_state(*job, jobs.state, now);
        if (jobs.state == job->state) job->changed_at = now.monotonic;
        // In a star a failure can overtake the grant of its attempt.
        if (jobs.state.status == JobStatus::held && jobs.state.version + 1 == job->state.version)
            report_if_failed(*job);
        if (self_ == 0 || job->state.taken_from != self_) continue;
        if (job->is_leased)
            take_back(*job, now);
        else if (job->parked_until)
            make_due(*job, now);
    }
}

void JobTable::merge_from(MemberId sender, WallTime sent, const JobRange& jobs, Now now) {
    if (sent.ms <= now.wall.ms + kDelaySkewMs || !jobs.state.is_untaken()) return merge(jobs, now);
    for (std::uint32_t i = 0; i < jobs.count; ++i) {
        Job* const job = find(jobs.at(i));
        // A delay that the sender only passes on was measured by another clock.
        const bool is_handed_back = job != nullptr && job->state.holder == sender &&
                                    job->state.version + 1 == jobs.state.version;
        merge({jobs.at(i), 1, jobs.ends_ms, jobs.state, jobs.line}, now);
        if (is_handed_back) limit_delay(*job, sent, now);
    }
}

void JobTable::merge_lease(const ToldLease& told, Now now) {
    // A lease does not say when a group's job ends, so it can only add to a known state.
    if (is_durable_) merge(JobRange{told.id, 1, kNever, told.state}, now);
    Job* const job = find(told.id);
    if (job == nullptr || job->state != told.state || job->is_leased) return;
    job->lease = std::make_shared<const JobLease>(told.lease);
    if (!told.state.is_parked()) return;
    dequeue(*job);
    set_parked_until(*job, now.monotonic + std::chrono::milliseconds(told.parked_ms));
}

std::vector<ToldLease> JobTable::take_untold_leases(Instant now) {
    std::vector<ToldLease> leases;
    for (const JobId& id : std::exchange(untold_leases, {})) {
        const Job* const job = find(id);
        if (job == nullptr || !job->lease || (!job->parked_until && job->state.holder != self_))
            continue;
        const Duration left = std::max(job->parked_until.value_or(now), now) - now;
        leases.push_back({id, job->state, *job->lease, static_cast<std::uint32_t>(whole_ms(left))});
    }
    return leases;
}

void JobTable::merge_and_tell(const JobRange& jobs, Now now) {
    const std::uint64_t before = revision_;
    merge(jobs, now);
    if (revision_ != before) append_jobs(untold, jobs);
}

void JobTable::decide(Job& job, JobState state, Now now) {
    if (!state.is_finished()) state.version = job.state.version + 1;
    const JobRange range{job.id, 1, job.ends_ms, state, state.is_finished() ? 0 : job.line};
    append_jobs(untold, range);
    state.is_finished() ? finish(range, true, now) : set_state(job, state, now);
}

void JobTable::hand_back(Job& job, Return why, Now now, Duration delay) {
    const std::uint64_t delay_ms = whole_ms(delay);
    JobState state = job.state;
    state.status = JobStatus::waiting;
    state.holder = 0;
    state.attempts -= why < Return::failed ? 1 : 0;
    state.is_repeat |= why != Return::unstarted;
    state.due_ms = delay_ms == 0 ? 0 : now.wall.ms + delay_ms;
    state.has_timed_out |= why == Return::timed_out;
    if (why == Return::crashed && state.crashes < 2) ++state.crashes;
    decide(job, state, now);
    // A queue's table is to forget its delayed jobs, of which there may be millions.
    if (!is_durable_) limit_delay(job, now.wall, now);
}

// The clock that gave `began` and `due_ms` may be ahead of this host's, which would hold the job up
// as its coordinator or its holder. The difference of the two is right in any case.
void JobTable::limit_delay(Job& job, WallTime began, Now now) {
    if (job.state.due_ms == 0 || job.state.is_parked()) return;
    const std::uint64_t delay_ms = job.state.due_ms - std::min(job.state.due_ms, began.ms);
    if (delay_ms > UINT32_MAX) return;  // longer than any message lives
    clear_due_by(job);
    job.due_by = now.monotonic + std::chrono::milliseconds(delay_ms + kDelaySkewMs);
    limited_.emplace(*job.due_by, job.id);
}

void JobTable::clear_due_by(Job& job) {
    if (const auto due_by = std::exchange(job.due_by, std::nullopt))
        limited_.erase({*due_by, job.id});
}

void JobTable::park(Job& job, Return why, Duration time, Now now) {
    JobState state = job.state.parked(now.wall.ms + whole_ms(time));
    state.attempts -= why < Return::failed ? 1 : 0;
    decide(job, state, now);
    untold_leases.insert(job.id);
}

void JobTable::make_due(Job& job, Now now) {
    JobState state = job.state;
    state.was_parked = false;
    state.due_ms = 0;
    decide(job, state, now);
}

void JobTable::resume(Job& job, Now now) {
    JobState state = job.state.held_by(job.state.taken_from);
    // The attempt may have been given back when the job was taken.
    state.attempts = std::max(state.attempts, job.lease ? job.lease->attempt : 1);
    decide(job, state, now);
}

void JobTable::take_back(Job& job, Now now) {
    JobState state = job.state.held_by(self_);
    if (job.lease) {
        JobLease lease = *job.lease;
        lease.delayed_until_ms = job.state.is_untaken() ? job.state.due_ms : 0;
        state.attempts = std::max(state.attempts, lease.attempt);
        job.lease = std::make_shared<const JobLease>(std::move(lease));
    }
    decide(job, state, now);
}

// Precondition: the job is in no queue.
void JobTable::set_parked_until(Job& job, std::optional<Instant> until) {
    if (job.parked_until) parked_.erase({*job.parked_until, job.id});
    job.parked_until = until;
    if (until) parked_.emplace(*until, job.id);
}

void JobTable::end_parking(Job& job, Now now) {
    set_parked_until(job, std::nullopt);
    if (job.is_leased) return;
    job.lease.reset();
    job.changed_at = now.monotonic;
    if (job.state.due_ms > now.wall.ms + kDelaySkewMs)
        make_due(job, now);
    else if (is_available(job))
        enqueue(job, now);
}

void JobTable::give_up(Job& job, bool is_provisional, Now now) {
    if (!is_durable_ && !is_provisional) return decide(job, {.status = JobStatus::failed}, now);
    decide(job,
           {.attempts = job.state.attempts,
            .is_repeat = true,
            .due_ms = kNever,
            .is_retried = job.state.is_retried,
            .is_provisional = is_provisional,
            .taken_from = is_provisional ? job.state.taken_from : 0},
           now);
}

void JobTable::reopen_provisional(Now now) {
    for (auto& [id, job] : open_)
        if (job.state.is_provisional) set_state(job, job.state.as_told(), now);
}

void JobTable::cancel(const JobId& id, Now now) {
    if (const Job* const job = find(id))
        finish({id, 1, job->ends_ms, {.status = JobStatus::finished}}, false, now);
}

void JobTable::set_leased(Job& job, bool is_leased, Now now) {
    dequeue(job);
    job.is_leased = is_leased;
    if (is_available(job)) enqueue(job, now);
}

void JobTable::set_state(Job& job, const JobState& state, Now now) {
    dequeue(job);
    uncount_held(job.state);
    // After a partition its runner takes a job back, maybe before this host sees that runner again.
    // Without the lease, the job would then be taken from it with no grace.
    const bool is_taken_back =
        job.parked_until && state.status == JobStatus::held && state.holder == job.state.taken_from;
    const bool was_held = std::exchange(job.state, state).status == JobStatus::held;
    job.changed_at = now.monotonic;
    ++revision_;
    clear_due_by(job);
    set_parked_until(job, std::nullopt);
    if (state.is_parked() && state.due_ms > now.wall.ms) {
        const auto left_ms = std::min<std::uint64_t>(state.due_ms - now.wall.ms, UINT32_MAX);
        set_parked_until(job, now.monotonic + std::chrono::milliseconds(left_ms));
    }
    if (!job.parked_until && !job.is_leased && !is_taken_back) job.lease.reset();
    if (was_held && state.is_due_at_once()) ++returns_;
    job.is_failure_reported = false;
    if (was_held) report_if_failed(job);
    if (is_durable_ && state.status == JobStatus::waiting) {
        append_jobs(unsaved, job.range());
        if (state.due_ms != 0) job.order = ++last_order_;
        if (state.due_ms > now.wall.ms) drop_message(job);
    }
    if (is_available(job)) enqueue(job, now);
    if (state.status != JobStatus::held) return;
    ++held_[state.holder];
    if (state.is_repeat) ++counts_.repeats;
    if (state.holder == self_) granted.push_back(job.id);
}

// A failure is news only to a host that has heard of the attempt.
void JobTable::report_if_failed(Job& job) {
    if (!job.state.is_set_aside() || std::exchange(job.is_failure_reported, true)) return;
    failed.push_back({job.id, job.message.topic});
    ++counts_.failed;
}

void JobTable::finish(const JobRange& jobs, bool is_own, Now now) {
    const bool has_failed = jobs.state.status == JobStatus::failed;
    auto job = open_.lower_bound(jobs.first);
    for (; job != open_.end() && job->first < jobs.at(jobs.count); job = erase(job))
        if (has_failed) failed.push_back({job->first, job->second.message.topic});
    const std::uint64_t count = finished_.add(jobs, is_own, now.wall);
    if (has_failed) counts_.failed += count;
    if (jobs.state.status == JobStatus::confirmed) {
        counts_.confirmed += count;
        if (count > 0 || !is_durable_) confirmed_at_ = now.monotonic;
    }
    if (is_durable_ && count > 0) append_jobs(unsaved, jobs);
    revision_ += count;
    if (!is_own && count > 0 && on_ended_elsewhere) on_ended_elsewhere(jobs);
}

void JobTable::enqueue(Job& job, Now now) {
    if (job.state.due_ms > now.wall.ms) return void(delayed_.emplace(job.state.due_ms, job.id));
    for (auto& [key, queue] : queues_)
        if (queue.accepts(job.message))
            queue.ready.emplace_hint(queue.ready.end(), job.order, &job);
}

void JobTable::dequeue(const Job& job) {
    if (!is_available(job)) return;
    delayed_.erase({job.state.due_ms, job.id});
    for (auto& [key, queue] : queues_) queue.ready.erase(job.order);
}

void JobTable::set_queue(const JobFilter& filter) {
    Queue& queue = queues_[filter.key] = {filter, {}};
    for (auto& [id, job] : open_)
        if (is_available(job) && !delayed_.contains({job.state.due_ms, id}) &&
            queue.accepts(job.message))
            queue.ready.emplace(job.order, &job);
}

void JobTable::handle_timeout(Now now) {
    while (!parked_.empty() && parked_.begin()->first <= now.monotonic)
        end_parking(open_.at(parked_.begin()->second), now);
    while (!limited_.empty() && limited_.begin()->first <= now.monotonic)
        make_due(open_.at(limited_.begin()->second), now);
    while (!delayed_.empty() && delayed_.begin()->first <= now.wall.ms) {
        Job& job = open_.at(delayed_.extract(delayed_.begin()).value().second);
        job.changed_at = now.monotonic;
        enqueue(job, now);
    }
    if (first_end_ms_ <= now.wall.ms - kExpiryMarginMs && now.monotonic >= swept_at_ + kSweepPause)
        sweep(now);
    // States are not to fill a durable table, which would then take and grant no more.
    if (is_durable_ && open_.size() >= kOpenMax * 7 / 8) make_room(now);
    if (now.monotonic < forget_at_) return;
    forget_at_ = now.monotonic + kForgetPause;
    finished_.follow_clock(now);
    if (!keeps_finished) finished_.forget_expired(now.wall);
    // What a host decides while it is cut off outlasts the table only in a database of its own.
    const bool must_revise = is_cut_off && has_database;
    if (is_durable_)
        forget_if(now, [&](const Job& job) {
            if (must_revise && (job.state.is_provisional || job.state.taken_from != 0))
                return false;
            return !job.is_running() && !job.message.is_readable() && !job.due_by &&
                   now.monotonic - job.changed_at >= kStateKeptFor;
        });
}

void JobTable::sweep(Now now) {
    swept_at_ = now.monotonic;
    first_end_ms_ = UINT64_MAX;
    for (auto entry = open_.begin(); entry != open_.end();) {
        Job& job = (entry++)->second;
        const bool is_waiting = job.state.status == JobStatus::waiting;
        const bool has_ended = job.ends_ms <= now.wall.ms - kExpiryMarginMs && !job.is_leased &&
                               !(is_waiting && is_alive(job, now));
        const Duration untold_for = now.monotonic - job.changed_at;
        if (has_ended && (is_waiting || untold_for >= 3 * kRetellAfter)) {
            if (is_waiting && !job.state.is_set_aside()) {
                expired.push_back({job.id, job.message.topic, job.message.is_sealed});
                ++counts_.expired;
            }
            ++revision_;
            forget(std::prev(entry), now.monotonic);
            continue;
        }
        first_end_ms_ = std::min(first_end_ms_, job.ends_ms);
        if (job.is_leased && job.ends_ms <= now.wall.ms && untold_for >= kRetellAfter) {
            append_jobs(untold, job.range());
            job.changed_at = now.monotonic;
        }
    }
}

std::optional<Instant> JobTable::next_deadline(Now now) const {
    const bool may_forget = !finished_.empty() || (is_durable_ && !open_.empty());
    Instant next = may_forget ? forget_at_ : Instant::max();
    if (!parked_.empty()) next = std::min(next, parked_.begin()->first);
    if (!limited_.empty()) next = std::min(next, limited_.begin()->first);
    if (!delayed_.empty()) next = std::min(next, instant_of(delayed_.begin()->first, now));
    if (!open_.empty() && !is_durable_)
        next = std::min(next, std::max(swept_at_ + kSweepPause,
                                       instant_of(first_end_ms_ + kExpiryMarginMs, now)));
    return next == Instant::max() ? std::nullopt : std::optional(next);
}

std::uint64_t JobTable::forget_if(Now now, const std::function<bool(const Job&)>& is_forgotten) {
    const std::size_t before = open_.size();
    for (auto entry = open_.begin(); entry != open_.end();)
        entry = is_forgotten(entry->second) ? forget(entry, now.monotonic) : std::next(entry);
    revision_ += before - open_.size();
    return before - open_.size();
}

JobRanges JobTable::open_states() const {
    JobRanges ranges;
    for (const auto& [id, job] : open_)
        if (job.state.version > 0) append_jobs(ranges, job.range());
    return ranges;
}

}  // namespace hearsay::host
