#include "addons/handlers/health.h"

#include <set>

namespace hearsay::handlers {
namespace {

// Longer than a host takes to meet its neighbours.
constexpr std::chrono::minutes kUndecidedLong{2};
// Long enough for an alert rule to see it.
constexpr std::chrono::minutes kDropShown{10};

}  // namespace

std::vector<platform::HealthReport::Problem> health_problems(const Runner& runner,
                                                             const Folder& folder,
                                                             const Journal& journal) {
    const Clock::time_point now = Clock::now();
    std::vector<platform::HealthReport::Problem> problems;
    if (!journal.problem().empty())
        problems.push_back({"journal", journal.problem() +
                                           "; remote commands do not start, and handlers may run "
                                           "twice, until that file can be written"});
    std::set<std::string> files;
    for (const config::Problem& problem : folder.problems())
        if (files.insert(problem.file).second)
            problems.push_back(
                {"config",
                 problem.file + " has an error, which `sudo hearsay config check` shows"});
    if (const std::string why = runner.report_problem(); !why.empty())
        problems.push_back({"report", "the result of a queued run cannot be sent: " + why});
    for (const Undecided::Entry& entry : runner.undecided().entries()) {
        if (!entry.verdict || !entry.event->is_kept() ||
            now < entry.event->arrived + kUndecidedLong)
            continue;
        problems.push_back(
            {"undecided",
             "a queued command waits, as `sudo hearsay handlers` shows: " + entry.verdict->why});
        break;
    }
    for (const Rule& rule : runner.rules()) {
        if (rule.loop.is_loop()) problems.push_back({"loop", loop_text(rule)});
        if (!rule.group_problem.empty()) problems.push_back({"group", rule.group_problem});
        if (!rule.failing.expired())
            problems.push_back(
                {"retry",
                 rule.handler.name +
                     " is retrying a message that has failed, as `sudo hearsay handlers` shows"});
        if (rule.dropped_at && now < *rule.dropped_at + kDropShown)
            problems.push_back(
                {"dropped", rule.handler.name +
                                " has lost messages that hearsayd no longer had; make its "
                                "command faster, or its topic narrower"});
    }
    return problems;
}

}  // namespace hearsay::handlers
