#pragma once

#include <string>
#include <vector>

#include "api/run.h"
#include "client/hearsay.hpp"

// The `files` of an order: docs/internals/RUN-PROTOCOL.md, "Files". Both functions throw Error.
namespace hearsay::client::runs {

// This host's file offers that stand, oldest first.
std::vector<api::RunFile> standing_offers(Client& daemon);

// Makes `order` depend on these files and no others. Each is the name or path of one that this host
// offers, or the id of its offer.
void state_needs(Client& daemon, const std::vector<std::string>& names, api::RunOrder& order);

}  // namespace hearsay::client::runs
