#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "api/links.h"
#include "api/members.h"
#include "api/status.h"
#include "daemon/gossip/types/snapshot.h"
#include "daemon/node/commands.h"
#include "daemon/node/findings.h"

// What the daemon knows, as the structs of api/.
namespace hearsay::host {

// How much of it happened a second, lately.
class ApiRates {
public:
    // To be called every 10 seconds or so.
    void sample(const gossip::Counters& counters, Instant now);
    // From the sample before the last up to now.
    api::Rates until(const gossip::Counters& counters, Instant now) const;

private:
    struct Sample {
        gossip::Counters counters;
        Instant at;
    };
    std::optional<Sample> older_;
    std::optional<Sample> newer_;
};

// Without rates, local use, components and health, which the node does not know.
api::Status status_of(const NodeFacts& facts, const config::Flood& flood, Instant now);
api::Finding listed_finding(const Finding& finding);
// Its sentences are those by which `hearsay check` and other monitoring warn. What may only keep
// hosts that start from finding each other is no reason to wake anybody.
api::Health health_of(const std::vector<Finding>& findings);
api::Members members_of(const gossip::Snapshot& snapshot);
api::Links links_of(const gossip::Snapshot& snapshot);
api::MemberState state_of(const gossip::MemberSnapshot& member);
api::Entries<std::string> entries_of(const std::vector<config::Tag>& tags);

// Each is one key of another reply, and null when there is none.
void write_scan(JsonWriter& json, const gossip::ScanSnapshot& scan);
void write_network(JsonWriter& json, const NodeStatus& node);
std::optional<api::Network> network_of(const NodeStatus& node);

}  // namespace hearsay::host
