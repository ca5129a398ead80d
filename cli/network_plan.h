#pragma once

#include <string>

#include "cli/shared/visit.h"
#include "config/network_plan.h"

// The hosts, names, roles and ACLs of a network as a file, from which another is created.
namespace hearsay::client {

// With comments that help to review it.
std::string export_plan(Visit& visit);
// This and send_plan() throw Stop.
config::NetworkPlan load_plan(const std::string& file);
// For the next `network.create` of this visit, whose network then admits nobody else.
void send_plan(Visit& visit, const config::NetworkPlan& plan, const std::string& file);

}  // namespace hearsay::client
