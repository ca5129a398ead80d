#include <algorithm>
#include <cstdio>
#include <optional>
#include <set>
#include <sstream>
#include <thread>

#include "api/json/reader.h"
#include "api/names.h"
#include "cli/shared/arguments.h"
#include "cli/shared/recipients.h"
#include "cli/shared/sending.h"
#include "cli/shared/visit.h"
#include "cli/shared/waiting.h"
#include "cli/verbs.h"
#include "client/reconnect.h"
#include "config/text/hint.h"
#include "os/process/hangup.h"

namespace hearsay::client {
namespace {

struct AskOptions {
    std::string topic;
    std::string question;
    std::vector<std::string> to;
    std::vector<std::string> headers;
    std::string timeout = "10s";
    bool is_for_one = false;
    bool may_retry = false;
    bool waits_for_responder = false;
    bool is_sealed = false;
    bool is_raw = false;
    bool is_json = false;
    bool is_dry_run = false;
};

std::uint32_t patience_ms(const AskOptions& options) {
    const Milliseconds timeout = duration_argument("--timeout", options.timeout);
    if (timeout < Milliseconds(100) || timeout > std::chrono::hours(1))
        throw CLI::ValidationError("--timeout",
                                   printable(options.timeout) + " is out of range; 100ms to 1h");
    return static_cast<std::uint32_t>(timeout.count());
}

// Whether a request that has certainly not been started is to be sent again, after a pause.
bool may_ask_again(const AskOptions& options, const Deadline& deadline) {
    return options.waits_for_responder && poll_ms(deadline) > Reconnect::kPauseMs;
}

std::string host_of(const hearsay_item& item) {
    return *item.label == '\0' ? std::string(item.publisher).substr(0, 16) : item.label;
}

std::string_view said_in(const hearsay_item& item) {
    return {static_cast<const char*>(item.payload), item.payload_size};
}

// Each line behind the name of its host, so that answers can be sorted, searched and cut.
std::string lines_behind(const std::string& head, std::string_view said) {
    std::string text;
    std::istringstream lines{std::string(said)};
    for (std::string line; std::getline(lines, line);) {
        if (line.ends_with('\r')) line.pop_back();
        text += head;
        // Tabs part columns, and harm no terminal.
        std::istringstream cells(line);
        std::string cell;
        for (bool is_first = true; std::getline(cells, cell, '\t'); is_first = false)
            text += (is_first ? " " : "\t") + printable(cell);
        text += '\n';
    }
    return text.empty() ? head + "\n" : text;
}

// Who has not simply answered.
struct Others {
    std::vector<std::string> failed;
    std::vector<std::string> silent;
    std::vector<std::string> gone;
    std::vector<std::string> away;     // before they were asked
    std::vector<std::string> without;  // a program that answers
    bool has_failed_away = false;      // of `away`; a clean leave is no failure
};

void tell_hosts(const char* what, const std::string& names) {
    if (!names.empty()) std::fprintf(stderr, "hearsay: %s %s\n", what, names.c_str());
}

Json object_of(const hearsay_item& item) {
    Json object{{"schema", 1}};
    object.update(Json::parse(item.line, nullptr, false));
    object.erase("size");
    return object;
}

void show_answer(const hearsay_item& item, const Client& client, const Globals& globals,
                 const AskOptions& options, Others& others) {
    const std::string status = item.event;
    const std::string host = host_of(item);
    if (options.is_json) {
        Json answer = object_of(item);
        answer["retryable"] = client.is_retryable();
        if (status != "ok") answer["status_code"] = static_cast<int>(client.status_code());
        // Unlike the line, the library's headers lack the one that carries the status code.
        if (answer.contains("headers")) answer["headers"] = Json::parse(client.headers());
        add_payload(answer, said_in(item));
        print_json_line(answer);
    } else if (status == "ok" && options.is_raw) {
        std::fwrite(item.payload, 1, item.payload_size, stdout);
    } else if (status == "ok") {
        const std::string head = globals.paint(Color::bold, printable(host)) + ":";
        std::fputs(lines_behind(head, said_in(item)).c_str(), stdout);
    } else if (status == "error") {
        std::fflush(stdout);
        std::string head = "hearsay: " + printable(host) + " says error";
        if (const StatusCode code = client.status_code();
            code != StatusCode::unknown && !client.is_retryable())
            head += std::string(" ") + status_name(code);
        std::fputs(lines_behind(head + ":", said_in(item)).c_str(), stderr);
    }
    if (status == "error") others.failed.push_back(host);
    if (status == "silent") others.silent.push_back(host);
    if (status == "gone") {
        const auto state = json_text(json_member(item.line, "state"));
        state ? others.away.push_back(host + " (" + *state + ")") : others.gone.push_back(host);
        others.has_failed_away |= state && *state != "left";
    }
    if (status == "nobody") others.without.push_back(host);
}

void wait_for_answer(Client& client) try { wait_for_daemon(client, -1); } catch (const Stop&) {
    if (!os::has_detached()) throw;  // else the output that has gone is no longer needed
}

// Until all are accounted for. Returns the keys of the hosts that have answered well, or
// nullopt if the request is to be sent again.
std::optional<std::set<std::string>> collect(Visit& visit, const Globals& globals,
                                             const AskOptions& options, const Deadline& deadline,
                                             Others& others) {
    const std::size_t host_count = visit.client().reached();
    std::set<std::string> answered;
    while (true) {
        const auto item = visit.use([&](Client& client) {
            auto ready = client.next(0);
            if (ready) return ready;
            std::fflush(stdout);  // before waiting, not for each of many that come at once
            wait_for_answer(client);
            return client.next(0);
        });
        if (!item) continue;
        if (item->kind == HEARSAY_ANSWER) {
            if (visit.client().is_retryable() && may_ask_again(options, deadline))
                return std::nullopt;
            if (std::string_view(item->event) == "ok") answered.insert(item->publisher);
            show_answer(*item, visit.client(), globals, options, others);
        }
        if (item->kind != HEARSAY_ASKED) continue;
        ListScanner left(json_member(item->line, "left"));
        for (std::string_view label; left.next(label);)
            others.away.push_back(json_text(label).value_or("") + " (left)");
        if (options.is_json) {
            Json end = object_of(*item);
            end["hosts"] = host_count;
            end["too_old"] = Json::array();  // a documented key
            print_json_line(end);
        }
        std::fflush(stdout);
        return answered;
    }
}

Stop nobody_answers(const std::string& topic) {
    return {kExitRefused, "nobody answers " + printable(topic) +
                              "; to start a responder, run on any host: hearsay answer " +
                              shell_word(topic) + " --exec COMMAND"};
}

// Returns nullopt if the request is to be sent again.
std::optional<Visit> reach_daemon(const Globals& globals, const AskOptions& options,
                                  const Deadline& deadline) try {
    std::optional<Visit> visit(std::in_place, globals);
    // A daemon that stops may close a new connection unread, which would leave the request in
    // doubt.
    if (options.waits_for_responder) visit->ask("ping");
    return visit;
} catch (const Stop&) {
    if (!may_ask_again(options, deadline)) throw;
    return std::nullopt;
}

// Returns false if the request is to be sent again.
bool ask_once(Visit& visit, const Globals& globals, const AskOptions& options,
              const std::string& question, const Deadline& deadline) {
    const std::uint32_t timeout_ms =
        options.waits_for_responder ? static_cast<std::uint32_t>(std::max(poll_ms(deadline), 1))
                                    : patience_ms(options);
    const std::string& topic = options.topic;
    set_headers(visit, options.headers);
    Client& client = visit.client();
    // A run or a transfer goes on when its asker is gone.
    if (!api::is_service_topic(topic)) {
        client.set_cancel_on_close();
        os::detach_on_hangup();  // nobody has decided to stop the commands halfway
    }
    try {
        if (options.is_for_one)
            client.ask_one(topic, question, HostSelection::or_all(options.to), timeout_ms,
                           (options.may_retry ? HEARSAY_ASK_RETRY : 0) |
                               (options.is_sealed ? HEARSAY_ASK_SEALED : 0) |
                               (options.waits_for_responder ? HEARSAY_ASK_WAIT_FOR_RESPONDER : 0));
        else if (options.is_sealed)
            client.ask_sealed(topic, question, options.to, timeout_ms);
        else
            client.ask(topic, question, HostSelection::or_all(options.to), timeout_ms);
    } catch (const Error& error) {
        if (error.is_retryable() && may_ask_again(options, deadline)) return false;
        // With a selection the daemon's words say more.
        if (error.name() == "no_responders" && options.to.empty()) throw nobody_answers(topic);
        throw visit.stop_for(error);
    }
    const std::size_t host_count = client.reached();
    Others others;
    const auto answered = collect(visit, globals, options, deadline, others);
    if (!answered) return false;
    if (!others.away.empty())
        tell_hosts("offline, so not asked:", all_of(others.away) + "; to remove a retired host: " +
                                                 config::hint::sudo() + "hearsay forget HOST");
    tell_hosts("failed or left before replying:", all_of(others.gone));
    tell_hosts(("silent for " + options.timeout + ":").c_str(), all_of(others.silent));
    const bool is_complete = others.failed.empty() && others.silent.empty() && others.gone.empty();
    if (answered->empty() && is_complete) {
        if (host_count == 0) throw Stop{kExitRefused, "no live host matches " + all_of(options.to)};
        throw nobody_answers(topic);
    }
    tell_hosts(("nobody answers " + printable(topic) + " on").c_str(), some_of(others.without));
    if (!is_complete || others.has_failed_away) throw Stop{kExitRefused, ""};
    if (!options.is_for_one && !(others.without.empty() && others.away.empty()))
        require_named_hosts(visit, options.to, *answered);
    return true;
}

void ask(const Globals& globals, const AskOptions& options) {
    const auto timeout_ms = static_cast<int>(patience_ms(options));
    check_recipients(options.is_sealed, options.to);
    refuse_host_as_operand(globals, options.topic, options.question, options.to);
    if (options.is_dry_run) {
        Visit visit(globals);
        return print_selection(
            visit, options.is_sealed ? keys_of(resolve_recipients(visit, options.to)) : options.to,
            options.is_json);
    }
    const std::string question = typed_payload(options.question);
    const Deadline deadline = deadline_in(timeout_ms);
    while (true) {
        auto visit = reach_daemon(globals, options, deadline);
        if (visit && ask_once(*visit, globals, options, question, deadline)) return;
        std::this_thread::sleep_for(std::chrono::milliseconds(Reconnect::kPauseMs));
    }
}

}  // namespace

void add_ask(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<AskOptions>();
    CLI::App& verb =
        *app.add_subcommand("ask", "Send a request to all hosts, or some, and show each reply");
    verb.add_option("TOPIC", options->topic, "Topic of the request, 1 to 255 bytes")->required();
    verb.add_option("TEXT", options->question,
                    "Payload of the request, at most 1 MiB; - reads it from standard input");
    add_to_option(verb, options->to);
    add_dry_run_flag(verb, options->is_dry_run);
    add_sealed_flag(verb, options->is_sealed);
    CLI::Option* const one = verb.add_flag(
        "--one", options->is_for_one, "Send the request to only one responder, chosen by load");
    verb.add_flag("--retry", options->may_retry,
                  "Try another responder even if the first may have started, so the request may "
                  "run twice")
        ->needs(one);
    verb.add_flag("--wait-for-responder", options->waits_for_responder,
                  "Wait within the timeout for a responder, and for this host's daemon, instead of "
                  "failing at once")
        ->needs(one);
    add_header_option(verb, options->headers);
    add_duration(verb, "--timeout", options->timeout, "Wait this long for replies (default: 10s)");
    CLI::Option* const json =
        add_json_flag(verb, options->is_json)->description("Print one JSON object per line");
    verb.add_flag("--raw", options->is_raw,
                  "Print only the bytes of each reply, without the host's name or a newline")
        ->excludes(json);
    on_run(verb, options, [&globals](const AskOptions& chosen) { ask(globals, chosen); });
}

}  // namespace hearsay::client
