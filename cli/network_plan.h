#pragma once

#include <string>

#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "config/network_plan.h"

// A network as a file: `network export`, `network apply` and `network create --from`.
namespace hearsay::client {

// Prints it with comments that help to review it. Then stops if this host has not caught up.
void print_plan(Visit& visit, bool with_queues);
// Reads standard input for "-". Stops with all mistakes of the file.
config::NetworkPlan load_plan(const std::string& file);
[[noreturn]] void stop_with(const std::vector<config::Problem>& problems);

// Returns the reply of `network.create`, and adds a line to `queue_problems` for each queue that
// could not be created. If the plan has keys, the network admits no other hosts.
Json create_from_plan(Visit& visit, const std::string& name, const config::NetworkPlan& plan,
                      const std::string& file, std::string& queue_problems);
void add_apply(CLI::App& network, Globals& globals);

// How to bring along the jobs that this host holds in its current network; empty: it has none.
std::string advice_on_jobs(Visit& visit);

}  // namespace hearsay::client
