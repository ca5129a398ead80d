#pragma once

#include <string>

#include "cli/shared/visit.h"
#include "config/network_plan.h"

// The hosts, names, roles and ACLs of a network as a file, from which another is created.
namespace hearsay::client {

// Prints it with comments that help to review it. Then stops if this host has not caught up.
void print_plan(Visit& visit, bool with_queues);
// This and create_from_plan() throw Stop.
config::NetworkPlan load_plan(const std::string& file);
// Returns the reply of `network.create`. The network admits nobody but the hosts of the plan.
Json create_from_plan(Visit& visit, const std::string& name, const config::NetworkPlan& plan,
                      const std::string& file);
// In that network. Returns a line for each queue that could not be created.
std::string create_planned_queues(Visit& visit, const config::NetworkPlan& plan);
// How to bring along the jobs that this host holds in its current network; empty: it has none.
std::string advice_on_jobs(Visit& visit);

}  // namespace hearsay::client
