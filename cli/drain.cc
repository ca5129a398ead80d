// Takes this host out of work, and waits until it may be switched off.
#include <algorithm>
#include <cstdio>
#include <thread>

#include "api/status.h"
#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

struct DrainOptions {
    std::string timeout;
    bool is_forced = false;
    bool is_undo = false;
};

constexpr Milliseconds kDrainPollPause{200};
// A count that changes all the time is not worth a line each time.
constexpr Milliseconds kDrainReportPause{2000};

std::string waits_text(const std::vector<api::DrainWait>& waits) {
    std::string text;
    for (const api::DrainWait& wait : waits)
        text += (text.empty() ? "" : "; ") + printable(wait.text.empty() ? wait.code : wait.text);
    if (std::ranges::any_of(waits, &api::DrainWait::needs_successor))
        text += " (--force does not wait for another host to take over)";
    return text;
}

void drain_host(const Globals& globals, const DrainOptions& options) {
    using Clock = std::chrono::steady_clock;
    const Clock::time_point until =
        options.timeout.empty() ? Clock::time_point::max()
                                : Clock::now() + duration_argument("--timeout", options.timeout);
    const std::string undo = "`" + config::hint::sudo() + "hearsay drain --undo`";
    Visit visit(globals);
    // A warning may say that the drain is not on disk.
    const bool is_lasting = !visit.ask("drain").contains("warnings");
    std::string told;
    for (Clock::time_point quiet_until;; std::this_thread::sleep_for(kDrainPollPause)) {
        const std::optional<api::Drain> drain = visit.ask<api::Status>().drain;
        if (!drain) throw Stop{kExitRefused, "the drain was undone meanwhile"};
        std::vector<api::DrainWait> waits;
        std::vector<api::DrainWait> skipped;
        for (const api::DrainWait& wait : drain->waiting_for)
            (options.is_forced && wait.needs_successor ? skipped : waits).push_back(wait);
        if (waits.empty()) {
            for (const api::DrainWait& wait : skipped) warn_once("not waiting for " + wait.text);
            break;
        }
        const std::string text = waits_text(waits);
        if (Clock::now() >= until) {
            std::string why = "not drained in time; still waiting for " + text;
            throw Stop{kExitRefused,
                       why.append(".\nThis host goes on draining until ").append(undo)};
        }
        if (text == told || Clock::now() < quiet_until) continue;
        advise("Waiting for " + (told = text) + "\n");
        quiet_until = Clock::now() + kDrainReportPause;
    }
    std::printf("This host is drained, and may be switched off. %s takes no work until %s.\n",
                is_lasting ? "Also after a restart it" : "It", undo.c_str());
}

}  // namespace

void add_drain(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<DrainOptions>();
    CLI::App& verb = *app.add_subcommand(
        "drain", "Hand jobs, requests and duties to other hosts before maintenance");
    CLI::Option* const timeout = add_duration(
        verb, "--timeout", options->timeout,
        "Exit with code 1 if this host is not drained within this time (default: no limit)");
    CLI::Option* const force = verb.add_flag(
        "--force", options->is_forced,
        "Do not wait for another host to take over a service, group or duty that runs only here");
    verb.add_flag("--undo", options->is_undo, "End the drain, so that this host takes work again")
        ->excludes(timeout, force);
    on_run(verb, options, [&globals](const DrainOptions& chosen) {
        if (!chosen.is_undo) return drain_host(globals, chosen);
        Visit(globals).ask("drain", {{"on", false}});
        std::puts("This host takes work again.");
    });
}

}  // namespace hearsay::client
