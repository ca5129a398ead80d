#include "cli/backup/queue_settings.h"

#include <algorithm>

#include "config/queue_options.h"

namespace hearsay::client {
namespace {

// A saved size or expiry could make a queue that is in use refuse or lose jobs, so neither is set.
void add_missing_settings(Visit& visit, const api::Queue& queue, const api::QueueRecord& saved) {
    api::QueueChanges missing;
    for (const api::QueueSetting& setting : api::kQueueSettings)
        if (setting.get(saved) > 0 && setting.get(queue) == 0)
            missing[setting.name] = setting.get(saved);
    missing.erase("expires");
    if (missing.empty()) return;
    visit.ask("queue.set", queue_request(queue.name, missing));
    advise("Gave the queue " + printable(queue.name) +
           " its saved settings:" + config::options_for(missing) + '\n');
}

}  // namespace

Json queue_request(const std::string& name, const api::QueueChanges& changes) {
    using enum api::QueueSetting::Kind;
    Json request{{"queue", name}};
    for (const api::QueueSetting& setting : api::kQueueSettings) {
        if (!changes.contains(setting.name)) continue;
        const std::uint64_t value = changes.at(setting.name);
        request[setting.name] = setting.kind == flag       ? Json(value != 0)
                                : setting.kind == rate     ? Json(api::JobRate{value}.per_second())
                                : setting.kind == duration ? Json(seconds_in(Duration(value)))
                                                           : Json(value);
    }
    return request;
}

void create_saved_queue(Visit& visit, const config::NetworkPlan::Queue& queue) {
    api::QueueChanges changes = api::changes_between({}, queue.settings);
    // A daemon of 0.6.0 takes the attempts only in `queue.set`.
    api::QueueChanges later;
    later.insert(changes.extract("attempts"));
    Json created = queue_request(queue.name, changes);
    created["topics"] = queue.topics;
    visit.ask("queue.create", created);
    if (!later.empty()) visit.ask("queue.set", queue_request(queue.name, later));
    if (queue.is_paused) visit.ask("queue.pause", {{"queue", queue.name}});
}

void restore_queue_settings(Visit& visit, const std::string& name, const api::QueueRecord& saved) {
    const std::vector<api::Queue> queues = visit.ask<api::Queues>().queues;
    const auto existing = std::ranges::find(queues, name, &api::Queue::name);
    if (existing != queues.end()) return add_missing_settings(visit, *existing, saved);
    const api::QueueSettings& settings = saved;
    config::NetworkPlan::Queue queue{name, {}, settings, saved.is_paused()};
    for (const auto& [pattern, since] : saved.topics) queue.topics.push_back(pattern);
    create_saved_queue(visit, queue);
    advise("Created the queue " + printable(name) + " with its saved settings.\n");
}

}  // namespace hearsay::client
