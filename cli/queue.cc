// `queue`: its verbs, and those of them that change something.
#include <algorithm>
#include <cstdio>
#include <set>
#include <thread>

#include "api/queues.h"
#include "cli/backup/queue_settings.h"
#include "cli/queue_views.h"
#include "cli/shared/arguments.h"
#include "cli/shared/sending.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "client/handle.h"
#include "config/queue_options.h"

namespace hearsay::client {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t kJobIdsPerRequest = 1000;  // of 43 bytes, in a line of 64 KiB
constexpr Milliseconds kRetirePause{200};
constexpr std::chrono::seconds kProgressPause{5};

struct QueueOptions : QueueView {
    std::vector<std::string> topics;
    std::vector<std::string> jobs;
    std::vector<std::string> holders;
    bool has_automatic_holders = false;
    std::string since;
    api::QueueChanges settings;
    std::string publisher;
    bool is_now = false;
    bool stops = false;
    bool is_sure = false;
    bool is_undo = false;
    std::string timeout;
};

std::string jobs_text(std::uint64_t count) {
    return std::to_string(count) + (count == 1 ? " job" : " jobs");
}

struct ChangedJobs {
    std::uint64_t count = 0;
    std::uint64_t running = 0;  // among them
    std::uint64_t delayed = 0;  // that a retry has left alone

    void add(const Json& reply) {
        count += reply.value("count", std::uint64_t{0});
        running += reply.value("running", std::uint64_t{0});
        delayed += reply.value("delayed", std::uint64_t{0});
    }
};

// Scripts read standard output, so it keeps its one line.
void tell_changed(const QueueOptions& options, const ChangedJobs& changed, const char* done) {
    if (options.is_json) {
        Json told{{"count", changed.count}, {"changed", changed.count > 0}};
        if (changed.running > 0) told["running"] = changed.running;
        if (changed.delayed > 0) told["delayed"] = changed.delayed;
        return print_json(told);
    }
    std::printf("%s %s.\n", done, jobs_text(changed.count).c_str());
    std::fflush(stdout);
    const std::string name = printable(options.queue);
    if (changed.running > 0)
        advise("Workers had " + jobs_text(changed.running) +
               (options.stops ? ", and are told to stop.\n"
                              : ". A job that has not started is recalled, and one that has will "
                                "run on; `hearsay queue cancel " +
                                    name + " --stop ID` ends that.\n"));
    if (changed.delayed > 0)
        advise(jobs_text(changed.delayed) +
               " will be tried again after a pause; `hearsay queue retry " + name +
               " --now` skips it.\n");
}

void advise_of_overlap(Visit& visit, const QueueOptions& options, const ChangedJobs& changed) {
    if (changed.running == 0) return;
    const api::Queue queue = find_queue(visit, options.queue);
    if (queue.is_keyed)
        advise("The next job of the same key does not wait for a cancelled one to end.\n");
    if (queue.max_running > 0)
        advise("A cancelled job no longer counts towards --max-running, even while it runs.\n");
}

// Returns the number that api::QueueSetting describes, for a size, a duration or a rate.
std::uint64_t setting_argument(const api::QueueSetting& setting, const std::string& text) {
    const std::string option = config::option_of(setting);
    if (setting.kind == api::QueueSetting::Kind::duration) {
        const Duration time = text == "never" ? Milliseconds{} : duration_argument(option, text);
        return static_cast<std::uint64_t>(time.count());
    }
    if (setting.kind == api::QueueSetting::Kind::rate) {
        const auto per_day = config::parse_job_rate(text);
        if (per_day && *per_day <= setting.max) return *per_day;
        const auto error = per_day ? config::UnitError::too_large : per_day.error();
        throw CLI::ValidationError(
            option, printable(text) + " " + std::string(config::job_rate_problem(error)));
    }
    const auto bytes = config::parse_size(text);
    if (!bytes)
        throw CLI::ValidationError(option, printable(text) + " is not a size, such as 500MiB");
    if (const std::string doubt = config::point_doubt(text); !doubt.empty())
        throw CLI::ValidationError(option, printable(doubt));
    return *bytes;
}

Json settings_of(const QueueOptions& options) {
    Json request = queue_request(options.queue, options.settings);
    if (!options.topics.empty()) request["topics"] = options.topics;
    if (!options.holders.empty() || options.has_automatic_holders)
        request["holders"] = options.holders;
    return request;
}

// Returns what an operator has chosen for the queue, or null if there is no such queue.
Json definition_of(Visit& visit, const std::string& name) {
    const std::vector<api::Queue> queues = visit.ask<api::Queues>().queues;
    const auto queue = std::ranges::find(queues, name, &api::Queue::name);
    if (queue == queues.end()) return {};
    std::set<std::string> holders;
    if (queue->has_named_holders)
        for (const api::QueueHolder& holder : queue->holders) holders.insert(holder.id);
    return Json::array({queue_request(name, api::changes_between({}, *queue)), queue->topics,
                        queue->is_paused, holders});
}

// With --json, prints what `change` returns, and whether the queue is different afterwards.
void change_queue(const Globals& globals, const QueueOptions& options, const auto& change) {
    Visit visit(globals);
    const Json before = options.is_json ? definition_of(visit, options.queue) : Json();
    Json reply = change(visit);
    if (!options.is_json) return;
    reply["changed"] = definition_of(visit, options.queue) != before;
    print_json(reply);
}

void create_queue(const Globals& globals, const QueueOptions& options) {
    Json request = settings_of(options);
    if (!options.since.empty())
        request["since"] = seconds_in(ago_argument("--since", options.since));
    change_queue(globals, options,
                 [&](Visit& visit) { return visit.ask("queue.create", request); });
}

// A daemon of 0.6.0 refuses the key "force", and does without it what the key allows.
Json ask_forced(Visit& visit, const char* op, const Json& request) try {
    Json forced = request;
    forced["force"] = true;
    return visit.ask(op, forced);
} catch (const Stop&) {
    if (visit.client().last_code() != "bad_request") throw;
    return visit.ask(op, request);
}

void set_queue(const Globals& globals, const QueueOptions& options) {
    const Json request = settings_of(options);
    if (request.size() == 1)
        throw Stop{kExitUsage,
                   "nothing to set: give patterns, or an option of `hearsay queue set --help`"};
    change_queue(globals, options, [&](Visit& visit) {
        return options.is_sure ? ask_forced(visit, "queue.set", request)
                               : visit.ask("queue.set", request);
    });
}

void set_paused(const Globals& globals, const QueueOptions& options, bool is_paused) {
    change_queue(globals, options, [&](Visit& visit) {
        visit.ask(is_paused ? "queue.pause" : "queue.resume", {{"queue", options.queue}});
        return Json{{"paused", is_paused}};
    });
    if (!options.is_json)
        std::puts(is_paused ? "Paused. Running jobs finish, and new ones wait." : "Resumed.");
}

void pause_queue(const Globals& globals, const QueueOptions& options) {
    set_paused(globals, options, true);
}

void resume_queue(const Globals& globals, const QueueOptions& options) {
    set_paused(globals, options, false);
}

void release_jobs(const Globals& globals, const QueueOptions& options) {
    Json reply = Visit(globals).ask("queue.release",
                                    {{"queue", options.queue}, {"member", options.publisher}});
    reply["changed"] = true;  // a repeated release lasts longer
    if (options.is_json) return print_json(reply);
    std::printf(
        "Its jobs will run when they are due. For those that have failed already: `hearsay queue "
        "retry %s`.\n",
        printable(options.queue).c_str());
}

// The daemon refuses to delete jobs, but one of 0.6.0 would do it.
Json delete_if_empty(Visit& visit, const std::string& name) {
    try {
        return visit.ask("queue.delete", {{"queue", name}, {"force", false}});
    } catch (const Stop&) {
        if (visit.client().last_code() != "bad_request") throw;
    }
    if (!visit.ask<api::QueueJobs>({{"queue", name}, {"limit", 1}}).jobs.empty())
        throw Stop{kExitRefused, printable(name) + " has jobs; to delete them too, add --yes"};
    return visit.ask("queue.delete", {{"queue", name}});
}

void delete_queue(const Globals& globals, const QueueOptions& options) {
    change_queue(globals, options, [&](Visit& visit) {
        return options.is_sure ? ask_forced(visit, "queue.delete", {{"queue", options.queue}})
                               : delete_if_empty(visit, options.queue);
    });
}

// The library calls this every two seconds of a long change. The visit's own connection waits for
// the result, so a second one asks.
void show_progress(const Globals& globals, Visit& visit, const std::string& queue) {
    visit.client().get()->on_held = [&globals, &queue,
                                     tell_at = Clock::now()](const std::string&) mutable {
        if (Clock::now() < tell_at) return;
        tell_at = Clock::now() + kProgressPause;
        try {
            Visit second(globals);
            if (const auto count = find_queue(second, queue).changed_so_far)
                advise(jobs_text(*count) +
                       " so far; this goes on even if you interrupt the command...\n");
        } catch (const Stop&) {
            return;  // the change itself will say what has gone wrong
        }
    };
}

std::vector<std::vector<std::string>> in_requests(const std::vector<std::string>& ids) {
    std::vector<std::vector<std::string>> parts;
    for (const std::string& id : ids) {
        if (parts.empty() || parts.back().size() == kJobIdsPerRequest) parts.emplace_back();
        parts.back().push_back(id);
    }
    return parts;
}

// A job that is known to have ended is no slip: workers go on while an operator types.
void refuse_unknown_ids(Visit& visit, const std::string& queue,
                        const std::vector<std::string>& ids) try {
    std::set<std::string> open;
    for (const std::vector<std::string>& part : in_requests(ids))
        for (api::QueueJob& job :
             visit.ask<api::QueueJobs>({{"queue", queue}, {"messages", part}}).jobs)
            open.insert(std::move(job.id));
    for (const std::string& id : ids) {
        try {
            if (!open.contains(id)) visit.ask("queue.jobs", {{"queue", queue}, {"message", id}});
        } catch (Stop& stop) {
            if (visit.client().last_code() == "no_such_message" &&
                Json::parse(visit.client().get()->reply).value("outcome", "unknown") != "unknown")
                continue;
            stop.text.insert(0, printable(id).append(": "));
            throw;
        }
    }
} catch (Stop& stop) {
    stop.text.insert(0, "nothing was changed: ");
    throw;
}

// Without ids the operation is for all jobs that it applies to.
void change_jobs(const Globals& globals, const QueueOptions& options, const char* op,
                 const char* done) {
    std::vector<std::string> ids = options.jobs;
    std::ranges::sort(ids);
    ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
    Visit visit(globals);
    if (options.job_id) ids = {find_job(visit, options)};
    if (ids.size() > 1) refuse_unknown_ids(visit, options.queue, ids);
    Json request{{"queue", options.queue}};
    if (options.job_key) request["with_key"] = *options.job_key;
    if (options.is_now) request["now"] = true;
    if (options.stops) request["stop"] = true;
    show_progress(globals, visit, options.queue);
    ChangedJobs changed;
    if (ids.empty()) changed.add(visit.ask(op, request));
    for (const std::vector<std::string>& part : in_requests(ids)) {
        request["messages"] = part;
        changed.add(visit.ask(op, request));
    }
    tell_changed(options, changed, done);
    advise_of_overlap(visit, options, changed);
    if (options.job_key && changed.count == 0)
        throw Stop{kExitRefused, "no job with this key was changed; `hearsay queue show " +
                                     printable(options.queue) + "` lists the keys"};
    if (changed.count >= ids.size()) return;
    const std::string rest = jobs_text(ids.size() - changed.count);
    if (options.stops)
        return advise("Not in the queue: " + rest +
                      ". A worker that still runs one is told to stop.\n");
    const bool keeps_delays = std::string_view(op) == "queue.retry" && !options.is_now;
    throw Stop{kExitRefused,
               "nothing was changed for " + rest + "; see `hearsay queue show " +
                   printable(options.queue) + "`" +
                   (keeps_delays ? ". Only --now starts a job before its --delay is over" : "")};
}

void retry_jobs(const Globals& globals, const QueueOptions& options) {
    change_jobs(globals, options, "queue.retry", "Retrying");
}

void cancel_jobs(const Globals& globals, const QueueOptions& options) {
    if (options.jobs.empty() && !options.job_id && !options.job_key) throw CLI::RequiredError("ID");
    change_jobs(globals, options, "queue.cancel", "Cancelled");
}

void purge_queue(const Globals& globals, const QueueOptions& options) {
    if (!options.is_sure)
        throw Stop{kExitRefused, "this deletes all " +
                                     (options.state.empty() ? "" : options.state + " ") +
                                     "jobs of " + printable(options.queue) +
                                     " for good; to confirm, run it again with --yes"};
    Json request{{"queue", options.queue}};
    if (!options.state.empty()) request["state"] = options.state;
    ChangedJobs changed;
    Visit visit(globals);
    show_progress(globals, visit, options.queue);
    changed.add(visit.ask("queue.purge", request));
    tell_changed(options, changed, "Deleted");
    advise_of_overlap(visit, options, changed);
}

void retire_host(const Globals& globals, const QueueOptions& options) {
    const auto end = options.timeout.empty()
                         ? Clock::time_point::max()
                         : Clock::now() + duration_argument("--timeout", options.timeout);
    Visit visit(globals);
    const bool was_retired = visit.ask<api::Queues>().is_retired;
    for (auto tell_at = Clock::now();; std::this_thread::sleep_for(kRetirePause)) {
        const auto left =
            visit.ask("queue.retire", {{"on", !options.is_undo}}).at("jobs").get<std::uint64_t>();
        if (left == 0 || options.is_undo) break;
        if (Clock::now() >= end)
            throw Stop{kExitRefused, "this host may not go yet: it is still handing over " +
                                         jobs_text(left) + "; run this again"};
        if (Clock::now() < tell_at) continue;
        advise("Handing over " + jobs_text(left) + "...\n");
        tell_at = Clock::now() + kProgressPause;
    }
    if (options.is_json)
        return print_json(
            {{"retired", !options.is_undo}, {"changed", was_retired == options.is_undo}});
    std::puts(options.is_undo ? "This host can hold queues again."
                              : "Other hosts have all jobs. This host may go once its workers and "
                                "publishers have stopped.");
}

void show_queue_or_job(const Globals& globals, const QueueOptions& options) {
    if (!options.job.empty() || options.job_id) return show_job(globals, options);
    if (options.is_raw) throw CLI::RequiresError("--raw", "ID");
    show_queue(globals, options);
}

void list_all_queues(const Globals& globals, const QueueOptions& options) {
    list_queues(globals, options.is_json);
}

struct QueueVerb {
    CLI::App& app;
    QueueOptions& options;

    QueueVerb& named() {
        app.add_option("NAME", options.queue, "Name of the queue")->required();
        return *this;
    }
    CLI::Option* add_state(const char* help) const {
        return app.add_option("--state", options.state, help)
            ->check(CLI::IsMember({"waiting", "running", "delayed", "failed"}))
            ->type_name("STATE");
    }
    // An unset variable of the shell must not turn one job into all.
    template <typename Ids>
    CLI::Option* add_ids(Ids& ids, const char* help) const {
        return app.add_option("ID", ids, help)->check([](const std::string& id) {
            return id.empty() ? "it is empty; give an id that `hearsay queue show` lists" : "";
        });
    }
    // Returns the option --job-id.
    CLI::Option* add_selectors(CLI::Option* ids, const char* id_help, const char* key_help) const {
        CLI::Option* const job_id =
            app.add_option("--job-id", options.job_id, id_help)
                ->check([](const std::string& id) { return id.empty() ? "it is empty" : ""; })
                ->type_name("ID")
                ->excludes(ids);
        app.add_option(
               "--topic", options.topic,
               "Topic of the job with that --job-id; needed if jobs on several topics have the id")
            ->type_name("TOPIC")
            ->needs(job_id);
        app.add_option("--job-key", options.job_key, key_help)
            ->check([](const std::string& key) { return key.empty() ? "it is empty" : ""; })
            ->type_name("KEY")
            ->excludes(ids, job_id);
        return job_id;
    }
};

QueueVerb add_queue_verb(CLI::App& verb, Globals& globals,
                         void (*run)(const Globals&, const QueueOptions&)) {
    auto options = std::make_shared<QueueOptions>();
    add_json_flag(verb, options->is_json);
    on_run(verb, options, [&globals, run](const QueueOptions& chosen) { run(globals, chosen); });
    return {verb, *options};
}

void add_show_options(const QueueVerb& verb) {
    CLI::Option* const id = verb.add_ids(
        verb.options.job, "Show only the job with this id, with its last error and its payload");
    CLI::Option* const job_id =
        verb.add_selectors(id, "Show only the job that was published with this --job-id",
                           "List only the jobs with this key");
    verb.add_state(
            "List only the jobs in this state. A job that has failed is delayed until its next "
            "attempt, and counts as failed only after its last one. Waiting jobs include the "
            "running ones")
        ->excludes(id, job_id);
    verb.app
        .add_option(
            "--limit", verb.options.limit,
            "List at most N jobs, N blocked keys and N keys with the most jobs (default: 20)")
        ->check(CLI::Range(std::uint64_t{0}, std::uint64_t{1} << 53))
        ->type_name("N")
        ->excludes(id, job_id);
    verb.app.add_flag("--raw", verb.options.is_raw, "Print only the job's payload, unchanged")
        ->excludes("--json");
}

void add_setting_option(const QueueVerb& verb, const api::QueueSetting& setting) {
    using Kind = api::QueueSetting::Kind;
    const std::string option = config::option_of(setting);
    const auto set = [&changes = verb.options.settings, &setting](std::uint64_t value) {
        changes[setting.name] = value;
    };
    const auto read = [set, &setting](const std::string& text) {
        set(setting_argument(setting, text));
    };
    if (setting.kind == Kind::flag)
        verb.app.add_flag_callback(
            option, [set] { set(1); }, setting.help);
    else if (setting.kind == Kind::count)
        verb.app.add_option_function<std::uint64_t>(option, set, setting.help)
            ->check(CLI::Range(setting.min, setting.max))
            ->type_name("N");
    else
        verb.app.add_option_function<std::string>(option, read, setting.help)
            ->type_name(setting.kind == Kind::size   ? "SIZE"
                        : setting.kind == Kind::rate ? "RATE"
                                                     : "DURATION");
}

// Adds the options that `create` and `set` share.
void add_definition_options(const QueueVerb& verb) {
    auto& [app, options] = verb;
    for (const api::QueueSetting& setting : api::kQueueSettings) add_setting_option(verb, setting);
    app.add_option("--holder", options.holders,
                   "Store the queue's jobs on HOST; repeat the option for up to 5 hosts (default: "
                   "chosen automatically)")
        ->type_name("HOST")
        ->delimiter(',')
        ->allow_extra_args(false);
    app.add_flag("--auto-holders", options.has_automatic_holders,
                 "Undo --holder: choose the hosts that store the jobs automatically")
        ->excludes("--holder");
}

void add_set_options(const QueueVerb& verb) {
    auto& [app, options] = verb;
    app.add_option("TOPIC", options.topics,
                   "Replace the queue's topics by these; * matches any characters (quote it)");
    add_definition_options(verb);
    app.add_flag("--yes", options.is_sure, "Confirm that the queue stops taking some topics");
}

void add_create_options(const QueueVerb& verb) {
    auto& [app, options] = verb;
    app.add_option("TOPIC", options.topics,
                   "Topics whose messages become jobs; * matches any characters (quote it)");
    add_duration(
        app, "--since", options.since,
        "Fill a new queue with the stored messages from this long ago, or from this time, onwards")
        ->type_name("DURATION|TIME");
    add_definition_options(verb);
}

}  // namespace

void add_queue(CLI::App& app, Globals& globals) {
    CLI::App& parent = *app.add_subcommand("queue", "Manage durable queues and their jobs");
    parent.require_subcommand(1);
    const char* const listing = "List durable queues, their workers and their backlog";
    add_queue_verb(*app.add_subcommand("queues", listing), globals, list_all_queues);
    const auto add = [&](const char* name, const char* help, auto run) {
        return add_queue_verb(*parent.add_subcommand(name, help), globals, run);
    };
    add("list", listing, list_all_queues);
    add_show_options(
        add("show", "Show a queue and its jobs, or one job", show_queue_or_job).named());
    add_create_options(
        add("create", "Create a queue, unless it exists with the same settings", create_queue)
            .named());
    add_set_options(add("set", "Replace a queue's topics, limits or holders", set_queue).named());
    add("pause", "Stop starting a queue's jobs; it still accepts new ones", pause_queue).named();
    add("resume", "Start the jobs of a paused queue again", resume_queue).named();
    const QueueVerb deleting = add("delete", "Delete a queue on all hosts", delete_queue).named();
    deleting.app.add_flag("--yes", deleting.options.is_sure,
                          "Confirm that the queue is deleted even if it has jobs");
    const QueueVerb retrying = add("retry", "Run failed jobs again", retry_jobs).named();
    retrying.add_selectors(
        retrying.add_ids(retrying.options.jobs,
                         "Ids of the jobs to run again, as `hearsay queue show` lists them "
                         "(default: all failed jobs)"),
        "Run the job again that was published with this --job-id",
        "Run the failed jobs with this key again");
    retrying.app.add_flag(
        "--now", retrying.options.is_now,
        "Also run the jobs that wait for their next attempt, and named jobs that have a --delay");
    const QueueVerb releasing =
        add("release", "Let the jobs of a banned host run", release_jobs).named();
    releasing.app
        .add_option("HOST", releasing.options.publisher, "Banned host that has published the jobs")
        ->required();
    const QueueVerb cancelling = add("cancel", "Delete jobs by id or by key", cancel_jobs).named();
    cancelling.add_selectors(
        cancelling.add_ids(cancelling.options.jobs,
                           "Ids of the jobs to delete, as `hearsay queue show` lists them"),
        "Delete the job that was published with this --job-id", "Delete all jobs with this key");
    cancelling.app.add_flag("--stop", cancelling.options.stops,
                            "Also end the command or handler of a cancelled job that is running");
    const QueueVerb purging = add("purge", "Delete all jobs of a queue", purge_queue).named();
    purging.add_state("Delete only the jobs in this state; waiting jobs include the running ones");
    purging.app.add_flag("--yes", purging.options.is_sure, "Confirm that the jobs are deleted");
    const QueueVerb retiring =
        add("retire", "Move this host's stored jobs to other hosts before it is decommissioned",
            retire_host);
    add_duration(retiring.app, "--timeout", retiring.options.timeout,
                 "Exit with code 1 if other hosts do not have all jobs within this time (default: "
                 "no limit)");
    retiring.app.add_flag("--undo", retiring.options.is_undo,
                          "End the retirement, so that this host may store jobs again");
}

}  // namespace hearsay::client
