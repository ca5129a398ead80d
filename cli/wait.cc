#include <algorithm>
#include <cstdio>
#include <optional>

#include "api/status.h"
#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "client/reconnect.h"

namespace hearsay::client {
namespace {

using Clock = std::chrono::steady_clock;

struct WaitOptions {
    int members = 0;
    bool is_synced = false;
    bool needs_copies = false;
    std::string timeout = "30s";
    bool has_timeout = true;
};

// Prints each new reason to wait on standard error, since a wait without a timeout may be long.
class WaitProgress {
public:
    explicit WaitProgress(bool is_shown) : is_shown_(is_shown) {}

    void note(const std::string& reason) {
        if (is_shown_ && reason != last_) std::fprintf(stderr, "Waiting: %s\n", reason.c_str());
        last_ = reason;
    }

private:
    bool is_shown_;
    std::string last_;
};

// Names each queue that has too few copies, with the holders that lack jobs. Empty: none has.
// A busy holder always lacks the newest jobs, so only those from before the wait count.
std::string missing_copies(const std::vector<api::Queue>& queues, Clock::duration waited) {
    std::string text;
    for (const api::Queue& queue : queues) {
        std::string holders;
        std::uint64_t current = 0;
        for (const api::QueueHolder& holder : queue.holders) {
            if (holder.state == "ok" && holder.lag <= waited) {
                ++current;
                continue;
            }
            holders += ", " + holder.label + " is ";
            holders += holder.state == "ok" ? "filling" : holder.state;
            if (!holder.problem.empty()) holders += " (" + holder.problem + ")";
        }
        const std::uint64_t copies = std::min(queue.copies, current);
        if (copies >= queue.copies_wanted) continue;
        text += (text.empty() ? "the queue " : "; the queue ") + queue.name + " has " +
                std::to_string(copies) + " of " + std::to_string(queue.copies_wanted) + " copies";
        text += holders;
    }
    return printable(text);
}

// Why the wait would fail if it ended now; empty: it is over.
std::string unmet_condition(const api::Status& status, const WaitOptions& options,
                            Clock::duration waited) {
    if (status.members.alive < static_cast<std::uint64_t>(options.members))
        return "only " + std::to_string(status.members.alive) + " of " +
               std::to_string(options.members) + " members are alive";
    if (!options.is_synced) return "";
    if (!status.network) return "this host is in no network";
    if (status.is_synced())
        return options.needs_copies ? missing_copies(status.queues, waited) : "";
    return std::string("this host has not caught up with the others: it is ") +
           name_of(status.sync.state);
}

// Looks again at every event, and now and then in case one was missed.
std::string wait_in(const Globals& globals, const WaitOptions& options, Clock::time_point end,
                    WaitProgress& progress) {
    Visit visit(globals);
    if (options.is_synced)
        visit.ask("events", {{"sync", true}});
    else
        visit.use([](Client& client) { client.events(); });
    for (const Clock::time_point began = Clock::now();;) {
        const Clock::duration waited = Clock::now() - began;
        const auto status = visit.ask<api::Status>();
        // A script that has restarted the daemon means the next one.
        if (status.is_stopping) throw Stop{kExitNotRunning, "hearsayd is stopping"};
        std::string unmet = unmet_condition(status, options, waited);
        if (unmet.empty() || Clock::now() >= end) return unmet;
        progress.note(unmet);
        const auto left = std::chrono::ceil<Milliseconds>(end - Clock::now());
        visit.use([&](Client& client) {
            client.next(static_cast<int>(std::clamp<std::int64_t>(left.count(), 0, 500)));
            while (client.next(0)) continue;
        });
    }
}

// A daemon that is still starting is waited for like the rest.
void wait(const Globals& globals, const WaitOptions& options) {
    if (options.members == 0 && !options.is_synced)
        throw CLI::RequiredError("--copies, --synced or --members");
    const Clock::time_point end =
        options.has_timeout ? Clock::now() + duration_argument("--timeout", options.timeout)
                            : Clock::time_point::max();
    WaitProgress progress(options.needs_copies);
    std::string unmet;
    std::optional<Stop> problem;
    const auto attempt = [&] {
        try {
            unmet = wait_in(globals, options, end, progress);
            problem.reset();
        } catch (const Stop& stop) {
            if (stop.exit_code != kExitNotRunning) throw;
            progress.note("hearsayd is not running");
            problem = stop;
        }
        return !problem;
    };
    if (Reconnect().run(attempt, end) && unmet.empty()) return;
    if (problem) throw Stop(*problem);
    throw Stop{kExitRefused, unmet + " after " + options.timeout};
}

}  // namespace

void add_wait(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<WaitOptions>();
    CLI::App& verb = *app.add_subcommand(
        "wait", "Wait for members, for this host to catch up, or for the copies of jobs");
    verb.add_option("--members", options->members,
                    "Wait until N members are alive, including this host")
        ->check(CLI::Range(1, 1'000'000))
        ->type_name("N");
    verb.add_flag("--synced", options->is_synced,
                  "Wait until this host has caught up with the members, rules, values and durable "
                  "messages of the other hosts");
    verb.add_flag("--copies", options->needs_copies,
                  "Wait until this host has caught up and the jobs of every queue have all their "
                  "copies; run it before you restart the next host");
    add_duration(verb, "--timeout", options->timeout,
                 "Exit with code 1 if the wait takes longer than this (default: 30s, 60s with "
                 "--synced, and no limit with --copies)");
    on_run(verb, options, [&globals, &verb](WaitOptions chosen) {
        // Copying a large backlog takes as long as it takes, and the next host must not go first.
        chosen.has_timeout = !chosen.needs_copies || verb.count("--timeout") > 0;
        chosen.is_synced |= chosen.needs_copies;
        // Hosts that start together may wait 45 seconds for one that has failed.
        if (chosen.is_synced && verb.count("--timeout") == 0) chosen.timeout = "60s";
        wait(globals, chosen);
    });
}

}  // namespace hearsay::client
