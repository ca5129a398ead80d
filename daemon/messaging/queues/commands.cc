#include "daemon/messaging/queues/commands.h"

#include <algorithm>

#include "daemon/messaging/queues/absent_workers.h"

namespace hearsay::host {
namespace {

constexpr std::size_t kRecentCommandsMax = 256;
// A further one is dropped, and its sender asks again.
constexpr std::size_t kWaitingListsMax = 4096;
// A link of 100 Mbit/s carries half of the largest job in this time.
constexpr Duration kLinkPause = std::chrono::milliseconds(50);

// With all its attempts again.
JobState retried(const JobState& state) {
    return {.version = state.version + 1, .is_repeat = state.is_repeat, .is_retried = true};
}

// What a command has done to one page of jobs.
struct CommandStep {
    std::uint64_t last_batch = 0;
    std::uint64_t next = 0;  // the position to go on behind; 0: it is through
    std::uint64_t count = 0;
    std::uint64_t delayed = 0;
    std::vector<JobId> running{};  // that it has cancelled
    std::vector<JobId> freed{};    // parked jobs that it has made due
};

// With the attempts that it had.
JobState freed(JobState state) {
    ++state.version;
    state.was_parked = false;
    state.due_ms = 0;
    return state;
}

// The jobs that run as far as the command is concerned. `retry --now` frees the parked jobs that it
// names, or else those that are stalled.
std::vector<JobId> running_for(const JobCommand& command, const Group& group, WallTime now) {
    std::vector<JobId> running = group.running_jobs();
    std::erase_if(running, [&](const JobId& id) {
        const Job& job = group.jobs().open().at(id);
        return command.is_now &&
               (command.query.ids.empty() ? is_stalled(group, job, now) : awaits_worker(job));
    });
    return running;
}

// `ids`: of all running jobs. They are few, so they are looked up one by one.
std::vector<ListedJob> list_running(JobStore& store, const JobQuery& query,
                                    const std::vector<JobId>& ids) {
    if (ids.empty()) return {};
    std::vector<ListedJob> jobs = store.list({.ids = ids, .line = query.line});
    std::erase_if(jobs, [&](const ListedJob& job) { return job.position <= query.after; });
    std::ranges::sort(jobs, {}, &ListedJob::position);
    return jobs;
}

// `running` is sorted. A parked job is running too, although the database has it as delayed.
CommandStep change_page(JobStore& store, const JobCommand& command, std::uint64_t last_batch,
                        const std::vector<JobId>& running, WallTime now) {
    CommandStep step{last_batch != 0 ? last_batch : store.status().last_batch};
    const bool retries = command.verb == JobCommand::Verb::retry;
    const bool is_for_delayed = command.query.phase == JobPhase::delayed;
    // All running jobs go in one step, or further steps would find those that take their places.
    const bool is_for_running = command.query.phase == JobPhase::running;
    std::vector<ListedJob> jobs =
        is_for_running ? list_running(store, command.query, running) : store.list(command.query);
    if (command.query.ids.empty() && !is_for_running && jobs.size() == command.query.limit &&
        jobs.back().position >> kJobIndexBits <= step.last_batch)
        step.next = jobs.back().position;
    std::ranges::sort(jobs, {}, &ListedJob::position);
    JobRanges changes;
    for (const ListedJob& job : jobs) {
        const bool is_parked = job.state.is_parked() && job.phase == JobPhase::delayed;
        if (job.position >> kJobIndexBits > step.last_batch) continue;
        if (is_parked && command.is_now && !std::ranges::binary_search(running, job.id) &&
            (!command.query.ids.empty() || outlasts_restart(job.state, now))) {
            append_jobs(changes, {job.id, 1, kNever, freed(job.state)});
            ++step.count;
            step.freed.push_back(job.id);
            continue;
        }
        if ((is_parked && (retries || is_for_delayed)) ||
            (retries && job.phase == JobPhase::waiting))
            continue;
        // A delay that the publisher has asked for is no pause between attempts. It ends early only
        // for a job that is named, and with `is_now`.
        const bool has_own_delay = job.phase == JobPhase::delayed && job.state.attempts == 0;
        if (retries && (is_for_delayed ? has_own_delay || !command.is_now
                                       : has_own_delay && !command.is_now)) {
            step.delayed += has_own_delay ? 0U : 1U;
            continue;
        }
        append_jobs(changes,
                    {job.id, 1, kNever,
                     retries ? retried(job.state) : JobState{.status = JobStatus::finished}});
        ++step.count;
        if (!retries && (is_parked || std::ranges::binary_search(running, job.id)))
            step.running.push_back(job.id);
    }
    for (const JobRange& range : changes) retries ? store.apply(range) : store.cancel(range);
    return step;
}

CommandResult list_page(JobStore& store, const JobQuery& query, const std::vector<JobId>& running) {
    if (query.phase == JobPhase::running) {
        CommandResult result{.jobs = list_running(store, query, running)};
        result.jobs.resize(std::min<std::size_t>(result.jobs.size(), query.limit));
        return result;
    }
    CommandResult result{.jobs = store.list(query)};
    if (query.ids.size() == 1) result.batch = store.bytes_of(query.ids.front());
    if (query.ids.size() == 1 && result.jobs.empty()) result.end = store.end_of(query.ids.front());
    return result;
}

// Of a job that is done, a database knows by its key only when it was published.
CommandResult find_by_keys(JobStore& store, const JobCommand& command) {
    std::set<crypto::Uid> keys;
    if (!command.job_id.empty()) keys = store.keys_of(command.job_id);
    for (const JobId& key : command.query.ids) keys.insert(key.uid);
    CommandResult result;
    JobQuery found;
    for (const crypto::Uid& key : keys) {
        if (const auto job = store.job_with_key(key))
            found.ids.push_back(*job);
        else if (const auto published_ms = store.key_used_at(key))
            result.end = {JobEnd::How::done, std::max(result.end.at_ms, *published_ms)};
    }
    if (!found.ids.empty()) result.jobs = store.list(found);
    return result;
}

}  // namespace

void JobCommands::ask(const crypto::NodeId& holder, JobCommand command, OnResult on_result,
                      Now now) {
    command.serial = last_serial_ = std::max(last_serial_ + 1, now.wall.ms << 10);
    const bool is_list = !command.changes_jobs();
    asked_[command.serial] = {holder,
                              command,
                              std::move(on_result),
                              now.monotonic,
                              now.monotonic,
                              now.monotonic + (is_list ? kListPatience : kChangePatience),
                              is_list ? kListTries - 1 : 0};
    send_(holder, std::move(command));
}

void JobCommands::handle_result(const crypto::NodeId& sender, CommandResult result) {
    if (!result.batch.empty()) note_job_from(sender, result.serial);
    const auto asked = asked_.find(result.serial);
    if (asked == asked_.end() || asked->second.holder != sender) return;
    if (!result.keys && asked->second.command.is_beyond_0_6()) {
        if (ask_next_holder(asked->second)) return;
        result.problem =
            "it runs hearsay 0.6.0, which cannot select jobs in this way; upgrade a holder of the "
            "queue, or give the ids of the jobs";
    } else if (ask_further(asked->second, result)) {
        return;
    }
    Asked done = std::move(asked_.extract(asked).mapped());
    done.on_result(done.best ? std::move(done.best) : std::move(result));
}

void JobCommands::handle_progress(const crypto::NodeId& sender, const CommandProgress& progress) {
    const auto found = asked_.find(progress.serial);
    if (found == asked_.end() || found->second.holder != sender) return;
    Asked& asked = found->second;
    asked.until = now_().monotonic + kChangePatience;
    if (const auto& count = asked.command.progress) *count = std::max(*count, progress.count);
}

// Results take turns on a link, so a holder that sends jobs is busy and not silent. A list still
// waits no longer than a change, or other programs could keep it open for ever.
void JobCommands::note_job_from(const crypto::NodeId& holder, std::uint64_t answered_serial) {
    const Instant now = now_().monotonic;
    for (auto& [serial, asked] : asked_) {
        if (asked.holder != holder || asked.command.changes_jobs() ||
            now >= asked.since + kChangePatience)
            continue;
        asked.tries_left = kListTries - 1;
        const Duration pace = now - std::exchange(asked.progress_at, now);
        // Asking again for a result that is still in line would put a second copy on the link.
        if (serial > answered_serial)
            asked.until = now + std::clamp(2 * pace, kListPatience, kListTries * kListPatience);
    }
}

// Only the holder that has cancelled a job, or has heard its confirmation, knows how it has ended.
// And a job that has just been published may not have reached every holder.
bool JobCommands::ask_further(Asked& asked, const CommandResult& result) {
    const bool finds = asked.command.verb == JobCommand::Verb::find;
    if (finds && !result.jobs.empty()) asked.best.reset();
    if (asked.command.changes_jobs() || (!finds && asked.command.query.ids.size() != 1) ||
        (!asked.best && (!result.jobs.empty() || !result.problem.empty())))
        return false;
    if (!asked.best || result.end.how > asked.best->end.how) asked.best = result;
    return asked.best->end.how <= JobEnd::How::ended && ask_next_holder(asked);
}

bool JobCommands::ask_next_holder(Asked& asked) {
    asked.answered.insert(asked.holder);
    const auto next = std::ranges::find_if(holders_.all, [&](const Holders::Holder& one) {
        return one.is_able() && !asked.answered.contains(one.id);
    });
    if (next == holders_.all.end()) return false;
    asked.holder = next->id;
    asked.tries_left = 0;
    asked.until =
        now_().monotonic + (asked.command.changes_jobs() ? kChangePatience : kListPatience);
    send_(asked.holder, asked.command);
    return true;
}

void JobCommands::serve(Instant now, Alarm& alarm) {
    for (; !held_.empty(); held_.pop_front()) {
        HeldResult& first = held_.front();
        if (now < first.until && !replicator_.has_shared(first.revision)) {
            alarm.set(first.until);
            break;
        }
        send_(first.sender, std::move(first.result));
    }
    if (now >= unsent_until_) {
        lists_.insert(lists_.begin(), unsent_.begin(), unsent_.end());
        unsent_.clear();
    }
    if (!unsent_.empty()) alarm.set(unsent_until_);
    for (; !lists_.empty() && database_.has_memory(); lists_.pop_front()) list(lists_.front());
    for (; !pending_.empty(); pending_.pop_front()) {
        const Pending& first = pending_.front();
        const bool is_filling = holders_.has_self && replicator_.is_filling();
        const Instant until = first.since + (is_filling ? kChangePatience / 2 : kCatchUpWait);
        if ((is_filling || replicator_.lacks_batches()) && now < until) {
            alarm.set(until);
            break;
        }
        if (is_filling)
            send_(first.sender, CommandResult{first.command.serial, "it is still being filled"});
        else
            change(first.sender, first.command, 0, {first.command.serial});
    }
    for (auto entry = asked_.begin(); entry != asked_.end();) {
        Asked& asked = (entry++)->second;
        const bool is_gone = std::ranges::any_of(holders_.all, [&](const Holders::Holder& one) {
            return one.id == asked.holder && !one.is_alive;
        });
        if (is_gone || (now >= asked.until && asked.tries_left-- == 0)) {
            Asked failed = std::move(asked_.extract(std::prev(entry)).mapped());
            // The holder that is silent may have the job that the others have not found.
            if (failed.command.verb == JobCommand::Verb::find && !is_gone) failed.best.reset();
            failed.on_result(std::move(failed.best));
            continue;
        }
        if (now >= asked.until) {
            asked.until = now + kListPatience;
            send_(asked.holder, asked.command);
        }
        alarm.set(asked.until);
    }
}

void JobCommands::give_up() {
    for (const auto& [serial, asked] : std::exchange(asked_, {})) asked.on_result(std::nullopt);
}

void JobCommands::carry_out(const crypto::NodeId& sender, const JobCommand& command, Instant now) {
    if (command.query.ids.size() > kListMax || command.verb > JobCommand::Verb::keys) return;
    if (command.changes_jobs()) {
        if (std::ranges::count(recent_, std::pair(sender, command.serial)) > 0) return;
        recent_.emplace_back(sender, command.serial);
        if (recent_.size() > kRecentCommandsMax) recent_.pop_front();
        if (pending_.size() < kRecentCommandsMax) pending_.push_back({sender, command, now});
    } else if (lists_.size() < kWaitingListsMax) {
        lists_.push_back({sender, command, now});
    }
}

void JobCommands::list(const Pending& asked) {
    JobCommand command = asked.command;
    command.query.limit = std::min(command.query.limit, kListMax + 1);
    const bool needs_running = group != nullptr && command.query.phase == JobPhase::running;
    const auto read = [command, running = needs_running ? group->running_jobs()
                                                        : std::vector<JobId>()](JobStore& store) {
        if (command.verb == JobCommand::Verb::keys)
            return CommandResult{.keys = ResultKeys{{}, store.longest_lines(command.query.limit)}};
        CommandResult result = command.verb == JobCommand::Verb::find
                                   ? find_by_keys(store, command)
                                   : list_page(store, command.query, running);
        for (ListedJob& job : result.jobs) result.keys->of_jobs.push_back(std::move(job.line));
        return result;
    };
    database_.reserve(QueueDatabase::kReadBytesMax);
    database_.query(read, [this, asked](auto found) {
        CommandResult result = found ? std::move(*found) : CommandResult{0, database_.problem()};
        result.serial = asked.command.serial;
        add_leases(result);
        const bool has_job = !result.batch.empty();
        if (!send_(asked.sender, std::move(result))) return list_again_later(asked);
        if (has_job) pauses_ = 0;
    });
}

// A host with little memory keeps only a few jobs on a link. The pause doubles, or a slow link
// would only ever have room for the first part of a job. A list is dropped after kListPatience, and
// its sender asks again once no more jobs arrive.
void JobCommands::list_again_later(const Pending& asked) {
    const Instant now = now_().monotonic;
    if (now >= asked.since + kListPatience || unsent_.size() >= kWaitingListsMax) return;
    if (unsent_.empty()) unsent_until_ = now + kLinkPause * (1U << std::min(pauses_++, 4U));
    unsent_.push_back(asked);
}

void JobCommands::add_leases(CommandResult& result) const {
    if (group == nullptr) return;
    for (ListedJob& job : result.jobs) {
        const auto lease = group->lease_of(job.id, now_());
        if (!lease) continue;
        job.phase = JobPhase::waiting;
        result.leases.push_back(
            {job.id, lease->host, lease->worker, lease->since_ms, lease->attempt});
    }
}

// A retry of all jobs goes through the delayed ones first, and then through the failed ones. In the
// other order it would meet again those that have failed once more. Keyed jobs are cancelled from
// the newest backwards, as each step would otherwise let the next job of a key start.
void JobCommands::change(const crypto::NodeId& sender, JobCommand command, std::uint64_t last_batch,
                         CommandResult result) {
    const bool retries_all = command.verb == JobCommand::Verb::retry && command.query.ids.empty();
    if (retries_all && last_batch == 0) command.query.phase = JobPhase::delayed;
    if (command.verb == JobCommand::Verb::cancel && last_batch == 0)
        command.query.is_backwards = database_.status().is_keyed;
    command.query.limit = kListMax;
    const WallTime now = now_().wall;
    auto take_step =
        [command, last_batch, now,
         running = group == nullptr ? std::vector<JobId>() : running_for(command, *group, now)](
            JobStore& store) { return change_page(store, command, last_batch, running, now); };
    auto go_on = [this, sender, command, retries_all,
                  before = std::move(result)](std::optional<CommandStep> step) {
        if (!step)
            return void(
                send_(sender, CommandResult{command.serial, database_.problem(), before.count}));
        // A job that was cancelled earlier may still run, and no database has it.
        const std::vector<JobId>& told =
            command.stops && !command.query.ids.empty() ? command.query.ids : step->running;
        if (group != nullptr && !told.empty()) group->cancel(told, command.stops, now_());
        if (group != nullptr) free_parked_jobs(*group, step->freed, now_());
        CommandResult sum = before;
        sum.count += step->count;
        sum.running += step->running.size();
        sum.delayed += step->delayed;
        JobCommand rest = command;
        rest.query.after = step->next;
        if (step->next == 0) {
            if (command.verb == JobCommand::Verb::cancel)
                return held_.push_back({sender, std::move(sum), database_.status().last_choice,
                                        now_().monotonic + kCatchUpWait});
            if (!retries_all || step->last_batch == 0 || command.query.phase == JobPhase::failed)
                return void(send_(sender, std::move(sum)));
            rest.query.phase = JobPhase::failed;
        }
        if (step->next != 0) send_(sender, CommandProgress{command.serial, sum.count});
        change(sender, std::move(rest), step->last_batch, std::move(sum));
    };
    database_.query(std::move(take_step), std::move(go_on));
}

}  // namespace hearsay::host
