#include "daemon/messaging/queues/commands.h"

#include <algorithm>

namespace hearsay::host {
namespace {

constexpr std::size_t kRecentCommandsMax = 256;

// With all its attempts again.
JobState retried(const JobState& state) {
    return {.version = state.version + 1, .is_repeat = state.is_repeat, .is_retried = true};
}

}  // namespace

void JobCommands::ask(const crypto::NodeId& holder, JobCommand command, OnResult on_result,
                      Now now) {
    command.serial = last_serial_ = std::max(last_serial_ + 1, now.wall.ms << 10);
    const bool is_list = command.verb == JobCommand::Verb::list;
    asked_[command.serial] = {holder, command, std::move(on_result),
                              now.monotonic + (is_list ? kListPatience : kChangePatience),
                              is_list ? kListTries - 1 : 0};
    send_(holder, std::move(command));
}

void JobCommands::handle_result(const crypto::NodeId& sender, CommandResult result) {
    const auto asked = asked_.find(result.serial);
    if (asked == asked_.end() || asked->second.holder != sender) return;
    asked_.extract(asked).mapped().on_result(std::move(result));
}

void JobCommands::serve(bool is_filling, bool lacks_batches, Instant now, Alarm& alarm) {
    for (; !pending_.empty(); pending_.pop_front()) {
        const Pending& first = pending_.front();
        const Instant until = first.since + (is_filling ? kChangePatience / 2 : kCatchUpWait);
        if ((is_filling || lacks_batches) && now < until) {
            alarm.set(until);
            break;
        }
        if (is_filling)
            send_(first.sender, CommandResult{first.command.serial, "it is still being filled"});
        else
            change(first.sender, first.command, 0, 0);
    }
    for (auto entry = asked_.begin(); entry != asked_.end();) {
        Asked& asked = (entry++)->second;
        const bool is_gone = std::ranges::any_of(holders_.all, [&](const Holders::Holder& one) {
            return one.id == asked.holder && !one.is_alive;
        });
        if (is_gone || (now >= asked.until && asked.tries_left-- == 0)) {
            asked_.extract(std::prev(entry)).mapped().on_result(std::nullopt);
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
    if (command.query.ids.size() > kListMax || command.verb > JobCommand::Verb::cancel) return;
    if (command.verb != JobCommand::Verb::list) {
        if (std::ranges::count(recent_, std::pair(sender, command.serial)) > 0) return;
        recent_.emplace_back(sender, command.serial);
        if (recent_.size() > kRecentCommandsMax) recent_.pop_front();
        if (pending_.size() < kRecentCommandsMax) pending_.push_back({sender, command, now});
        return;
    }
    JobQuery query = command.query;
    query.limit = std::min(query.limit, kListMax + 1);
    const auto list = [query](JobStore& store) {
        CommandResult result{.jobs = store.list(query)};
        if (query.ids.size() == 1) result.batch = store.bytes_of(query.ids.front());
        return result;
    };
    database_.query(list, [this, sender, serial = command.serial](auto found) {
        CommandResult result = found ? std::move(*found) : CommandResult{0, database_.problem()};
        result.serial = serial;
        send_(sender, std::move(result));
    });
}

void JobCommands::change(const crypto::NodeId& sender, JobCommand command, std::uint64_t last_batch,
                         std::uint64_t count) {
    struct Step {
        std::uint64_t last_batch = 0;
        std::uint64_t count = 0;
        std::uint64_t next = 0;  // the position to go on behind; 0: it is through
    };
    command.query.limit = kListMax;
    const auto take_step = [command, last_batch, count](JobStore& store) {
        Step step{last_batch != 0 ? last_batch : store.status().last_batch, count};
        const bool retries = command.verb == JobCommand::Verb::retry;
        const std::vector<ListedJob> jobs = store.list(command.query);
        JobRanges changes;
        for (const ListedJob& job : jobs) {
            if (job.position >> kJobIndexBits > step.last_batch ||
                (retries && job.phase == JobPhase::waiting))
                continue;
            append_jobs(changes,
                        {job.id, 1, kNever,
                         retries ? retried(job.state) : JobState{.status = JobStatus::finished}});
            ++step.count;
        }
        for (const JobRange& range : changes) store.apply(range);
        if (command.query.ids.empty() && jobs.size() == kListMax &&
            jobs.back().position >> kJobIndexBits <= step.last_batch)
            step.next = jobs.back().position;
        return step;
    };
    database_.query(take_step, [this, sender, command](std::optional<Step> step) {
        if (!step) return send_(sender, CommandResult{command.serial, database_.problem()});
        if (step->next == 0) return send_(sender, CommandResult{command.serial, "", step->count});
        JobCommand rest = command;
        rest.query.after = step->next;
        change(sender, std::move(rest), step->last_batch, step->count);
    });
}

}  // namespace hearsay::host
