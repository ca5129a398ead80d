#pragma once

#include <string>

#include "daemon/gossip/told/outputs.h"
#include "daemon/node/findings.h"

// Lost messages, slow hosts and leaves, in words for the operator.
namespace hearsay::host {

// For the log and the event: "at least 3 messages never reached this host".
std::string loss_text(const gossip::MissedBatches& missed);

}  // namespace hearsay::host
