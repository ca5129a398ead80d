#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <optional>
#include <sstream>
#include <tuple>

#include "base/utf8.h"
#include "cli/shared/arguments.h"
#include "cli/shared/sending.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "client/json_scan.h"
#include "client/run_protocol.h"
#include "os/signals.h"

namespace hearsay::client {
namespace {

struct RunOptions {
    std::vector<std::string> command;
    std::vector<std::string> to;
    std::string later;
    std::string timeout;
    std::uint32_t at_once = 0;
    std::string results;
    std::string stop;
    bool is_sealed = false;
    bool is_json = false;
};

// What hosts have said so far, and how that is shown.
class RunTally {
public:
    void note(const hearsay_run_host& host) {
        hosts_[host.host] = {
            host.label,
            {host.status, host.why, host.exit_code, "", {host.output, host.output_size}}};
    }

    std::size_t size() const { return hosts_.size(); }
    std::vector<std::string> with(std::initializer_list<std::string_view> statuses) const {
        std::vector<std::string> labels;
        for (const auto& [id, host] : hosts_)
            if (std::ranges::count(statuses, host.second.status) > 0) labels.push_back(host.first);
        std::ranges::sort(labels, is_before);
        return labels;
    }

    std::string progress() const {
        return std::to_string(with({"ok"}).size()) + " of " + std::to_string(size()) + " done, " +
               std::to_string(with({"failed"}).size()) + " failed, " +
               std::to_string(with({"running"}).size()) + " running";
    }

    // What went wrong stands last, where it is seen.
    std::string text(const Painter& paint) const {
        std::string outputs;
        std::string failures;
        for (const auto& [labels, report] : groups()) {
            const std::string names =
                all_of(labels) +
                (labels.size() > 1 ? " (" + std::to_string(labels.size()) + " hosts)" : "");
            const std::string head =
                paint(report.status == "ok" ? Color::green : Color::red, names) + ": " +
                (report.exit_code < 0 ? printable(report.why)
                                      : "exit " + std::to_string(report.exit_code));
            const std::vector<std::string> lines = lines_of(report.output);
            if (report.status != "ok")
                failures += head + (lines.empty() ? "" : ", \"" + lines.back() + "\"") + "\n";
            if (report.status != "ok" && lines.size() < 2) continue;
            outputs += head + "\n";
            for (const std::string& line : lines) outputs += "  " + line + "\n";
        }
        const auto name = [&](const char* what, std::initializer_list<std::string_view> statuses) {
            const std::vector<std::string> labels = with(statuses);
            if (!labels.empty())
                failures += paint(Color::yellow, what) + ": " + all_of(labels) + "\n";
        };
        name("goes on", {"running"});
        name("went away, may have run it", {"lost"});
        name("not run", {"skipped", "waiting"});
        name("does not allow it", {"refused"});
        name("too old for it, upgrade hearsay", {"too_old"});
        name("silent", {"silent", "asked"});
        name("off", {"off"});
        name("off, will run it", {"later"});
        return outputs + failures;
    }

    // What hosts say beyond an exit code: that they have killed background processes.
    void tell_notes() const {
        for (const auto& [labels, report] : groups()) {
            const std::string plain = "ended with " + std::to_string(report.exit_code);
            if (report.exit_code >= 0 && report.why.size() > plain.size())
                advise("hearsay: " + some_of(labels) + ": " + printable(report.why) + "\n");
        }
    }

    // Why hosts have refused, where they say so.
    void tell_refusals() const {
        std::map<std::string, std::vector<std::string>> labels_by_reason;
        for (const auto& [id, host] : hosts_)
            if (host.second.status == "refused" && !host.second.why.empty())
                labels_by_reason[host.second.why].push_back(host.first);
        for (auto& [why, labels] : labels_by_reason) {
            std::ranges::sort(labels, is_before);
            advise("hearsay: " + some_of(labels) + ": " + printable(why) + "\n");
        }
    }

private:
    // bench7 before bench12.
    static bool is_before(const std::string& a, const std::string& b) {
        return strverscmp(a.c_str(), b.c_str()) < 0;
    }

    // Safe for a terminal. Tabs part columns, and harm none.
    static std::vector<std::string> lines_of(const std::string& output) {
        std::vector<std::string> lines;
        std::istringstream text(output.substr(0, output.find_last_not_of("\r\n") + 1));
        for (std::string line; std::getline(text, line);) {
            std::istringstream cells(line.substr(0, line.find_last_not_of('\r') + 1));
            std::string& shown = lines.emplace_back();
            for (std::string cell; std::getline(cells, cell, '\t');)
                shown += printable(cell) + (cells.eof() ? "" : "\t");
        }
        return lines;
    }

    using Group = std::pair<std::vector<std::string>, RunReport>;
    // Of those where it has ended, the largest first.
    std::vector<Group> groups() const {
        std::vector<Group> all;
        for (const auto& [id, host] : hosts_) {
            if (host.second.status != "ok" && host.second.status != "failed") continue;
            auto same = std::ranges::find(all, host.second, &Group::second);
            if (same == all.end()) same = all.insert(same, Group{{}, host.second});
            same->first.insert(std::ranges::upper_bound(same->first, host.first, is_before),
                               host.first);
        }
        std::ranges::sort(all, [](const Group& a, const Group& b) {
            return a.first.size() != b.first.size() ? a.first.size() > b.first.size()
                                                    : is_before(a.first[0], b.first[0]);
        });
        return all;
    }

    std::map<std::string, std::pair<std::string, RunReport>> hosts_;  // label and report, by key
};

volatile sig_atomic_t run_signal = 0;

// Without SA_RESTART: a second one ends the wait for an answer at the terminal.
void note_run_signals() {
    os::on_signals({SIGINT, SIGTERM}, [](int number) { run_signal = number; });
}

bool wants_run_stopped() {
    if (run_signal != SIGINT || isatty(STDIN_FILENO) == 0 || isatty(STDERR_FILENO) == 0)
        return false;
    std::fputs("Stop it on all hosts too? [y/N] ", stderr);
    std::array<char, 64> typed{};
    return read(STDIN_FILENO, typed.data(), typed.size()) > 0 &&
           (typed[0] == 'y' || typed[0] == 'Y');
}

void print_run_host(const std::string& id, const hearsay_run_host& host) {
    Json line{{"schema", 1},
              {"event", "result"},
              {"run", id},
              {"host", host.host},
              {"label", host.label},
              {"status", host.status},
              {"exit", host.exit_code < 0 ? Json() : Json(host.exit_code)},
              {"why", host.why}};
    const std::string_view output(host.output, host.output_size);
    if (is_utf8(output))
        line["output"] = output;
    else
        line["output_base64"] = base64(output);
    print_json_line(line);
    std::fflush(stdout);
}

// Until all are accounted for, or a signal has come.
void follow_run(Client& client, const std::string& id, bool is_json, RunTally& tally) {
    const char* const terminal = std::getenv("TERM");
    const bool is_live = !is_json && isatty(STDERR_FILENO) != 0 &&
                         (terminal == nullptr || std::string_view(terminal) != "dumb");
    while (true) {
        const auto host = client.run_next(run_signal == 0 ? 100 : 0);
        if (!host && run_signal != 0) break;  // only now it is known where it was told to start
        if (!host) continue;
        if (host->host == nullptr) break;
        tally.note(*host);
        if (is_json && host->is_over != 0) print_run_host(id, *host);
        if (is_live) std::fprintf(stderr, "\r%s\033[K", tally.progress().c_str());
    }
    if (is_live) std::fputs("\r\033[K", stderr);
}

std::uint32_t run_time_ms(const char* option, const std::string& text, const char* least,
                          const char* most) {
    if (text.empty()) return 0;
    const Milliseconds time = duration_argument(option, text);
    if (time < duration_argument(option, least) || time > duration_argument(option, most))
        throw CLI::ValidationError(option,
                                   printable(text) + " is out of bounds; " + least + " to " + most);
    return static_cast<std::uint32_t>(time.count());
}

void check_run_command(const std::vector<std::string>& words) {
    if (words.empty() || words[0].empty())
        throw Stop{kExitUsage, "a command is needed: hearsay run -- uptime"};
    const char* const signs = words[0].starts_with('/') ? "|;&<>$" : " |;&<>$";
    if (words.size() == 1 && words[0].find_first_of(signs) != std::string::npos)
        throw Stop{kExitUsage, "there is no shell to read that; with one: hearsay run -- sh -c " +
                                   shell_word(words[0])};
}

void tell_next_steps(const RunOptions& options, std::string id, const RunTally& tally) {
    if (id.find('/') == std::string::npos) {  // one that is kept knows for whom it is, and how
        for (const std::string& word : options.to) id += " --to " + shell_word(word);
        if (options.is_sealed) id += " --sealed";
    }
    std::fflush(stdout);
    tally.tell_notes();
    tally.tell_refusals();
    if (!tally.with({"refused"}).empty())
        std::fputs(
            "hearsay: a host allows it in /etc/hearsay/handlers.d/run.toml: man hearsay-handlers\n",
            stderr);
    if (!options.later.empty() || !tally.with({"running", "later", "lost"}).empty())
        std::fprintf(stderr,
                     "hearsay: how it went: hearsay run --results %s\nhearsay: to end it:   "
                     "hearsay run --stop %s\n",
                     id.c_str(), id.c_str());
}

// Starts the run, or looks up the one with this id. Returns its id.
std::string open_run(Client& client, const RunOptions& options, const std::string& id,
                     const hearsay_run_options& chosen) {
    if (id.empty())
        return options.is_sealed ? client.run_sealed(options.command, options.to, chosen)
                                 : client.run(options.command, options.to, chosen);
    if (options.is_sealed)
        client.run_results_sealed(id, options.to);
    else
        client.run_results(id, options.to);
    return id;
}

void run_on_hosts(const Globals& globals, const RunOptions& options) {
    std::string id = options.results + options.stop;
    if (id.empty()) check_run_command(options.command);
    if (id.empty()) check_recipients(options.is_sealed, options.to);
    if (id.empty() && !options.is_sealed && options.command.back() == "--sealed")
        warn_once("this is sent in plain text: behind --, --sealed belongs to the command");
    const hearsay_run_options chosen{
        nullptr, 0, run_time_ms("--timeout", options.timeout, "1s", "1d"),
        run_time_ms("--later", options.later, "1h", "30d"), options.at_once};
    RunTally tally;
    bool is_known = id.empty();
    Visit visit(globals);
    note_run_signals();
    is_known = is_known || !visit.ask("kept", {{"message", id}}).at("kept").empty();
    if (!is_known && options.is_sealed && options.to.empty())
        throw Stop{kExitUsage,
                   "this run is not kept here, so --sealed needs its --to again; without "
                   "either, all hosts are asked for it"};
    id = visit.use([&](Client& client) { return open_run(client, options, id, chosen); });
    std::optional<Stop> denial;
    visit.use([&](Client& client) {
        try {
            if (!options.stop.empty()) client.run_stop();
            follow_run(client, id, options.is_json, tally);
            if (options.command.empty() || !wants_run_stopped()) return;
            run_signal = 0;
            client.run_stop();
            follow_run(client, id, options.is_json, tally);
        } catch (const Error& error) {
            // What has begun goes on, so the user needs what is known of it, and its id.
            if (error.code() != HEARSAY_REFUSED || tally.size() == 0) throw;
            denial = visit.stop_for(error);
        }
    });
    const std::size_t well = tally.with({"ok"}).size();
    if (options.is_json)
        print_json_line({{"schema", 1},
                         {"event", "ran"},
                         {"run", id},
                         {"hosts", tally.size()},
                         {"ok", well},
                         {"running", tally.with({"running"})}});
    else
        std::fputs(tally.text(globals.paint).c_str(), stdout);
    tell_next_steps(options, id, tally);
    if (denial) throw Stop{denial->exit_code, denial->text};
    if (run_signal != 0) throw Stop{128 + run_signal, ""};
    if (tally.size() == 0) throw Stop{kExitRefused, "no host is meant by " + all_of(options.to)};
    if (!is_known && tally.with({"ok", "failed", "running", "lost"}).empty())
        throw Stop{kExitRefused, "no host that has answered knows the run " + id +
                                     "; `hearsay kept` shows those that wait"};
    if (options.stop.empty() ? well < tally.size() : !tally.with({"lost", "silent"}).empty())
        throw Stop{kExitRefused, ""};
}

}  // namespace

void add_run(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<RunOptions>();
    CLI::App& verb =
        *app.add_subcommand("run", "Run a command on all hosts, or some, and report each result");
    CLI::Option* const command =
        add_command(verb, "COMMAND", options->command,
                    "The program and its arguments, without a shell; must come last");
    add_to_option(verb, options->to);
    add_sealed_flag(verb, options->is_sealed);
    CLI::Option* const later =
        add_duration(verb, "--later", options->later,
                     "Offline hosts run it if they return within this time: 1h to 30d")
            ->needs(command);
    verb.add_option("--at-once", options->at_once,
                    "Rolling: N hosts at a time; stops at the first failure")
        ->check(CLI::Range(1, 100'000))
        ->type_name("N")
        ->needs(command)
        ->excludes(later);
    add_duration(verb, "--timeout", options->timeout,
                 "End it after this time (what each host allows)")
        ->needs(command);
    CLI::Option* const results =
        verb.add_option("--results", options->results, "Show the results of an earlier run")
            ->type_name("ID")
            ->excludes(command);
    verb.add_option("--stop", options->stop, "End an earlier run everywhere")
        ->type_name("ID")
        ->excludes(command)
        ->excludes(results);
    add_json_flag(verb, options->is_json)->description("One JSON object a line, for programs");
    on_run(verb, options, [&globals](const RunOptions& chosen) { run_on_hosts(globals, chosen); });
}

}  // namespace hearsay::client
