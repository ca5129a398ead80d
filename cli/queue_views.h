#pragma once

#include <optional>
#include <string>

#include "api/queues.h"
#include "cli/shared/visit.h"

// `queue list` and `queue show`: durable queues and their jobs, from any host.
namespace hearsay::client {

struct QueueView {
    std::string queue;
    std::string job;    // its id; empty: all
    std::string state;  // of the jobs to list; empty: any
    std::optional<std::string> job_key;  // likewise
    std::uint64_t limit = 20;
    // Instead of `job`: the id that its publisher has given it.
    std::optional<std::string> job_id;
    std::optional<std::string> topic;
    bool is_json = false;
    bool is_raw = false;
};

// Throws Stop if there is none.
api::Queue find_queue(Visit& visit, const std::string& name);

void list_queues(const Globals& globals, bool is_json);
void show_queue(const Globals& globals, const QueueView& view);
void show_job(const Globals& globals, const QueueView& view);

// The id of the message of the job with `view.job_id`. Throws Stop if the queue has no such job.
std::string find_job(Visit& visit, const QueueView& view);

}  // namespace hearsay::client
