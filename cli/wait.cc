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
    std::string timeout = "30s";
};

// Looks again at every event, and now and then in case one was missed.
void wait_in(const Globals& globals, int members, Clock::time_point end, int& seen) {
    Visit visit(globals);
    visit.use([](Client& client) { client.events(); });
    while (true) {
        seen = static_cast<int>(visit.ask<api::Status>().members.alive);
        if (seen >= members || Clock::now() >= end) return;
        const auto left = std::chrono::ceil<Milliseconds>(end - Clock::now());
        visit.use([&](Client& client) {
            client.next(static_cast<int>(std::clamp<std::int64_t>(left.count(), 0, 500)));
            while (client.next(0)) continue;
        });
    }
}

// A daemon that is still starting is waited for like the rest.
void wait(const Globals& globals, const WaitOptions& options) {
    const auto end = Clock::now() + duration_argument("--timeout", options.timeout);
    int seen = 0;
    std::optional<Stop> problem;
    const auto attempt = [&] {
        try {
            wait_in(globals, options.members, end, seen);
            problem.reset();
        } catch (const Stop& stop) {
            if (stop.exit_code != kExitNotRunning) throw;
            problem = stop;
        }
        return !problem;
    };
    if (Reconnect().run(attempt, end) && seen >= options.members) return;
    if (problem) throw Stop(*problem);
    throw Stop{kExitRefused, "only " + std::to_string(seen) + " of " +
                                 std::to_string(options.members) + " members are alive after " +
                                 options.timeout};
}

}  // namespace

void add_wait(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<WaitOptions>();
    CLI::App& verb = *app.add_subcommand("wait", "Wait until enough members are alive");
    verb.add_option("--members", options->members, "Number of members, including this host")
        ->required()
        ->check(CLI::Range(1, 1'000'000))
        ->type_name("N");
    add_duration(verb, "--timeout", options->timeout, "Give up after this time (30s)");
    on_run(verb, options, [&globals](const WaitOptions& chosen) { wait(globals, chosen); });
}

}  // namespace hearsay::client
