#include "daemon/node/job_findings.h"

#include <algorithm>

#include "config/text/hint.h"
#include "daemon/messaging/hosts/labels.h"

namespace hearsay::host {
namespace {

// A daemon has restarted by then, and its workers are back. Less than the minute for which a
// group's jobs usually live.
constexpr Duration kWorkerAwayMax = std::chrono::seconds(30);
// A reboot takes less, and after it another host has taken the place of a holder, if one can.
constexpr Duration kHolderAwayMax = std::chrono::minutes(6);
// A guess: work that waits for longer is no burst.
constexpr Duration kBacklogMax = std::chrono::hours(1);
// A guess: fewer jobs between their attempts are the ordinary bad luck that retries are for.
constexpr std::uint64_t kRetriedMax = 10;
// A guess: bad luck seldom strikes the same jobs so often.
constexpr std::uint64_t kRepeatedFailuresMin = 5;
constexpr std::size_t kCausesNamed = 3;

std::string number_of_jobs(std::uint64_t count) {
    return std::to_string(count) + (count == 1 ? " job" : " jobs");
}

std::string causes_text(const api::QueueCounts& counts) {
    std::string text;
    for (std::size_t i = 0; i < std::min(counts.causes.size(), kCausesNamed); ++i)
        text += (i == 0 ? "; last errors: \"" : ", \"") + counts.causes[i].first + "\" (" +
                std::to_string(counts.causes[i].second) + ")";
    return text;
}

class JobJudge {
public:
    JobJudge(const gossip::Snapshot& snapshot, Duration uptime)
        : snapshot_(snapshot), uptime_(uptime) {}

    void judge(const api::Queue& queue) {
        about_ = "queue " + queue.name + ": ";
        if (queue.is_full)
            note("queue_full", "it is full, so publishers are refused",
                 {"hearsay queue show " + queue.name,
                  "hearsay queue set " + queue.name + " --max-jobs N --max-bytes SIZE"});
        if (queue.broken_here > 0)
            note("queue_broken_worker",
                 "a worker on this host fails every job, while other workers succeed",
                 {"hearsay queue show " + queue.name + " --state delayed"});
        if (queue.is_paused)
            advise("queue_paused", "it is paused", {"hearsay queue resume " + queue.name});
        if (!queue.withheld_here.empty())
            advise("queue_withheld",
                   "workers here leave the backlog alone, as " + queue.withheld_here,
                   {"hearsay queue resume " + queue.name + "   # if no other host works on it"});
        judge_copies(queue);
        judge_problems(queue);
        if (!queue.counts) return;
        if (queue.counts->blocked) note_blocked(queue.name, *queue.counts->blocked);
        if (!queue.is_paused) judge_backlog(queue, *queue.counts);
        judge_failures(queue.name, *queue.counts);
        if (queue.counts->stalled) advise_of_stalled(queue.name, *queue.counts->stalled);
    }

    void judge(const api::Group& group) {
        about_ = "group " + group.name + ": ";
        const std::vector<std::string> commands{
            "hearsay groups", "hearsay subscribe TOPIC --queue " + group.name +
                                  " --exec COMMAND   # keeps jobs until they are done"};
        if (group.recently_lost > 0)
            note("group_lost_jobs",
                 number_of_jobs(group.recently_lost) +
                     " failed, expired or found no room in the last ten minutes",
                 commands);
        if (group.left_behind > 0)
            note("group_left_behind",
                 "no worker will get " + number_of_jobs(group.left_behind) +
                     " that an earlier group of this name has left undone",
                 commands);
        if (group.hosts.empty() && !has_host_just_gone())
            note("group_no_host", "none of its hosts is alive, so its jobs expire unnoticed",
                 commands);
        else if (group.workers == 0 && group.waiting.value_or(0) > 0 &&
                 group.oldest_age > kWorkerAwayMax && !has_just_changed(group.hosts))
            note("group_no_worker",
                 "it has no worker, and " + number_of_jobs(*group.waiting) + " will expire",
                 commands);
    }

    std::vector<Finding> findings() && { return std::move(findings_); }

private:
    void note(std::string_view code, const std::string& text, std::vector<std::string> commands) {
        findings_.push_back({code, Severity::notice, about_ + text, std::move(commands)});
    }

    void advise(std::string_view code, const std::string& text, std::vector<std::string> commands) {
        note(code, text, std::move(commands));
        findings_.back().is_advice = true;
    }

    const gossip::MemberSnapshot* member_of(const std::string& id) const {
        const auto found = std::ranges::find_if(snapshot_.members, [&](const auto& member) {
            return crypto::to_text(member.id).starts_with(id);
        });
        return found == snapshot_.members.end() ? nullptr : &*found;
    }

    // Whether this host or one of these has come or gone a moment ago, and its workers with it.
    template <typename Host>
    bool has_just_changed(const std::vector<Host>& hosts) const {
        return uptime_ < kWorkerAwayMax || std::ranges::any_of(hosts, [&](const Host& host) {
                   const gossip::MemberSnapshot* const member = member_of(host.id);
                   return member != nullptr && member->age < kWorkerAwayMax;
               });
    }

    bool has_host_just_gone() const {
        return uptime_ < kWorkerAwayMax ||
               std::ranges::any_of(snapshot_.members, [](const auto& member) {
                   return member.state != gossip::MemberState::alive && member.age < kWorkerAwayMax;
               });
    }

    // One that has said goodbye is expected back for a while. One that has crashed is not.
    bool is_lost(const api::QueueHolder& holder) const {
        if (holder.state != "offline") return holder.state == "failing";
        if (uptime_ < kWorkerAwayMax) return false;
        const gossip::MemberSnapshot* const member = member_of(holder.id);
        return member == nullptr || member->state == gossip::MemberState::failed ||
               member->age >= kHolderAwayMax;
    }

    // Two holders are enough, and one if the network or the operator allows no more.
    void judge_copies(const api::Queue& queue) {
        std::vector<std::string> lost;
        for (const api::QueueHolder& holder : queue.holders)
            if (is_lost(holder)) lost.push_back(holder.label + " is " + holder.state);
        const std::size_t left = queue.holders.size() - lost.size();
        if (lost.empty() || left >= 2) return advise_of_copies(queue);
        note("queue_copies",
             (left == 0 ? "none of its holders works: " : "only one holder stores its jobs: ") +
                 some_of(lost),
             {"hearsay queue show " + queue.name,
              "hearsay queue set " + queue.name + " --holder HOST   # if it will not return"});
    }

    // People gate restarts on `check`, so this must not make it fail. `check --copies` does.
    void advise_of_copies(const api::Queue& queue) {
        std::vector<std::string> states;
        std::uint64_t working = 0;
        for (const api::QueueHolder& holder : queue.holders) {
            states.push_back(holder.label +
                             (holder.state == "ok" ? "" : " (" + holder.state + ")"));
            if (holder.state == "ok" || holder.state == "filling") ++working;
        }
        const bool is_being_made = working >= queue.copies_wanted && queue.only_here == 0 &&
                                   (!queue.counts || queue.counts->jobs() == 0);
        if (queue.copies >= queue.copies_wanted || is_being_made) return;
        // Such as those of a former holder that an ACL keeps from handing them over.
        const std::string stranded = queue.counts && queue.only_here > queue.counts->jobs()
                                         ? "; only this host has " + number_of_jobs(queue.only_here)
                                         : "";
        advise("queue_few_copies",
               "its jobs have " + std::to_string(queue.copies) + " of " +
                   std::to_string(queue.copies_wanted) + " copies; holders: " +
                   (states.empty() ? "none yet" : some_of(states)) + stranded,
               {"hearsay queue show " + queue.name});
    }

    void judge_problems(const api::Queue& queue) {
        const std::vector<std::string> commands{config::hint::show_daemon_log() + "   # there"};
        for (const api::QueueHolder& holder : queue.holders)
            if (holder.problem.starts_with(api::kOrderProblem))
                note("queue_order", "on " + holder.label + ": " + holder.problem,
                     {"hearsay queue show " + queue.name,
                      "hearsay queue pause " + queue.name + "   # until all holders work"});
            else if (!holder.problem.empty())
                note("queue_disk", "on " + holder.label + ": " + holder.problem, commands);
        if (!queue.problem.empty() &&
            std::ranges::count(queue.holders, queue.problem, &api::QueueHolder::problem) == 0)
            note("queue_disk", "on this host: " + queue.problem, commands);
    }

    void judge_backlog(const api::Queue& queue, const api::QueueCounts& counts) {
        if (counts.waiting == 0 || !queue.oldest_age) return;
        const std::string backlog =
            number_of_jobs(counts.waiting) + ", the oldest due for " + rounded(*queue.oldest_age);
        if (queue.workers == 0 && *queue.oldest_age > kWorkerAwayMax &&
            !has_just_changed(queue.holders))
            note("queue_no_worker", "there is no worker for " + backlog,
                 {"hearsay subscribe TOPIC --queue " + queue.name + " --exec COMMAND"});
        else if (*queue.oldest_age > kBacklogMax)
            note("queue_backlog", "its workers are behind by " + backlog,
                 {"hearsay queue show " + queue.name});
    }

    void judge_failures(const std::string& name, const api::QueueCounts& counts) {
        std::uint64_t with_error = 0;
        for (const auto& [cause, count] : counts.causes) with_error += count;
        if (counts.failed > 0)
            note("queue_failed", number_of_jobs(counts.failed) + " failed" + causes_text(counts),
                 {"hearsay queue show " + name + " --state failed", "hearsay queue retry " + name});
        else if (with_error >= kRetriedMax)
            note("queue_retrying", "many jobs fail and are being retried" + causes_text(counts),
                 {"hearsay queue show " + name + " --state delayed"});
        if (counts.failed_attempts >= counts.retrying + kRepeatedFailuresMin)
            advise(
                "queue_failing",
                number_of_jobs(counts.retrying) + " failed " +
                    std::to_string(counts.failed_attempts) + " attempts" + causes_text(counts),
                {"hearsay queue show " + name + " --state delayed", "hearsay clients --problems"});
    }

    void note_blocked(const std::string& name, const api::BlockedKeys& blocked) {
        std::string text = blocked.key.empty() ? "a key" : "the key \"" + blocked.key + '"';
        text += " is blocked by its failed job " + blocked.id;
        if (blocked.keys > 1) text += "; " + std::to_string(blocked.keys) + " keys are blocked";
        note("queue_blocked_key", text,
             {"hearsay queue retry " + name + ' ' + blocked.id,
              "hearsay queue cancel " + name + ' ' + blocked.id + "   # to go on without it"});
    }

    void advise_of_stalled(const std::string& name, const api::StalledJobs& stalled) {
        std::vector<std::string> commands{"hearsay queue retry " + name + " --now " + stalled.id +
                                          "   # if its worker has ended"};
        if (!stalled.host.empty())
            commands.push_back("sudo hearsay forget " + stalled.host +
                               "   # if it will not return");
        std::string text = "the job " + stalled.id + " waits up to " + rounded(stalled.waits) +
                           " for its worker on " +
                           (stalled.host.empty() ? "a host that" : stalled.host + ", which") +
                           " is offline";
        if (stalled.jobs > 1) text += "; " + number_of_jobs(stalled.jobs) + " wait like this";
        advise("stalled_job", text, std::move(commands));
    }

    const gossip::Snapshot& snapshot_;
    Duration uptime_;
    std::string about_;  // begins each text
    std::vector<Finding> findings_;
};

}  // namespace

std::vector<Finding> find_job_problems(const std::vector<api::Queue>& queues,
                                       const std::vector<api::Group>& groups,
                                       const gossip::Snapshot& snapshot, Duration uptime) {
    JobJudge judge(snapshot, uptime);
    for (const api::Queue& queue : queues) judge.judge(queue);
    for (const api::Group& group : groups) judge.judge(group);
    return std::move(judge).findings();
}

}  // namespace hearsay::host
