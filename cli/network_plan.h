#pragma once

#include <string>

#include "cli/shared/visit.h"
#include "config/network_plan.h"

// The hosts, names, roles and ACLs of a network as a file, from which another is created.
namespace hearsay::client {

// With comments that help to review it.
std::string export_plan(Visit& visit);
// This and create_from_plan() throw Stop.
config::NetworkPlan load_plan(const std::string& file);
// Returns the reply of `network.create`. The network admits nobody but the hosts of the plan.
Json create_from_plan(Visit& visit, const std::string& name, const config::NetworkPlan& plan,
                      const std::string& file);

}  // namespace hearsay::client
