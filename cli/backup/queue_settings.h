#pragma once

#include "api/queue_record.h"
#include "cli/shared/visit.h"
#include "config/network_plan.h"

// Gives a queue the settings that a backup or a network's plan has saved. Failures throw Stop.
namespace hearsay::client {

// Returns the keys of a `queue.create` or `queue.set` that makes these changes.
Json queue_request(const std::string& name, const api::QueueChanges& changes);

// The holders are chosen automatically.
void create_saved_queue(Visit& visit, const config::NetworkPlan::Queue& queue);

// Creates the queue if it is missing, and says so on standard error. An existing queue keeps its
// settings, and gains only those that govern how jobs run, if it has none of its own.
void restore_queue_settings(Visit& visit, const std::string& name, const api::QueueRecord& saved);

}  // namespace hearsay::client
