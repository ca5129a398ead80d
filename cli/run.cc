// The options of `hearsay run`. cli/run/ has what it does.
#include <charconv>

#include "cli/run/input.h"
#include "cli/run/list.h"
#include "cli/run/session.h"
#include "cli/shared/arguments.h"
#include "cli/shared/recipients.h"
#include "cli/shared/sending.h"
#include "cli/verbs.h"
#include "config/services/services.h"

namespace hearsay::client {
namespace {

struct RunOptions {
    std::vector<std::string> command;
    std::vector<std::string> to;
    std::string later;
    std::string timeout;
    std::string at_once;
    std::string pause;
    std::string max_failures;
    bool waits_for_reboot = false;
    std::string service;
    std::string wait_timeout;
    std::string script;
    std::string directory;
    std::vector<std::string> environment;
    std::vector<std::string> needs;
    bool needs_nothing = false;
    bool sends_input = false;
    bool is_live = false;
    std::string results;
    std::string stop;
    bool lists = false;
    bool is_dry_run = false;
    bool is_sealed = false;
    bool is_json = false;
};

std::uint32_t run_time_ms(const char* option, const std::string& text, const char* least,
                          const char* most) {
    if (text.empty()) return 0;
    const Milliseconds time = duration_argument(option, text);
    if (time < duration_argument(option, least) || time > duration_argument(option, most))
        throw CLI::ValidationError(option,
                                   printable(text) + " is out of range; " + least + " to " + most);
    return static_cast<std::uint32_t>(time.count());
}

// "N" goes to `count`, and "N%" to `percent`.
void read_run_quota(const char* option, const std::string& text, std::uint32_t least,
                    std::uint32_t& count, std::uint32_t& percent) {
    if (text.empty()) return;
    const bool is_percent = text.ends_with('%');
    const std::string digits = text.substr(0, text.find_last_not_of(is_percent ? " %" : " ") + 1);
    std::uint32_t& number = is_percent ? percent : count;
    const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
    if (error != std::errc() || end != digits.data() + digits.size() || number < least ||
        number > (is_percent ? 100U : 100'000U))
        throw CLI::ValidationError(option, printable(text) + " is not " + std::to_string(least) +
                                               " to 100000 hosts, or a percentage such as 25%");
}

// As from an unset variable of the shell, which must not pass for an option that was left out.
std::string run_value_mistake(const std::string& value) { return value.empty() ? "is empty" : ""; }

void check_run_command(const std::vector<std::string>& words) {
    if (words.empty() || words[0].empty())
        throw Stop{kExitUsage, "a command is needed: hearsay run -- uptime"};
    const char* const signs = words[0].starts_with('/') ? "|;&<>$" : " |;&<>$";
    if (words.size() == 1 && words[0].find_first_of(signs) != std::string::npos)
        throw Stop{kExitUsage,
                   "the command is not run by a shell; to use one: hearsay run -- sh -c " +
                       shell_word(words[0])};
}

// What it points to belongs to `options`.
hearsay_run_plan run_plan_of(const RunOptions& options) {
    hearsay_run_plan plan{};
    plan.sealed = options.is_sealed ? 1 : 0;
    plan.options.timeout_ms = run_time_ms("--timeout", options.timeout, "1s", "1d");
    plan.options.later_ms = run_time_ms("--later", options.later, "1h", "30d");
    read_run_quota("--at-once", options.at_once, 1, plan.options.at_once, plan.at_once_percent);
    read_run_quota("--max-failures", options.max_failures, 0, plan.max_failures,
                   plan.max_failures_percent);
    plan.pause_ms = run_time_ms("--pause", options.pause, "0s", "1d");
    plan.wait_reboot = options.waits_for_reboot ? 1 : 0;
    plan.wait_healthy = options.service.c_str();
    plan.wait_timeout_ms = run_time_ms("--wait-timeout", options.wait_timeout, "1s", "1d");
    plan.directory = options.directory.c_str();
    if (!options.wait_timeout.empty() && options.at_once.empty() && !options.waits_for_reboot &&
        options.service.empty())
        throw Stop{kExitUsage, "--wait-timeout needs --wait-reboot, --wait-healthy or --at-once"};
    return plan;
}

void start_run(const Globals& globals, const RunOptions& options, const SelectionTail& tail) {
    RunRequest request{options.command,
                       "",
                       false,
                       options.to,
                       run_plan_of(options),
                       options.is_live,
                       options.is_json,
                       options.sends_input};
    if (options.needs_nothing || !options.needs.empty()) request.needs = options.needs;
    check_recipients(options.is_sealed, options.to);
    const std::string script = options.script.empty() ? "" : read_run_script(options.script);
    refuse_hosts_in_command(globals, tail, options.to, !script.empty());
    if (options.is_dry_run) {
        Visit visit(globals);
        return print_selection(
            visit,
            options.is_sealed ? keys_of(resolve_recipients(visit, options.to)) : options.to,
            options.is_json, !options.later.empty());
    }
    if (script.empty())
        check_run_command(options.command);
    else
        request.command.insert(request.command.begin(),
                               options.script.substr(options.script.rfind('/') + 1));
    if (!options.is_sealed && request.command.back() == "--sealed")
        throw Stop{kExitUsage,
                   "this would not be sealed, since --sealed behind -- is an argument of the "
                   "command: write hearsay run --sealed ... -- COMMAND. If the command takes "
                   "--sealed itself, give that before its last argument"};
    if (!options.sends_input) refuse_unsent_input();
    const std::string input = options.sends_input ? read_run_input() : "";
    std::vector<const char*> environment;
    environment.reserve(options.environment.size());
    for (const std::string& variable : options.environment) environment.push_back(variable.c_str());
    request.plan.script = {script.data(), script.size()};
    request.plan.input = {input.data(), input.size()};
    request.plan.environment = environment.data();
    request.plan.environment_count = environment.size();
    attend_run(globals, request);
}

void run_on_hosts(const Globals& globals, const RunOptions& options, const SelectionTail& tail) {
    if (options.lists && !options.to.empty())
        throw Stop{kExitUsage, "--list shows all runs of this host, and selects no hosts"};
    if (options.lists) return list_runs(globals, options.is_json);
    if (options.results.empty() && options.stop.empty()) return start_run(globals, options, tail);
    RunRequest request{{}, options.results + options.stop, !options.stop.empty(), options.to};
    request.plan.sealed = options.is_sealed ? 1 : 0;
    request.is_json = options.is_json;
    attend_run(globals, request);
}

std::vector<CLI::Option*> add_rolling_options(CLI::App& verb, RunOptions& options) {
    CLI::Option* const at_once = verb.add_option("--at-once", options.at_once,
                                                 "Run the command on only N hosts, or N% of the "
                                                 "hosts, at a time, and stop at the first failure")
                                     ->type_name("N[%]")
                                     ->check(run_value_mistake);
    return {at_once,
            add_duration(verb, "--pause", options.pause,
                         "Wait this long between the batches of --at-once")
                ->needs(at_once),
            verb.add_option("--max-failures", options.max_failures,
                            "Start no more hosts once more than N, or N%, have failed (default: 0)")
                ->type_name("N[%]")
                ->check(run_value_mistake)
                ->needs(at_once),
            verb.add_flag("--wait-reboot", options.waits_for_reboot,
                          "Count a host as done only when it has rebooted and is back"),
            verb.add_option("--wait-healthy", options.service,
                            "Count a host as done only when SERVICE is healthy on it again")
                ->type_name("SERVICE")
                ->check([](const std::string& name) -> std::string {
                    return config::is_service_name(name)
                               ? ""
                               : "is not a name that `hearsay services` lists";
                }),
            add_duration(verb, "--wait-timeout", options.wait_timeout,
                         "Count a host as failed if --wait-reboot or --wait-healthy takes longer "
                         "than this (default: 15min)")};
}

std::vector<CLI::Option*> add_file_options(CLI::App& verb, RunOptions& options) {
    CLI::Option* const needs =
        verb.add_option("--needs", options.needs,
                        "Run the command only where the shared file NAME has arrived in its "
                        "current version; may be repeated")
            ->type_name("NAME")
            ->allow_extra_args(false)
            ->check(run_value_mistake);
    return {
        needs,
        verb.add_flag("--needs-nothing", options.needs_nothing,
                      "Do not make a --later command wait for the files that this host has shared")
            ->excludes(needs)};
}

std::vector<CLI::Option*> add_process_options(CLI::App& verb, RunOptions& options) {
    return {add_duration(verb, "--timeout", options.timeout,
                         "Kill the command after this time (default: each host's limit)"),
            verb.add_option("--script", options.script,
                            "Send this local script to the hosts and run it there; COMMAND is then "
                            "its arguments")
                ->type_name("FILE")
                ->check(run_value_mistake),
            verb.add_flag("--stdin", options.sends_input,
                          "Send standard input to the command, up to 1 MiB"),
            verb.add_option("--chdir", options.directory,
                            "Run the command in this directory of each host")
                ->type_name("DIR")
                ->check(run_value_mistake),
            verb.add_option("--env", options.environment,
                            "Set an environment variable for the command; may be repeated")
                ->type_name("NAME=VALUE")
                ->allow_extra_args(false),
            verb.add_flag("--live", options.is_live,
                          "Print the command's output as it comes, as HOST: LINE")};
}

}  // namespace

void add_run(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<RunOptions>();
    CLI::App& verb =
        *app.add_subcommand("run", "Run a command on all hosts, or some, and report each result");
    std::vector<CLI::Option*> of_new_run{
        add_command(verb, "COMMAND", options->command,
                    "Program to run and its arguments, without a shell; must come last")};
    add_to_option(verb, options->to);
    add_dry_run_flag(verb, options->is_dry_run);
    add_sealed_flag(verb, options->is_sealed);
    of_new_run.push_back(verb.get_option("--dry-run"));
    of_new_run.push_back(add_duration(
        verb, "--later", options->later,
        "Also run the command on offline hosts that return within this time, 1h to 30d"));
    std::ranges::copy(add_file_options(verb, *options), std::back_inserter(of_new_run));
    std::ranges::copy(add_rolling_options(verb, *options), std::back_inserter(of_new_run));
    std::ranges::copy(add_process_options(verb, *options), std::back_inserter(of_new_run));
    CLI::Option* const results = verb.add_option("--results", options->results,
                                                 "Show the results of the earlier run with this id")
                                     ->type_name("ID")
                                     ->check(run_value_mistake);
    CLI::Option* const stop =
        verb.add_option("--stop", options->stop,
                        "Stop the earlier run with this id on all hosts, or on the hosts of --to")
            ->type_name("ID")
            ->check(run_value_mistake)
            ->excludes(results);
    CLI::Option* const list =
        verb.add_flag("--list", options->lists, "List the runs that this host has started")
            ->excludes(results)
            ->excludes(stop);
    add_json_flag(verb, options->is_json)->description("Print one JSON object per line");
    // Not with excludes(), which would repeat these three in the help of every other option.
    on_run(verb, options,
           [&globals, &verb, of_new_run, results, stop, list](const RunOptions& chosen) {
               for (const CLI::Option* const mode : {results, stop, list})
                   for (const CLI::Option* const option : of_new_run)
                       if (mode->count() > 0 && option->count() > 0)
                           throw CLI::ExcludesError(mode->get_name(), option->get_name());
               run_on_hosts(globals, chosen, selection_tail(globals.words, verb));
           });
}

}  // namespace hearsay::client
