#include "cli/queue_views.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "api/names.h"
#include "api/queues.h"
#include "cli/shared/incomplete.h"
#include "cli/shared/sending.h"
#include "config/text/timestamp.h"

namespace hearsay::client {
namespace {

constexpr std::uint64_t kJobsPerPage = 1000;  // the daemon's most

void print_detail(const char* name, const std::string& value) {
    if (!value.empty()) std::printf("%-10s %s\n", name, value.c_str());
}

std::string job_time_text(std::uint64_t unix_ms) {
    return unix_ms == 0
               ? ""
               : clock_text(config::time_text(static_cast<std::int64_t>(unix_ms)), "%F %T");
}

std::string holders_text(const api::Queue& queue) {
    std::vector<std::string> names;
    for (const api::QueueHolder& holder : queue.holders)
        names.push_back(holder.label + (holder.state == "ok" ? "" : " (" + holder.state + ")"));
    return all_of(names);
}

std::string workers_text(const api::Queue& queue) {
    std::vector<std::string> hosts;
    for (const api::GroupHost& host : queue.hosts)
        hosts.push_back(std::to_string(host.workers) + " on " + host.label);
    return hosts.empty() ? "none" : some_of(hosts);
}

std::string limits_text(const api::Queue& queue) {
    std::string text;
    const auto add = [&](const std::string& limit) { text += (text.empty() ? "" : ", ") + limit; };
    if (queue.is_keyed) add("keyed");
    if (queue.max_running > 0) add(std::to_string(queue.max_running) + " at once");
    if (queue.max_rate.per_day > 0) add(config::format_job_rate(queue.max_rate.per_day));
    return text;
}

std::string job_state_text(const api::QueueJob& job) {
    return job.lease ? "running" : printable(job.state);
}

std::string lease_text(const api::QueueLease& lease) {
    return "on " + printable(lease.host) +
           (lease.worker.empty() ? "" : " (" + printable(lease.worker) + ")") +
           (lease.since_ms == 0 ? "" : " since " + job_time_text(lease.since_ms));
}

void print_blocked(const api::Queue& queue, const api::BlockedKeys& blocked) {
    const std::string job = printable(queue.name) + " " + printable(blocked.id);
    const std::string key =
        blocked.key.empty() ? "a key" : "the key \"" + printable(blocked.key) + '"';
    print_detail(
        "Blocked",
        key + " waits behind a failed job" +
            (blocked.keys > 1 ? "; " + std::to_string(blocked.keys) + " keys are blocked" : ""));
    print_detail("To free it",
                 "`hearsay queue retry " + job + "`, or `hearsay queue cancel " + job + "`");
}

void print_queue_counts(const api::Queue& queue, const api::QueueCounts& counts) {
    print_detail(
        "Waiting",
        std::to_string(counts.waiting) +
            (queue.oldest_age ? ", the oldest for " + age_text(*queue.oldest_age) : std::string()));
    if (queue.running > 0) print_detail("Running", std::to_string(queue.running) + " of those");
    print_detail("Delayed", std::to_string(counts.delayed));
    print_detail("Failed", std::to_string(counts.failed));
    if (counts.blocked) print_blocked(queue, *counts.blocked);
    print_detail("Done", std::to_string(counts.done));
    if (queue.cancelled > 0)
        print_detail("Cancelled", std::to_string(queue.cancelled) + ", which count as done");
    print_detail("Size", std::to_string(counts.jobs()) + " of " + std::to_string(queue.max_jobs) +
                             " jobs, " + size_text(counts.bytes) + " of " +
                             size_text(queue.max_bytes));
    for (const auto& [cause, count] : counts.causes)
        print_detail("Cause", printable(cause) + " (" + std::to_string(count) + ")");
}

void print_queue(const api::Queue& queue) {
    print_detail("Queue", printable(queue.name));
    print_detail("Topics", all_of(queue.topics));
    if (queue.is_paused) print_detail("Paused", "until `hearsay queue resume`");
    if (queue.attempts > 0) print_detail("Attempts", std::to_string(queue.attempts));
    print_detail("Limits", limits_text(queue));
    if (queue.expires > Duration{})
        print_detail("Expires", "when empty and unused for " + age_text(queue.expires));
    print_detail("Withheld", printable(queue.withheld_here));
    print_detail("Workers", workers_text(queue));
    print_detail("Holders",
                 holders_text(queue) + (queue.has_named_holders ? "; chosen by name" : ""));
    if (queue.counts) print_queue_counts(queue, *queue.counts);
    if (queue.is_full) print_detail("Problem", "it is full, so publishers are refused");
    for (const api::QueueHolder& holder : queue.holders)
        if (!holder.problem.empty())
            print_detail("Problem", printable(holder.label + ": " + holder.problem));
    if (!queue.problem.empty() &&
        std::ranges::count(queue.holders, queue.problem, &api::QueueHolder::problem) == 0)
        print_detail("Problem", "this host: " + printable(queue.problem));
    if (queue.only_here > 0)
        print_detail("Only here",
                     std::to_string(queue.only_here) + ", with no copy on another host");
}

// `next` of the result says whether there are more than the limit.
api::QueueJobs jobs_of(Visit& visit, const QueueView& view) {
    api::QueueJobs all;
    Json request{{"queue", view.queue}};
    if (!view.state.empty()) request["state"] = view.state;
    if (view.job_key) request["with_key"] = *view.job_key;
    while (all.jobs.size() < view.limit) {
        request["limit"] = std::min<std::uint64_t>(view.limit - all.jobs.size(), kJobsPerPage);
        const auto page = visit.ask<api::QueueJobs>(request);
        all.jobs.insert(all.jobs.end(), page.jobs.begin(), page.jobs.end());
        request["after"] = all.next = page.next;
        if (page.next.empty()) break;
    }
    return all;
}

// nullopt: they are not known. The rest of the queue can be shown all the same.
std::optional<api::QueueKeys> ask_for_keys(Visit& visit, const api::Queue& queue,
                                           const QueueView& view) try {
    if (!queue.is_keyed || view.job_key || !view.state.empty() || view.limit == 0)
        return std::nullopt;
    return visit.ask<api::QueueKeys>(
        {{"queue", view.queue}, {"limit", std::min(view.limit, kJobsPerPage)}});
} catch (const Stop& stop) {
    if (stop.exit_code != kExitRefused) throw;
    advise("The keys are not shown: " + stop.text + ".\n");
    return std::nullopt;
}

void print_keys(const api::QueueKeys& listed, const Painter& paint) {
    Table table({"KEY", "JOBS", "STATE"});
    table.right_align(1);
    for (const api::QueueKey& key : listed.keys)
        table.row(
            {printable(key.key), std::to_string(key.jobs), key.is_blocked ? "blocked" : "ok"});
    if (!table.empty()) std::printf("\n%s", table.text(paint).c_str());
}

// A job that keeps failing is delayed for about a day before it counts as failed.
void tell_of_delayed_jobs(const api::Queue& queue) {
    if (!queue.counts || queue.counts->delayed == 0 || queue.counts->causes.empty()) return;
    advise("No job has failed for good. Jobs that will be tried again: hearsay queue show " +
           printable(queue.name) + " --state delayed\n");
}

void print_jobs(const api::QueueJobs& listed, bool is_keyed, const Painter& paint) {
    std::vector<std::string> heads{"ID", "TOPIC", "STATE", "ATTEMPTS", "PUBLISHED", "LAST ERROR"};
    if (is_keyed) heads.insert(heads.end() - 1, "KEY");
    Table table(heads);
    table.right_align(3);
    for (const api::QueueJob& job : listed.jobs) {
        std::vector<std::string> cells{
            printable(job.id),
            printable(job.topic),
            job_state_text(job),
            std::to_string(job.attempts),
            job_time_text(job.created_ms),
            printable(job.host.empty() ? job.error : job.host + ": " + job.error)};
        if (is_keyed)
            cells.insert(cells.end() - 1, job.job_key.empty() ? "-" : printable(job.job_key));
        table.row(std::move(cells));
    }
    if (!table.empty()) std::printf("\n%s", table.text(paint).c_str());
    const char* gap = "\n";
    for (const api::QueueJob& job : listed.jobs)
        if (job.lease)
            std::printf("%sRunning    %s %s\n", std::exchange(gap, ""), printable(job.id).c_str(),
                        lease_text(*job.lease).c_str());
    std::fflush(stdout);
    if (!listed.next.empty()) advise("There are more jobs: see --limit and --state.\n");
}

}  // namespace

api::Queue find_queue(Visit& visit, const std::string& name) {
    const auto reply = visit.ask<api::Queues>();
    const std::vector<api::Queue>& queues = reply.queues;
    const auto queue = std::ranges::find(queues, name, &api::Queue::name);
    if (queue == queues.end() && !reply.is_complete)
        throw Stop{kExitRefused,
                   "there is no queue " + printable(name) + " so far, but " + kNotSynced};
    if (queue == queues.end())
        throw Stop{kExitRefused, "there is no queue " + printable(name) + "; see `hearsay queues`"};
    return *queue;
}

void list_queues(const Globals& globals, bool is_json) {
    const auto reply = Visit(globals).ask<api::Queues>();
    if (is_json) return print_json(Json::parse(reply.json));
    tell_if_incomplete(reply.is_complete);
    std::vector<std::string> heads{"QUEUE",   "TOPICS", "WORKERS", "WAITING",
                                   "DELAYED", "FAILED", "OLDEST",  "HOLDERS"};
    // Scripts count the columns from the left.
    const bool has_limits = std::ranges::any_of(
        reply.queues, [](const api::Queue& one) { return !limits_text(one).empty(); });
    if (has_limits || std::ranges::any_of(reply.queues, [](const api::Queue& one) {
            return one.running + one.cancelled > 0;
        }))
        heads.insert(heads.end(), {"RUNNING", "CANCELLED"});
    if (has_limits) heads.emplace_back("LIMITS");
    Table table(heads);
    for (std::size_t column = 2; column < 7; ++column) table.right_align(column);
    for (const api::Queue& queue : reply.queues) {
        const auto count = [&](std::uint64_t api::QueueCounts::*which) {
            return queue.counts ? std::to_string(*queue.counts.*which) : "?";
        };
        std::vector<std::string> cells{printable(queue.name) + (queue.is_full ? " (full)" : "") +
                                           (queue.is_paused ? " (paused)" : ""),
                                       some_of(queue.topics),
                                       std::to_string(queue.workers),
                                       count(&api::QueueCounts::waiting),
                                       count(&api::QueueCounts::delayed),
                                       count(&api::QueueCounts::failed),
                                       queue.oldest_age ? age_text(*queue.oldest_age) : "-",
                                       holders_text(queue),
                                       std::to_string(queue.running),
                                       std::to_string(queue.cancelled),
                                       limits_text(queue).empty() ? "-" : limits_text(queue)};
        cells.resize(heads.size());
        table.row(std::move(cells));
    }
    std::fputs(table.empty() ? "" : table.text(globals.paint).c_str(), stdout);
    std::fflush(stdout);
    if (table.empty()) advise("There is no queue; `hearsay queue create NAME` makes one.\n");
    if (reply.is_retired)
        advise(
            "This host is retired, and holds no queue; `hearsay queue retire --undo` ends that.\n");
}

void show_queue(const Globals& globals, const QueueView& view) {
    Visit visit(globals);
    const api::Queue queue = find_queue(visit, view.queue);
    // First, so that it says who the holders are if none of them answers.
    if (!view.is_json) print_queue(queue);
    const api::QueueJobs listed = jobs_of(visit, view);
    const std::optional<api::QueueKeys> keys = ask_for_keys(visit, queue, view);
    if (!view.is_json) {
        if (keys) print_keys(*keys, globals.paint);
        print_jobs(listed, queue.is_keyed, globals.paint);
        if (view.state == "failed" && listed.jobs.empty() && view.limit > 0 && !view.job_key)
            tell_of_delayed_jobs(queue);
        return;
    }
    Json all = Json::parse(queue.json);
    all["jobs"] = sources_of(listed.jobs);
    all["more"] = !listed.next.empty();
    if (keys) all["keys"] = sources_of(keys->keys);
    print_json(all);
}

std::string find_job(Visit& visit, const QueueView& view) try {
    Json request{{"queue", view.queue}, {"job_id", view.job_id.value_or("")}};
    if (view.topic) request["topic"] = *view.topic;
    return visit.ask("queue.find", request).at("message").get<std::string>();
} catch (Stop& stop) {
    if (visit.client().last_code() == "needs_topic") stop.text += " with --topic";
    throw;
}

void show_job(const Globals& globals, const QueueView& view) {
    Visit visit(globals);
    const std::string id = view.job_id ? find_job(visit, view) : view.job;
    const auto found = visit.ask<api::QueueJobs>({{"queue", view.queue}, {"message", id}}).jobs;
    if (found.empty()) throw Stop{kExitRefused, "there is no job " + printable(id)};
    const api::QueueJob& job = found.front();
    const bool is_readable = job.payload_base64 && *job.payload_base64;
    const std::string payload = api::decoded(job.payload_base64);
    const char* const withheld = "this user or host may not read the payload";
    if (view.is_raw) {
        if (!is_readable) throw Stop{kExitRefused, withheld};
        std::fwrite(payload.data(), 1, payload.size(), stdout);
        return;
    }
    if (view.is_json) {
        Json object = Json::parse(job.json);
        if (is_readable) object.erase("payload_base64");
        if (is_readable) add_payload(object, payload);
        return print_json({{"job", object}});
    }
    print_detail("Job", printable(job.id));
    print_detail("Topic", printable(job.topic));
    for (const auto& [name, value] : job.headers)
        if (name == api::kJobKeyHeader) print_detail("Key", printable(value));
    print_detail("Published", job_time_text(job.created_ms) + " on " + printable(job.publisher));
    print_detail("State", job_state_text(job));
    if (job.lease) print_detail("Running", lease_text(*job.lease));
    print_detail("Due", job_time_text(job.due_ms));
    print_detail("Attempts", std::to_string(job.attempts));
    print_detail("Failed on", printable(job.host));
    print_detail("Error", printable(job.error));
    for (const auto& [name, value] : job.headers)
        print_detail("Header", printable(name) + "=" + printable(value));
    print_detail(is_readable ? "Payload" : "Note", is_readable ? printable(payload) : withheld);
}

}  // namespace hearsay::client
