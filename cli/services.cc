// Where things run and who does them: services, duties, once, hold.
#include <poll.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>

#include "cli/shared/arguments.h"
#include "cli/shared/screen.h"
#include "cli/shared/visit.h"
#include "cli/shared/waiting.h"
#include "cli/verbs.h"

#include "addons/duties/hold.h"
#include "addons/duties/once.h"
#include "addons/services/view/offers.h"
#include "api/names.h"
#include "base/installation.h"
#include "cli/shared/incomplete.h"
#include "config/text/timestamp.h"
#include "os/process/program.h"

namespace hearsay::client {
namespace {

constexpr const char* kNoLock =
    "This is not a lock: in a partition both sides may run the command. Never use it for "
    "payments or shared disks.";

struct ListingOptions {
    bool is_json = false;
    bool is_watch = false;
};

// What tells `services` from `duties`.
struct Listing {
    const char* keys;
    std::string (*json)(const platform::NetworkState&);
    std::string (*text)(const Json&, const Painter&);
};

struct DutyOptions {
    duties::Duty duty;
    std::string within = "30s";
    std::string grace = "10s";
};

std::string listed_text(const Json& row, const char* key) {
    return printable(row[key].get<std::string>());
}

std::string since_text(const std::string& time) { return printable(clock_text(time, "%F %T")); }

std::string offered_address(const Json& offer) {
    if (offer["addresses"].empty()) return "-";
    const std::string address = offer["addresses"][0];
    return (address.find(':') == address.npos ? address : "[" + address + "]") + ":" +
           offer["port"].dump();
}

std::string services_text(const Json& reply, const Painter& paint) {
    Table table({"SERVICE", "HOST", "ADDRESS", "SINCE", "STATE"});
    for (const Json& offer : reply["services"]) {
        const bool is_well = offer["well"];
        table.row(
            {listed_text(offer, "service"), label_of(offer), offered_address(offer),
             since_text(offer["since"]), is_well ? "well" : "out: " + listed_text(offer, "why")},
            is_well ? Color::green : Color::red, 4);
    }
    const Installation& own = Installation::current();
    const std::string needed =
        own.is_of_user ? "`hearsay-services --user`" : "the package hearsay-services";
    std::string text = table.empty()
                           ? "No host offers a service. To offer one, you need " + needed +
                                 " and a file in " + printable(own.services_folder()) + ".\n"
                           : table.text(paint);
    for (const Json& problem : reply["problems"])
        text +=
            paint(Color::yellow, label_of(problem)) + ": " + listed_text(problem, "text") + "\n";
    return text;
}

std::string duties_text(const Json& reply, const Painter& paint) {
    Table table({"DUTY", "HOST", "STATE", "SINCE"});
    for (const Json& row : reply["duties"]) {
        std::string state = listed_text(row, "state");
        Color color = state == "holds" ? Color::green : Color::none;
        if (state == "failed") {
            state += " (exit " + row["exit"].dump() + ")";
            color = Color::red;
        }
        table.row({listed_text(row, "duty"), label_of(row), state, since_text(row["since"])}, color,
                  2);
    }
    return table.empty() ? "No host holds a duty or has run one recently.\n" : table.text(paint);
}

Json listing_json(const Listing& listing, const platform::NetworkState& state) {
    return with_completeness(Json::parse(listing.json(state)), state.is_complete());
}

// Prints it whole at each change, and goes on over a restart of the daemon. What that daemon has
// yet to hear of would look deleted, so nothing is printed while it catches up.
[[noreturn]] void watch_listing(const Globals& globals, const Listing& listing, bool is_json) {
    platform::DaemonWatcher lookout(globals.socket, {listing.keys});
    Screen screen;
    bool has_restarted = false;
    for (std::string shown;;) {
        lookout.advance();
        if (lookout.fd() < 0 && !std::exchange(shown, "").empty())
            std::fprintf(stderr, "hearsay: %s; waiting for it\n", lookout.trouble().what());
        has_restarted |= lookout.fd() < 0;
        const bool waits = has_restarted && lookout.state().is_catching_up(platform::moment_now());
        const bool has_news = lookout.is_answering() && !waits && lookout.take_changed();
        if (std::string now = has_news ? listing_json(listing, lookout.state()).dump() : shown;
            now != shown) {
            shown = std::move(now);
            if (is_json)
                print_json_line(with_schema(Json::parse(shown)));
            else
                screen.show(listing.text(Json::parse(shown), globals.paint));
            std::fflush(stdout);
        }
        if (std::ferror(stdout) != 0) throw Stop{kExitRefused, kCannotWrite};
        pollfd entries[] = {{lookout.fd(), POLLIN, 0}, output_reader()};
        poll(entries, 2, platform::DaemonWatcher::kTick.count());
        if (has_gone(entries[1])) throw Stop{128 + SIGPIPE, ""};
    }
}

void add_listing(CLI::App& verb, Globals& globals, const Listing& listing) {
    auto options = std::make_shared<ListingOptions>();
    add_json_flag(verb, options->is_json);
    verb.add_flag("--watch", options->is_watch,
                  "Keep running and update the list; with --json, print a line for each change");
    on_run(verb, options, [&globals, listing](const ListingOptions& chosen) {
        const auto state = Visit(globals).use(
            [&](Client& client) { return platform::NetworkState::ask(client, {listing.keys}); });
        const Json reply = listing_json(listing, state);
        if (chosen.is_watch) watch_listing(globals, listing, chosen.is_json);
        if (chosen.is_json) return print_json(reply);
        tell_if_incomplete(state.is_complete());
        std::fputs(listing.text(reply, globals.paint).c_str(), stdout);
    });
}

int run_once(const DutyOptions& options, platform::DaemonWatcher& lookout) {
    const Milliseconds within = duration_argument("--within", options.within);
    if (within < std::chrono::seconds(1) || within > std::chrono::days(31))
        throw CLI::ValidationError("--within", options.within + " is out of range; 1s to 31d");
    const auto [exit_code, ran] = duties::run_once(options.duty, within, lookout);
    if (!ran) return exit_code;
    if (isatty(STDERR_FILENO) != 0)  // cron would make a mail of it
        std::fprintf(stderr, "hearsay: %s: %s started it at %s; calls within %s count as one\n",
                     options.duty.name.c_str(), printable(ran->label).c_str(),
                     clock_text(config::time_text(ran->due_ms)).c_str(), options.within.c_str());
    return kExitOk;
}

int run_hold(const DutyOptions& options, platform::DaemonWatcher& lookout) {
    return duties::hold_duty(options.duty, duration_argument("--grace", options.grace), lookout);
}

DutyOptions& add_duty(CLI::App& verb, Globals& globals,
                      int (*run)(const DutyOptions&, platform::DaemonWatcher&)) {
    auto options = std::make_shared<DutyOptions>();
    verb.footer(kNoLock);
    verb.add_option("NAME", options->duty.name, "Name of the duty, the same on all hosts")
        ->required();
    verb.add_option("COMMAND", options->duty.command,
                    "Program to run and its arguments, without a shell; put -- before it")
        ->required();
    verb.add_option("--prefer", options->duty.preferred,
                    "Run the command on this host or @role if possible; repeat the option in order "
                    "of preference")
        ->type_name("HOST")
        ->allow_extra_args(false)
        ->delimiter(',');
    verb.add_option("--among", options->duty.among,
                    "Run the command only while a majority of N candidate hosts is reachable")
        ->check(CLI::Range(1, 4096))
        ->type_name("N");
    on_run(verb, options, [&globals, run](const DutyOptions& chosen) {
        const duties::Duty& duty = chosen.duty;
        if (!duties::is_duty_name(duty.name))
            throw CLI::ValidationError("NAME", "\"" + printable(duty.name) +
                                                   "\" is not a valid name: give 1 to 64 letters "
                                                   "a-z, digits and . _ - @, before the command");
        // Before it stands, so that a host that has the program gets the duty.
        if (const std::string why = os::why_not_run(duty.command.front()); !why.empty())
            throw Stop{os::kExitNotFound, why};
        setenv("HEARSAY_DUTY", duty.name.c_str(), 1);
        platform::DaemonWatcher lookout(globals.socket, duty.keys());
        try {
            throw Stop{run(chosen, lookout), ""};
        } catch (const Error& error) {
            throw stop_for(error, lookout.socket());
        }
    });
    return *options;
}

}  // namespace

void add_services(CLI::App& app, Globals& globals) {
    add_listing(*app.add_subcommand("services", "List services and their health"), globals,
                {api::kServiceKeys, services::services_json, services_text});
    add_listing(*app.add_subcommand("duties", "List duties: holders, standbys and last runs"),
                globals, {api::kDutyKeys, duties::duties_json, duties_text});
    CLI::App& once =
        *app.add_subcommand("once", "Run a command on just one of the hosts that call this now");
    add_duration(once, "--within", add_duty(once, globals, run_once).within,
                 "Treat calls of the same duty within this time as one call (default: 30s)");
    CLI::App& hold =
        *app.add_subcommand("hold", "Keep a command running on one host, with failover");
    add_duration(
        hold, "--grace", add_duty(hold, globals, run_hold).grace,
        "When this host loses the duty, wait this long between SIGTERM and SIGKILL (default: 10s)");
}

}  // namespace hearsay::client
