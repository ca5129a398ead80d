#include <fcntl.h>
#include <stdio_ext.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <cstdio>
#include <optional>

#include "addons/duties/duty.h"
#include "api/json/reader.h"
#include "api/json/writer.h"
#include "cli/exec/exec.h"
#include "cli/exec/member_changes.h"
#include "cli/exec/once_events.h"
#include "cli/exec/worker.h"
#include "cli/shared/arguments.h"
#include "cli/shared/sending.h"
#include "cli/shared/visit.h"
#include "cli/shared/waiting.h"
#include "cli/verbs.h"
#include "client/handle.h"
#include "config/handlers/handlers.h"
#include "crypto/ids.h"
#include "os/process/program.h"
#include "os/signals.h"
#include "platform/fields.h"
#include "platform/missing.h"

namespace hearsay::client {
namespace {

using Clock = std::chrono::steady_clock;

// Then they are confirmed: an eighth of what the daemon sends unconfirmed, so that it never waits.
constexpr std::size_t kPrintedMax = 1024;
// Bytes. With one more line they fit a write that a pipe takes whole or not at all, so a durable
// subscriber that is ended while the pipe is full has cut no line.
constexpr std::size_t kUnwrittenMax = PIPE_BUF / 2;
// A consumer such as `head` discards what it has read ahead. So a pipe gets one message at a time,
// and one more at a time for each so many that it has had.
constexpr std::size_t kPipedPerStep = 64;
constexpr int kSlowConsumerMs = 10;
constexpr int kFlushMs = 2000;  // less than os::defer_termination() allows

struct SubscribeOptions {
    std::vector<std::string> topics;
    std::uint64_t count = 0;  // 0: no end
    std::string timeout;
    bool is_json = false;
    bool is_raw = false;
    bool is_lines = false;
    std::string since;
    bool is_unordered = false;
    bool reconnects = false;
    std::string follow;  // "true" without a name, as CLI11 gives it

    bool follows() const { return !follow.empty(); }
    bool is_durable() const { return follows() && follow != "true"; }
    std::optional<std::string> exec;
    std::size_t exec_jobs = 0;  // 0: the default
    std::string exec_timeout;   // empty: the default
    std::string once;           // as `follow`
    std::optional<std::string> group;
    std::optional<std::string> queue;
    std::uint32_t attempts = 0;   // 0: the daemon's default
    std::string confirm_timeout;  // empty: the default
    std::string grace;
    std::string cut_off_wait;
    int final_exit_code = 0;

    bool is_worker() const { return group || queue; }
    // Messages and events run in their order. The jobs of a worker have none.
    std::size_t jobs() const { return exec_jobs != 0 ? exec_jobs : is_worker() ? 4 : 1; }
    Subscription subscription() const {
        if (is_durable()) return Subscription::durable;
        return follows() ? Subscription::following : Subscription::plain;
    }
};

std::string_view payload_of(const hearsay_item& item) {
    return {static_cast<const char*>(item.payload), item.payload_size};
}

// The daemon has escaped its members as this command does, so they are copied.
void print_message_json(const hearsay_item& item) {
    const std::string_view members = item.line;
    const std::string_view payload = payload_of(item);
    std::string line = R"({"schema":1)";
    line.reserve(members.size() + payload.size() + 64);
    ObjectScanner scanner(members);
    for (std::string_view key, value; scanner.next(key, value);)
        if (key != "event" && key != "size") (line += ',').append(key.data() - 1, value.end());
    if (is_utf8(payload))
        append_json_string(line += R"(,"payload":)", payload);
    else
        append_json_string(line += R"(,"payload_base64":)", crypto::base64(bytes_of(payload)));
    line += "}\n";
    std::fwrite(line.data(), 1, line.size(), stdout);
}

void print_message(const hearsay_item& item, const SubscribeOptions& options,
                   const Painter& paint) {
    const std::string_view payload = payload_of(item);
    if (options.is_json) return print_message_json(item);
    if (options.is_raw || options.is_lines) {
        std::fwrite(payload.data(), 1, payload.size(), stdout);
        if (options.is_lines) std::fputc('\n', stdout);
        return;
    }
    const std::string name =
        *item.label == '\0' ? std::string(item.publisher).substr(0, 16) : printable(item.label);
    // Before the payload, which could imitate it.
    const char* const mark = flag_at(item.line, "sealed") ? "(sealed) " : "";
    std::printf("%s %s%s %s %s%s\n", paint(Color::dim, clock_text(item.created)).c_str(), mark,
                paint(Color::bold, name).c_str(),
                paint(Color::green, printable(item.topic)).c_str(), printable(payload).c_str(),
                item.repeat != 0 ? " (may be a repeat)" : "");
}

void print_missing_json(const hearsay_item& item) {
    Json object{{"schema", 1}, {"event", item.event}, {"missed", item.missed}};
    if (item.kind == HEARSAY_GAP)
        object["reason"] = json_text(json_member(item.line, "reason")).value_or("");
    print_json_line(object);
}

// What the other member of an event is to it.
std::string word_for_other(std::string_view event) {
    return event == "duplicate_name" ? "the other is" : "says";
}

void print_event(const hearsay_item& item, const SubscribeOptions& options, const Painter& paint) {
    const Json event = Json::parse(item.line, nullptr, false);
    if (options.is_json) return print_json_line(with_schema(event));
    const auto text = [&](const char* key) {
        const auto found = event.find(key);
        return found == event.end() || !found->is_string() ? std::string()
                                                           : found->get<std::string>();
    };
    std::string line =
        paint(Color::dim, clock_text(text("at"))) + " " + paint(Color::bold, printable(item.event));
    const std::string label = label_of(event);
    const std::string who = label.empty() ? text("member").substr(0, 16) : label;
    if (!who.empty()) line += " " + who;
    if (!text("address").empty()) line += " at " + text("address");
    if (!text("text").empty()) line += ": " + printable(text("text"));
    const std::string by = text("by_label").empty() ? text("by").substr(0, 16) : text("by_label");
    if (!by.empty()) line += " (" + word_for_other(item.event) + " " + printable(by) + ")";
    std::printf("%s\n", line.c_str());
}

ExecOptions exec_options(const SubscribeOptions& options) {
    ExecOptions chosen{split_words("--exec", *options.exec), options.jobs()};
    chosen.final_exit_code = options.final_exit_code;
    if (!options.exec_timeout.empty())
        chosen.timeout = duration_argument("--exec-timeout", options.exec_timeout);
    return chosen;
}

Milliseconds confirm_timeout(const SubscribeOptions& options) {
    if (options.confirm_timeout.empty()) return std::chrono::seconds(30);
    const Milliseconds timeout = duration_argument("--confirm-timeout", options.confirm_timeout);
    if (timeout < std::chrono::seconds(1) || timeout > std::chrono::hours(1))
        throw CLI::ValidationError(
            "--confirm-timeout", printable(options.confirm_timeout) + " is out of range; 1s to 1h");
    return timeout;
}

// Returns whether standard output is a pipe. One of a single page is writable only when it is
// empty, so poll() can wait for that.
bool shrink_output_pipe() {
    fcntl(STDOUT_FILENO, F_SETPIPE_SZ, PIPE_BUF);
    return fcntl(STDOUT_FILENO, F_GETPIPE_SZ) > 0;
}

// Waits until the pipe's other end has read everything. If it closes first, this command ends as by
// a write to it.
void await_consumer(Client& client) {
    pollfd output{STDOUT_FILENO, POLLOUT, 0};
    int timeout_ms = kSlowConsumerMs;
    for (int unread = 0; ioctl(STDOUT_FILENO, FIONREAD, &unread) == 0 && unread > 0;) {
        if (has_gone(output)) {
            raise(SIGPIPE);
            throw Stop{kExitRefused, kCannotWrite};
        }
        if (output.revents != 0) poll(nullptr, 0, 1);  // the pipe has more than one page
        if (poll(&output, 1, timeout_ms) != 0) continue;
        send_confirmations(client);
        timeout_ms = -1;
    }
}

// Prints what comes until there was enough or the time is over.
void print_each(Visit& visit, const SubscribeOptions& options, const ListenLimits& limits,
                const Painter& paint, MemberChanges& members) {
    std::uint64_t seen = 0;
    bool has_gap = false;
    std::vector<std::string> printed;  // and not confirmed
    const bool is_piped = options.is_durable() && shrink_output_pipe();
    const auto confirm_printed = [&](Client& client) {
        if (std::fflush(stdout) != 0) throw Stop{kExitRefused, kCannotWrite};
        if (is_piped && options.follows()) await_consumer(client);  // also for a gap
        for (const std::string& id : std::exchange(printed, {})) client.confirm(id);
    };
    const auto has_room = [&] {
        return printed.size() < kPrintedMax &&
               (!is_piped || printed.size() <= seen / kPipedPerStep) &&
               (!options.is_durable() || __fpending(stdout) < kUnwrittenMax);
    };
    if (options.is_durable()) os::defer_termination();
    while ((options.count == 0 || seen < options.count) && os::deferred_signal() == 0) {
        const auto item = visit.use([&](Client& client) {
            auto ready = has_room() ? members.next(client) : std::nullopt;
            if (ready) return ready;
            confirm_printed(client);  // before waiting, not for each line of a burst
            if (options.follows()) ready = client.next(0);  // tells the daemon
            if (ready || os::deferred_signal() != 0) return ready;
            wait_for_daemon(client, earlier(wait_ms(limits.end), members.wait_ms()));
            return members.next(client);
        });
        if (!item && limits.end && Clock::now() >= *limits.end) break;
        if (!item) continue;
        if (item->kind == HEARSAY_LAGGED || item->kind == HEARSAY_GAP) {
            has_gap |= is_real_gap(*item);
            options.is_json ? print_missing_json(*item) : platform::print_missing(*item);
            continue;
        }
        const bool is_message = item->kind == HEARSAY_MESSAGE;
        is_message ? print_message(*item, options, paint) : print_event(*item, options, paint);
        if (std::ferror(stdout) != 0) throw Stop{kExitRefused, kCannotWrite};
        if (options.follows() && is_message) printed.emplace_back(item->id);
        ++seen;
    }
    visit.use(confirm_printed);
    if (const int signal = os::deferred_signal()) throw Stop{os::kExitBySignal + signal, ""};
    if (options.follows()) visit.use([](Client& client) { client.confirm(); });
    if (seen < options.count) throw too_few(seen, options.count, options.timeout);
    if (has_gap) throw had_gaps();
}

// For a durable subscriber that ends early. If the daemon does not answer, the last messages come
// again, as after a crash.
void flush_confirmations(Client& client) {
    client.set_reconnect(false);
    client.set_timeout(kFlushMs);
    const auto end = Clock::now() + Milliseconds(kFlushMs);
    try {
        do {
            send_confirmations(client);  // as many as the socket has room for
            client.version();  // a daemon that finds the connection closed may not read them
        } while (client.get()->following.has_finished(1) && Clock::now() < end);
    } catch (const Error&) {
    }
}

std::optional<Clock::time_point> end_of_timeout(const SubscribeOptions& options) {
    if (options.timeout.empty()) return std::nullopt;
    return Clock::now() + duration_argument("--timeout", options.timeout);
}

void listen(Visit& visit, const SubscribeOptions& options, const Globals& globals,
            MemberChanges members = {}) {
    const ListenLimits limits{options.count, end_of_timeout(options), options.timeout};
    IdleNotice idle(globals.socket, options.queue.value_or(""));
    if (options.is_worker())
        return run_for_jobs(visit, exec_options(options), limits, confirm_timeout(options), idle);
    std::optional<OnceEvents> once;
    if (!options.once.empty())
        once.emplace(globals.socket, options.once == "true" ? "" : options.once,
                     exec_options(options).words);
    try {
        if (options.exec)
            run_for_each(visit, exec_options(options), limits, options.subscription(),
                         once ? &*once : nullptr, members);
        else
            print_each(visit, options, limits, globals.paint, members);
    } catch (const Stop&) {
        if (options.is_durable()) flush_confirmations(visit.client());
        // Also if the output has failed, whose reader has probably got the same signal.
        if (const int signal = os::deferred_signal()) os::die_of_signal(signal);
        throw;
    }
}

void add_stream_options(CLI::App& verb, SubscribeOptions& options) {
    CLI::Option* const json = add_json_flag(verb, options.is_json);
    json->description("Print one JSON object per line");
    verb.add_option("--count", options.count, "Exit after N messages, jobs or events")
        ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{1} << 53))
        ->type_name("N");
    add_duration(verb, "--timeout", options.timeout,
                 "Exit after this time; the exit code is 1 if --count was not reached");
    add_reconnect_flag(verb, options.reconnects);
    CLI::Option* const exec =
        verb.add_option(
                "--exec", options.exec,
                "Run this command for each message, job or event, which it reads from standard "
                "input. Put the command and its arguments in one pair of quotes, behind the "
                "topics; no shell is used")
            ->type_name("COMMAND")
            ->excludes(json);
    verb.add_option("--exec-jobs", options.exec_jobs,
                    "Run at most N commands at once (default: 1, or 4 for a worker)")
        ->check(CLI::Range(1, 256))
        ->type_name("N")
        ->needs(exec);
    add_duration(verb, "--exec-timeout", options.exec_timeout,
                 "Stop a command of --exec that runs for longer than this (default: 1h)")
        ->needs(exec);
}

// The id of a message, a duration, or a date and time. Views into `options`.
hearsay_subscribe_options subscribe_options(const SubscribeOptions& options) {
    hearsay_subscribe_options result{nullptr, 0, options.is_unordered ? HEARSAY_UNORDERED : 1};
    const std::string& since = options.since;
    if (since.empty()) return result;
    const auto slash = since.find('/');
    const bool is_date = slash <= 4 && std::ranges::count(since, '/') == 2;
    if (slash == std::string::npos || is_date) {
        const auto ms = ago_argument("--since", since).count();
        result.since_ms = static_cast<std::uint32_t>(std::clamp<std::int64_t>(ms, 1, UINT32_MAX));
        return result;
    }
    const std::string_view uid = std::string_view(since).substr(0, slash);
    const std::string_view index = std::string_view(since).substr(slash + 1);
    if (uid.size() != 32 || uid.find_first_not_of("0123456789abcdef") != std::string_view::npos ||
        index.empty() || index.size() > 9 ||
        index.find_first_not_of("0123456789") != std::string_view::npos)
        throw CLI::ValidationError(
            "--since",
            printable(since) +
                " is not a message id; give one as --json shows it, or a time such as 30s");
    result.since_id = since.c_str();
    return result;
}

hearsay_follow_options follow_options(const SubscribeOptions& options) {
    const hearsay_subscribe_options how = subscribe_options(options);
    if (how.since_id != nullptr)
        throw CLI::ValidationError(
            "--follow",
            "remembers its position; with it, --since takes a time, at which a new name starts");
    return {options.follow == "true" ? nullptr : options.follow.c_str(), how.since_ms, how.ordered,
            1};
}

// It takes as many jobs as it can work on at once.
hearsay_group_options group_options(const SubscribeOptions& options) {
    const hearsay_subscribe_options how = subscribe_options(options);
    if (how.since_id != nullptr)
        throw CLI::ValidationError(
            options.queue ? "--queue" : "--group",
            "remembers its position; with it, --since takes a time, at which a new group starts");
    return {static_cast<std::uint32_t>(options.jobs()),
            static_cast<std::uint32_t>(confirm_timeout(options).count()), options.attempts,
            how.since_ms};
}

std::uint32_t lease_argument(const char* option, const std::string& text) {
    if (text.empty()) return 0;
    const Milliseconds time = duration_argument(option, text);
    if (time > config::kLeaseTimeMax)
        throw CLI::ValidationError(option, printable(text) + " is out of range; at most 30d");
    return static_cast<std::uint32_t>(time.count());
}

hearsay_queue_options worker_options(const SubscribeOptions& options) {
    const std::string& wait = options.cut_off_wait;
    // The library takes 0 for the default, so no wait is its shortest one.
    const std::uint32_t wait_ms_min = wait.empty() ? 0 : 1;
    return {0, group_options(options), lease_argument("--grace", options.grace),
            config::is_forever(wait)
                ? HEARSAY_FOREVER
                : std::max(lease_argument("--cut-off-wait", wait), wait_ms_min)};
}

// A worker whose host cannot tell yet whether the queue exists has no connection. It must not end
// with success if its time runs out like that, as the name may be mistyped.
void await_queue(Client& client, const SubscribeOptions& options) {
    const auto end = end_of_timeout(options);
    if (end && !client.is_connected() && client.get()->await_joined(end) != HEARSAY_OK)
        throw Stop{kExitRefused, "the queue " + printable(*options.queue) +
                                     " was not found within " + printable(options.timeout)};
}

void add_group_options(CLI::App& verb, SubscribeOptions& options) {
    const auto add_kind = [&](const char* name, auto& value, const char* help) {
        return verb.add_option(name, value, help)
            ->type_name("NAME")
            ->excludes("--follow")
            ->excludes("--ordered")
            ->excludes("--unordered");
    };
    add_kind(
        "--queue", options.queue,
        "Be a worker of the durable queue NAME, which keeps each job on disk until one worker "
        "has done it; needs --exec. The queue has to exist, and a TOPIC only filters its jobs");
    add_kind("--group", options.group,
             "Be a worker of the queue group NAME: each message goes to one worker, and waits in "
             "memory only for its lifetime; needs --exec")
        ->excludes("--queue");
    verb.add_option("--attempts", options.attempts,
                    "Mark a job as failed after N attempts (default: 35 with --queue, which takes "
                    "about a day; 5 with --group)")
        ->check(CLI::Range(1, 1000))
        ->type_name("N");
    add_duration(
        verb, "--confirm-timeout", options.confirm_timeout,
        "Give this worker's jobs to other workers if it hangs for this long (default: 30s)");
    add_duration(verb, "--grace", options.grace,
                 "If this host crashes or is cut off, wait this long before its running jobs start "
                 "on other hosts (default: 0s)")
        ->needs("--queue");
    add_duration(verb, "--cut-off-wait", options.cut_off_wait,
                 "After suddenly losing contact with most hosts, take only locally published "
                 "jobs for this long (default: 5min)")
        ->type_name("DURATION|forever")
        ->needs("--queue");
    verb.add_option(
            "--final-exit-code", options.final_exit_code,
            "Mark a job as failed, without another attempt, if its command exits with code N")
        ->check(CLI::Range(1, 255))
        ->type_name("N")
        ->needs("--exec");
}

void check(const SubscribeOptions& options) {
    if (!options.timeout.empty()) duration_argument("--timeout", options.timeout);
    if (!options.once.empty() && !duties::is_duty_name(options.once))
        throw CLI::ValidationError("--once", "a name has 1 to 64 letters a-z, digits and . _ - @");
    if (options.is_worker())
        worker_options(options);
    else if (options.final_exit_code != 0)
        throw CLI::RequiresError("--final-exit-code", "--group or --queue");
    else if (options.attempts != 0 || !options.confirm_timeout.empty())
        throw CLI::RequiresError(options.attempts != 0 ? "--attempts" : "--confirm-timeout",
                                 "--group or --queue");
    // What is written to a pipe may never be read, and a confirmed job is deleted.
    if (options.queue && !options.exec)
        throw CLI::ValidationError(
            "--queue needs --exec, since a worker deletes each job that it has done. To look at "
            "the jobs, run `hearsay queue show " +
            printable(shell_word(*options.queue)) + "`; to print and delete them, add --exec cat");
    if (options.group && !options.exec)
        throw CLI::ValidationError(
            "--group needs --exec, since a job that a worker has printed goes to no other. To look "
            "at the messages, leave --group out; to print and confirm the jobs, add --exec cat");
    if (!options.exec) return;
    // It may be there by the time it is needed, so this is no reason to end.
    if (const std::string why = os::why_not_run(exec_options(options).words.front()); !why.empty())
        std::fprintf(stderr, "hearsay: %s; unless that is fixed, this exits at the first message\n",
                     why.c_str());
}

}  // namespace

void add_subscribe(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<SubscribeOptions>();
    CLI::App& verb = *app.add_subcommand(
        "subscribe", "Print messages as they arrive, or work on the jobs of a queue");
    verb.add_option("TOPIC", options->topics,
                    "Topics to receive; * matches any characters, ? matches one (quote them). A "
                    "worker of a queue needs none");
    add_stream_options(verb, *options);
    CLI::Option* const raw =
        verb.add_flag("--raw", options->is_raw, "Print only the payloads, unchanged");
    verb.add_flag("--lines", options->is_lines, "Print each payload followed by a newline")
        ->excludes(raw)
        ->excludes("--exec");
    raw->excludes("--exec");
    add_duration(verb, "--since", options->since,
                 "First replay the stored messages that arrived after the message ID, within the "
                 "last DURATION, or since TIME")
        ->type_name("ID|DURATION|TIME");
    verb.add_flag("--ordered")
        ->description(
            "Deliver the messages of each publishing connection in the order in which it "
            "sent them (default). Messages of different connections, such as two `hearsay "
            "publish` commands, and durable messages are not ordered");
    verb.add_flag(
            "--unordered", options->is_unordered,
            "Deliver each message at once, without waiting for an earlier one that is missing")
        ->excludes("--ordered");
    verb.add_flag("--follow", options->follow,
                  "Resume after a daemon restart, with repeats only after a crash; "
                  "--follow=NAME also resumes after a restart of this command, and retries a "
                  "command of --exec until it succeeds")
        ->type_name("NAME");
    add_group_options(verb, *options);
    on_run(verb, options, [&globals](const SubscribeOptions& chosen) {
        if (chosen.topics.empty() && !chosen.queue) throw CLI::RequiredError("TOPIC");
        check(chosen);
        const hearsay_subscribe_options how = subscribe_options(chosen);
        Visit visit(globals);
        visit.client().set_reconnect(chosen.reconnects);
        const std::vector<std::string>& topics = chosen.topics;
        visit.use([&](Client& client) {
            if (chosen.queue)
                client.join_queue_with(*chosen.queue, topics, worker_options(chosen));
            else if (chosen.group)
                client.join_group(*chosen.group, topics, group_options(chosen));
            else if (chosen.follows())
                client.follow(topics, follow_options(chosen));
            else
                client.subscribe(topics, how);
        });
        if (chosen.queue) await_queue(visit.client(), chosen);
        if (const std::string text = platform::uncovered_text(visit.client()); !text.empty())
            std::fprintf(stderr, "hearsay: %s\n", text.c_str());
        listen(visit, chosen, globals);
    });

    auto event_options = std::make_shared<SubscribeOptions>();
    CLI::App& events =
        *app.add_subcommand("events", "Print joins, failures and link changes as they happen");
    add_stream_options(events, *event_options);
    events
        .add_flag("--once", event_options->once,
                  "For each event, run the command on only one of the hosts that have the same "
                  "command, or the same --once=NAME")
        ->type_name("NAME")
        ->needs("--exec");
    on_run(events, event_options, [&globals](const SubscribeOptions& chosen) {
        check(chosen);
        Visit visit(globals);
        visit.client().set_reconnect(chosen.reconnects);
        // With --once, the other hosts have handled what this one has missed.
        const bool tracks = chosen.reconnects && chosen.once.empty();
        MemberChanges members = tracks ? MemberChanges(globals, visit) : MemberChanges();
        visit.use([](Client& client) { client.events(); });
        listen(visit, chosen, globals, std::move(members));
    });
}

}  // namespace hearsay::client
