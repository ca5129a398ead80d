#include "cli/run/session.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <optional>

#include "api/kept.h"
#include "api/runs.h"
#include "api/status.h"
#include "base/utf8.h"
#include "cli/run/live_output.h"
#include "cli/run/tally.h"
#include "cli/shared/grant_hint.h"
#include "cli/shared/sending.h"
#include "cli/shared/standard_input.h"
#include "config/text/hint.h"
#include "crypto/ids.h"
#include "os/signals.h"

namespace hearsay::client {
namespace {

volatile sig_atomic_t run_signal = 0;

// Without SA_RESTART: a second one ends the wait for an answer at the terminal.
void note_run_signals(bool is_live) {
    const auto note = [](int number) { run_signal = number; };
    os::on_signals({SIGINT, SIGTERM}, note);
    // With `| head`, a run that is half done would end without a word.
    if (is_live) os::on_signals({SIGPIPE}, note);
    struct sigaction inherited {};
    sigaction(SIGHUP, nullptr, &inherited);
    if (inherited.sa_handler != SIG_IGN) os::on_signals({SIGHUP}, note);  // else under nohup
}

bool wants_run_stopped() {
    if (run_signal != SIGINT || isatty(STDIN_FILENO) == 0 || isatty(STDERR_FILENO) == 0)
        return false;
    std::fputs("Stop it on all hosts too? [y/N] ", stderr);
    std::array<char, 64> typed{};
    return read(STDIN_FILENO, typed.data(), typed.size()) > 0 &&
           (typed[0] == 'y' || typed[0] == 'Y');
}

bool can_redraw_line() {
    const char* const terminal = std::getenv("TERM");
    return isatty(STDERR_FILENO) != 0 &&
           (terminal == nullptr || std::string_view(terminal) != "dumb");
}

void print_run_host(const std::string& id, const hearsay_run_host& host, const Json& details) {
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
        line["output_base64"] = crypto::base64(bytes_of(output));
    line.update(details);
    print_json_line(line);
    std::fflush(stdout);
}

class RunSession {
public:
    RunSession(const Globals& globals, const RunRequest& request)
        : globals_(globals), request_(request), visit_(globals), live_(request.is_json) {}

    void attend() {
        note_run_signals(request_.is_live);
        visit_.use([&](Client& client) { open(client); });
        visit_.use([&](Client& client) { drive(client); });
        live_.finish();
        print_summary();
        warn_of_late_input();
        tell_next_steps();
        judge();
    }

private:
    bool is_new() const { return !request_.command.empty(); }
    bool is_sealed() const { return request_.plan.sealed != 0; }

    // Before the run, the pipe of a slow parent or of ssh could not be told from an idle one.
    void warn_of_late_input() const {
        if (is_new() && !request_.sends_input && is_input_waiting())
            warn_once("the command got no input; add --stdin to send it this standard input");
    }

    // The library refuses only after it has selected hosts, which would be listed as silent.
    void require_network() {
        if (visit_.ask<api::NetworkState>().network) return;
        const std::string command = "`" + config::hint::sudo() + "hearsay network ";
        throw Stop{kExitRefused, "this host is in no network yet: run " + command +
                                     "create NAME` or " + command + "join`"};
    }

    void open(Client& client) {
        if (is_new()) {
            require_network();
            hearsay_run_plan plan = request_.plan;
            plan.on_output = request_.is_live ? LiveOutput::on_output : nullptr;
            plan.context = &live_;
            id_ = request_.needs
                      ? client.run_with_files(request_.command, HostSelection::or_all(request_.to),
                                              plan, *request_.needs)
                      : client.run_planned(request_.command, HostSelection::or_all(request_.to),
                                           plan);
            live_.set_run(id_);
            return;
        }
        id_ = request_.id;
        is_known_ =
            !visit_.ask<api::Kept>({{"message", id_}}).messages.empty() || is_recorded(client);
        if (!is_known_ && is_sealed() && request_.to.empty())
            throw Stop{kExitUsage,
                       "this host has no record of the run, so --sealed needs the same --to; "
                       "without both, all hosts are asked"};
        is_sealed() ? client.run_results_sealed(id_, request_.to)
                    : client.run_results(id_, request_.to);
    }

    // Any other error comes again when the run is looked up.
    bool is_recorded(Client& client) const {
        const std::string request = Json{{"op", api::Runs::kOperation}, {"run", id_}}.dump();
        return hearsay_request(client.get(), request.c_str(), nullptr) == HEARSAY_OK;
    }

    void drive(Client& client) try {
        // A signal while it was being prepared comes before any host was told to start.
        if (request_.stops || (is_new() && run_signal != 0)) client.run_stop();
        follow(client);
        if (!is_new() || !wants_run_stopped()) return;
        run_signal = 0;
        client.run_stop();
        follow(client);
    } catch (const Error& error) {
        // What has begun goes on, so the user needs what is known of it, and its id.
        if (tally_.size() == 0 && !is_new()) throw;
        failure_ = visit_.stop_for(error);
    }

    // Until all are accounted for, or a signal has come.
    void follow(Client& client) {
        const bool shows_progress = !request_.is_json && !request_.is_live && can_redraw_line();
        const auto name_at = std::chrono::steady_clock::now() + std::chrono::seconds(1);
        while (true) {
            const auto host = client.run_next(run_signal == 0 ? 100 : 0);
            if (host && host->host == nullptr) break;
            if (host) note(*host, Json::parse(client.run_details()));
            // A terminal that hangs up takes any later message with it.
            const bool names_run = is_new() && !is_named_ &&
                                   std::chrono::steady_clock::now() >= name_at &&
                                   !request_.is_json && isatty(STDERR_FILENO) != 0;
            if (names_run)
                std::fprintf(stderr, "%shearsay: this is run %s\n",
                             shows_progress ? "\r\033[K" : "", id_.c_str());
            is_named_ |= names_run;
            if (shows_progress && (host || names_run))
                std::fprintf(stderr, "\r%s\033[K", tally_.progress().c_str());
            if (!host && run_signal != 0) break;  // only now it is known where it was told to start
        }
        if (shows_progress) std::fputs("\r\033[K", stderr);
    }

    void note(const hearsay_run_host& host, const Json& details) {
        tally_.note(host, details);
        if (api::from_word<RunState>(host.status) != RunState::running) live_.finish(host.host);
        if (request_.is_json && host.is_over != 0) print_run_host(id_, host, details);
    }

    void print_summary() const {
        if (request_.is_json)
            print_json_line({{"schema", 1},
                             {"event", "ran"},
                             {"run", id_},
                             {"hosts", tally_.size()},
                             {"ok", tally_.with({RunState::ok}).size()},
                             {"running", tally_.going_on()}});
        else if (request_.is_live)  // standard output has the command's lines alone
            std::fputs(tally_.text({}).c_str(), stderr);
        else
            std::fputs(tally_.text(globals_.paint).c_str(), stdout);
        std::fflush(stdout);
    }

    // With what else finds its hosts if this host has no record of it.
    std::string id_to_type() const {
        constexpr std::size_t kWordsMax = 16;  // more would make the hint unreadable
        const auto is_filter = [](const std::string& word) {
            return word.starts_with('&') || word.starts_with('!');
        };
        if (id_.find('/') != std::string::npos || request_.to.size() > kWordsMax ||
            std::ranges::any_of(request_.to, is_filter))
            return id_;
        std::string text = id_;
        for (const std::string& word : request_.to) text += " --to " + shell_word(word);
        return is_sealed() ? text + " --sealed" : text;
    }

    // An earlier run may have been queued by another host, and the daemon may be gone by now.
    std::string sender() try {
        return is_new() && !failure_ ? visit_.ask("key").value("node", "KEY") : "KEY";
    } catch (const Stop&) {
        return "KEY";
    }

    void tell_next_steps() {
        advise(tally_.notes());
        if (const auto hosts = tally_.without_grant(); !hosts.empty())
            advise(run_grant_hint(hosts, sender()));
        const bool is_open =
            !tally_.going_on().empty() || !tally_.with({RunState::later, RunState::lost}).empty();
        if (!is_open && request_.plan.options.later_ms == 0 && run_signal == 0 && !failure_) return;
        const std::string id = id_to_type();
        advise("hearsay: to see results: hearsay run --results " + id +
               "\nhearsay: to stop it:     hearsay run --stop " + id + "\n");
    }

    void judge() const {
        if (run_signal == SIGHUP) os::die_of_signal(SIGHUP);  // which systemd takes for a clean end
        if (run_signal == SIGPIPE) os::die_of_signal(SIGPIPE);
        if (failure_) throw Stop{failure_->exit_code, failure_->text};
        if (run_signal != 0) throw Stop{128 + run_signal, ""};
        if (tally_.size() == 0)
            throw Stop{kExitRefused, request_.to.empty()
                                         ? "this run has no target hosts"
                                         : "no host matches " + all_of(request_.to)};
        if (!is_new() && !is_known_ &&
            tally_.with({RunState::ok, RunState::failed, RunState::running, RunState::lost})
                .empty())
            throw Stop{kExitRefused, "no host that has answered knows the run " + id_ +
                                         "; `hearsay run --list` shows those of this host"};
        // Without a record, a host that is off may have been told to start.
        const bool is_unsure =
            !tally_.with({RunState::lost, RunState::silent, RunState::later}).empty() ||
            (!is_known_ && !tally_.with({RunState::off}).empty());
        if (request_.stops ? is_unsure : tally_.with({RunState::ok}).size() < tally_.size())
            throw Stop{kExitRefused, ""};
    }

    const Globals& globals_;
    const RunRequest& request_;
    Visit visit_;
    LiveOutput live_;
    RunTally tally_;
    std::string id_;
    bool is_known_ = false;  // an earlier run, by its record or its queued order
    bool is_named_ = false;
    std::optional<Stop> failure_;
};

}  // namespace

void attend_run(const Globals& globals, const RunRequest& request) {
    RunSession(globals, request).attend();
}

}  // namespace hearsay::client
