#include "daemon/messaging/groups/job_table.h"

#include <algorithm>
#include <utility>

namespace hearsay::host {
namespace {

// Both look at every entry of a table.
constexpr Duration kSweepPause = std::chrono::milliseconds(500);
constexpr Duration kForgetPause = std::chrono::seconds(10);

// The wall clock may be set meanwhile, so this is never far ahead.
Instant instant_of(std::uint64_t wall_ms, Now now) {
    constexpr std::uint64_t kAheadMsMax = 10'000;
    const std::uint64_t ahead_ms = wall_ms - std::min(wall_ms, now.wall.ms);
    return now.monotonic + std::chrono::milliseconds(std::min(ahead_ms, kAheadMsMax));
}

bool is_available(const Job& job) {
    return job.state.status == JobStatus::waiting && !job.is_leased && job.message.place;
}

}  // namespace

Job* JobTable::find(const JobId& id) {
    const auto found = open_.find(id);
    return found == open_.end() ? nullptr : &found->second;
}

Job* JobTable::find_or_make(const JobId& id, std::uint64_t ends_ms) {
    if (Job* const known = find(id)) return known;
    if (finished_.contains(id) || open_.size() >= kOpenMax) return nullptr;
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
    dequeue(*job);
    if (job->message.place) --readable_count_;
    if (message.place) ++readable_count_;
    job->message = std::move(message);
    job->ends_ms = std::max(job->ends_ms, ends_ms);
    job->changed_at = now.monotonic;
    ++revision_;
    if (is_available(*job)) enqueue(*job, now);
}

// Jobs that can be done here go before those that cannot, which are reported before their end.
void JobTable::make_room(Now now) {
    if (std::exchange(room_made_at_, now.monotonic) == now.monotonic) return;  // once in a turn
    forget_if([&](const Job& job) {
        if (job.message.place || job.state.status != JobStatus::waiting) return false;
        if (job.message.topic.empty()) return true;
        expired.push_back({job.id, job.message.topic, job.message.is_sealed});
        ++counts_.expired;
        return true;
    });
}

void JobTable::lose_message(Job& job, bool is_forbidden) {
    job.message.place = {};
    --readable_count_;
    dropped += is_forbidden ? 0 : 1;
}

JobTable::Entry JobTable::erase(Entry entry) {
    dequeue(entry->second);
    if (entry->second.message.place) --readable_count_;
    return open_.erase(entry);
}

void JobTable::merge(const JobRange& jobs, Now now) {
    if (jobs.state.is_finished()) return finish(jobs, false, now);
    for (std::uint32_t i = 0; i < jobs.count; ++i) {
        Job* const job = find_or_make(jobs.at(i), jobs.ends_ms);
        if (job != nullptr && jobs.state > job->state) set_state(*job, jobs.state, now);
        if (job != nullptr && jobs.state == job->state) job->changed_at = now.monotonic;
    }
}

void JobTable::decide(Job& job, JobState state, Now now) {
    if (!state.is_finished()) state.version = job.state.version + 1;
    const JobRange range{job.id, 1, job.ends_ms, state};
    append_jobs(untold, range);
    state.is_finished() ? finish(range, true, now) : set_state(job, state, now);
}

void JobTable::hand_back(Job& job, Return why, Now now, Duration delay) {
    const auto delay_ms = static_cast<std::uint64_t>(delay / std::chrono::milliseconds(1));
    decide(job,
           {.attempts = job.state.attempts - (why == Return::failed ? 0 : 1),
            .is_repeat = job.state.is_repeat || why != Return::unstarted,
            .due_ms = delay_ms == 0 ? 0 : now.wall.ms + delay_ms},
           now);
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
    job.state = state;
    job.changed_at = now.monotonic;
    ++revision_;
    if (is_available(job)) enqueue(job, now);
    if (state.status != JobStatus::held) return;
    if (state.is_repeat) ++counts_.repeats;
    if (state.holder == self_) granted.push_back(job.id);
}

void JobTable::finish(const JobRange& jobs, bool is_own, Now now) {
    const bool has_failed = jobs.state.status == JobStatus::failed;
    auto job = open_.lower_bound(jobs.first);
    for (; job != open_.end() && job->first < jobs.at(jobs.count); job = erase(job))
        if (has_failed) failed.push_back({job->first, job->second.message.topic});
    const std::uint64_t count = finished_.add(jobs, is_own, now.wall);
    if (has_failed) counts_.failed += count;
    if (jobs.state.status == JobStatus::confirmed) counts_.confirmed += count;
    revision_ += count;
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

void JobTable::set_queue(const std::string& key, std::function<bool(const JobMessage&)> accepts) {
    Queue& queue = queues_[key] = {std::move(accepts), {}};
    for (auto& [id, job] : open_)
        if (is_available(job) && !delayed_.contains({job.state.due_ms, id}) &&
            queue.accepts(job.message))
            queue.ready.emplace(job.order, &job);
}

void JobTable::handle_timeout(Now now) {
    while (!delayed_.empty() && delayed_.begin()->first <= now.wall.ms) {
        Job& job = open_.at(delayed_.extract(delayed_.begin()).value().second);
        job.changed_at = now.monotonic;
        enqueue(job, now);
    }
    if (first_end_ms_ <= now.wall.ms - kExpiryMarginMs && now.monotonic >= swept_at_ + kSweepPause)
        sweep(now);
    if (now.monotonic < forget_at_) return;
    forget_at_ = now.monotonic + kForgetPause;
    finished_.forget_expired(now.wall);
}

void JobTable::sweep(Now now) {
    swept_at_ = now.monotonic;
    first_end_ms_ = UINT64_MAX;
    for (auto entry = open_.begin(); entry != open_.end();) {
        Job& job = (entry++)->second;
        const bool has_ended = job.ends_ms <= now.wall.ms - kExpiryMarginMs && !job.is_leased;
        const bool is_waiting = job.state.status == JobStatus::waiting;
        const Duration untold_for = now.monotonic - job.changed_at;
        if (has_ended && (is_waiting || untold_for >= 3 * kRetellAfter)) {
            if (is_waiting) expired.push_back({job.id, job.message.topic, job.message.is_sealed});
            counts_.expired += is_waiting ? 1 : 0;
            ++revision_;
            erase(std::prev(entry));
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
    Instant next = finished_.empty() ? Instant::max() : forget_at_;
    if (!delayed_.empty()) next = std::min(next, instant_of(delayed_.begin()->first, now));
    if (!open_.empty())
        next = std::min(next, std::max(swept_at_ + kSweepPause,
                                       instant_of(first_end_ms_ + kExpiryMarginMs, now)));
    return next == Instant::max() ? std::nullopt : std::optional(next);
}

std::uint64_t JobTable::forget_if(const std::function<bool(const Job&)>& is_forgotten) {
    const std::size_t before = open_.size();
    for (auto entry = open_.begin(); entry != open_.end();)
        entry = is_forgotten(entry->second) ? erase(entry) : std::next(entry);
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
