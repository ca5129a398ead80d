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
    std::string timeout = "30s";
};

// Why the wait would fail if it ended now; empty: it is over.
std::string unmet_condition(const api::Status& status, const WaitOptions& options) {
    if (status.members.alive < static_cast<std::uint64_t>(options.members))
        return "only " + std::to_string(status.members.alive) + " of " +
               std::to_string(options.members) + " members are alive";
    if (!options.is_synced) return "";
    if (!status.network) return "this host is in no network";
    if (status.is_synced()) return "";
    return std::string("this host has not caught up with the others: it is ") +
           (status.sync ? name_of(status.sync->state) : "starting");
}

// Looks again at every event, and now and then in case one was missed.
std::string wait_in(const Globals& globals, const WaitOptions& options, Clock::time_point end) {
    Visit visit(globals);
    if (options.is_synced && visit.ask<api::Status>().sync)
        visit.ask("events", {{"sync", true}});
    else
        visit.use([](Client& client) { client.events(); });
    while (true) {
        std::string unmet = unmet_condition(visit.ask<api::Status>(), options);
        if (unmet.empty() || Clock::now() >= end) return unmet;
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
        throw CLI::RequiredError("--synced or --members");
    const auto end = Clock::now() + duration_argument("--timeout", options.timeout);
    std::string unmet;
    std::optional<Stop> problem;
    const auto attempt = [&] {
        try {
            unmet = wait_in(globals, options, end);
            problem.reset();
        } catch (const Stop& stop) {
            if (stop.exit_code != kExitNotRunning) throw;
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
        "wait", "Wait until enough members are alive, or this host has caught up");
    verb.add_option("--members", options->members,
                    "Wait until N members are alive, including this host")
        ->check(CLI::Range(1, 1'000'000))
        ->type_name("N");
    verb.add_flag("--synced", options->is_synced,
                  "Wait until this host has caught up with the members, rules, values and durable "
                  "messages of the other hosts");
    add_duration(
        verb, "--timeout", options->timeout,
        "Exit with code 1 if the wait takes longer than this (default: 30s, or 60s with --synced)");
    on_run(verb, options, [&globals, &verb](WaitOptions chosen) {
        // Hosts that start together may wait 45 seconds for one that has failed.
        if (chosen.is_synced && verb.count("--timeout") == 0) chosen.timeout = "60s";
        wait(globals, chosen);
    });
}

}  // namespace hearsay::client
