#pragma once

#include <string>
#include <vector>

#include "daemon/gossip/types/outputs.h"
#include "daemon/node/findings.h"

// Lost messages, slow hosts and leaves, in words for the operator.
namespace hearsay::host {

void find_delivery_problems(const NodeFacts& facts, const config::Config& config,
                            std::vector<Finding>& findings);

// For a publisher: which hosts have limited it for at least so long. Empty: none has.
std::string slowed_text(const gossip::Snapshot& snapshot, Duration at_least = {});

// The patterns that match topics which a leaf's filter keeps away; none on a full host.
std::vector<std::string> uncovered_patterns(const config::Flood& flood,
                                            std::vector<std::string> patterns);
// That programs subscribe to such patterns.
Finding uncovered_finding(const std::vector<std::string>& patterns);

// For the log of a stop, from Engine::unsent(). Empty: everything was sent.
std::string unsent_text(const std::map<std::string, std::size_t>& by_topic);

// For the log and the event: "at least 3 messages never reached this host".
std::string loss_text(const gossip::MissedBatches& missed);

// These two are for `doctor` alone, as nothing is wrong with the health.
std::optional<Finding> advice_on_sites(const gossip::Snapshot& snapshot,
                                       const config::Flood& flood);
std::optional<Finding> advice_on_routes(const gossip::Snapshot& snapshot,
                                        const config::Flood& flood);

}  // namespace hearsay::host
