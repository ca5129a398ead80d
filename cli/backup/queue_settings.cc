#include "cli/backup/queue_settings.h"

#include <algorithm>

#include "config/text/duration.h"

namespace hearsay::client {
namespace {

config::NetworkPlan::Queue plan_of_record(const std::string& name, const api::QueueRecord& saved) {
    const auto expires = std::chrono::ceil<std::chrono::seconds>(saved.expires).count();
    config::NetworkPlan::Queue queue{.name = name,
                                     .topics = {},
                                     .max_jobs = saved.max_jobs,
                                     .max_bytes = saved.max_bytes,
                                     .attempts = saved.attempts,
                                     .expires_seconds = static_cast<std::uint64_t>(expires),
                                     .is_paused = saved.is_paused(),
                                     .max_running = saved.max_running,
                                     .max_rate_per_day = saved.max_rate.per_day,
                                     .is_keyed = saved.is_keyed};
    for (const auto& [pattern, since] : saved.topics) queue.topics.push_back(pattern);
    return queue;
}

// A saved size or expiry could make a queue that is in use refuse or lose jobs, so neither is set.
void add_missing_settings(Visit& visit, const api::Queue& queue, const api::QueueRecord& saved) {
    Json request{{"queue", queue.name}};
    std::string options;
    const auto add = [&](const char* key, const Json& value, const std::string& option) {
        request[key] = value;
        options += ' ' + option;
    };
    if (saved.max_running > 0 && queue.max_running == 0)
        add("max_running", saved.max_running, "--max-running " + std::to_string(saved.max_running));
    if (saved.max_rate.per_day > 0 && queue.max_rate.per_day == 0)
        add("max_rate", saved.max_rate.per_second(),
            "--max-rate " + config::format_job_rate(saved.max_rate.per_day));
    if (saved.attempts > 0 && queue.attempts == 0)
        add("attempts", saved.attempts, "--attempts " + std::to_string(saved.attempts));
    if (saved.is_keyed && !queue.is_keyed) add("keyed", true, "--keyed");
    if (options.empty()) return;
    visit.ask("queue.set", request);
    advise("Gave the queue " + printable(queue.name) + " its saved settings:" + options + '\n');
}

}  // namespace

void create_saved_queue(Visit& visit, const config::NetworkPlan::Queue& queue) {
    const Json name{{"queue", queue.name}};
    Json created = name;
    created["topics"] = queue.topics;
    if (queue.max_jobs != 0) created["max_jobs"] = queue.max_jobs;
    if (queue.max_bytes != 0) created["max_bytes"] = queue.max_bytes;
    if (queue.expires_seconds != 0) created["expires"] = queue.expires_seconds;
    if (queue.max_running != 0) created["max_running"] = queue.max_running;
    if (queue.max_rate_per_day != 0)
        created["max_rate"] = api::JobRate{queue.max_rate_per_day}.per_second();
    if (queue.is_keyed) created["keyed"] = true;
    visit.ask("queue.create", created);
    if (queue.attempts != 0)
        visit.ask("queue.set", {{"queue", queue.name}, {"attempts", queue.attempts}});
    if (queue.is_paused) visit.ask("queue.pause", name);
}

void restore_queue_settings(Visit& visit, const std::string& name, const api::QueueRecord& saved) {
    const std::vector<api::Queue> queues = visit.ask<api::Queues>().queues;
    const auto existing = std::ranges::find(queues, name, &api::Queue::name);
    if (existing != queues.end()) return add_missing_settings(visit, *existing, saved);
    create_saved_queue(visit, plan_of_record(name, saved));
    advise("Created the queue " + printable(name) + " with its saved settings.\n");
}

}  // namespace hearsay::client
