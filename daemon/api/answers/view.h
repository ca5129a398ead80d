#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "daemon/api/lines/text.h"
#include "daemon/gossip/told/snapshot.h"
#include "daemon/node/commands.h"
#include "daemon/node/findings.h"

// What the daemon knows, as JSON in the shape of docs/API.md.
namespace hearsay::host {

// How much of it happened a second, lately.
class ApiRates {
public:
    // To be called every 10 seconds or so.
    void sample(const gossip::Counters& counters, Instant now);
    // "rates": {...}, from the sample before the last up to now.
    void write(JsonWriter& json, const gossip::Counters& counters, Instant now) const;

private:
    struct Sample {
        gossip::Counters counters;
        Instant at;
    };
    std::optional<Sample> older_;
    std::optional<Sample> newer_;
};

struct ApiUse {
    std::size_t clients = 0;
    std::size_t subscribers = 0;
    std::uint64_t lagged = 0;  // messages and events not given to slow readers
    std::uint64_t missed = 0;  // messages that had left the store before they were read from it
    std::optional<Finding> crowd{};  // who takes all connections, if somebody does
    std::vector<std::string> uncovered{};  // subscribed to, and outside this leaf's filter
};

struct ApiStatusParts {
    const NodeStatus& node;
    const gossip::Snapshot& snapshot;
    const ApiRates& rates;
    const ApiUse& use;
    Instant now;
};
// The members of a status reply, into an object that is open.
void write_status(JsonWriter& json, const ApiStatusParts& parts);
void write_delivery(JsonWriter& json, const gossip::Snapshot& snapshot, const config::Flood& flood);
void write_findings(JsonWriter& json, const std::vector<Finding>& findings);
// With "health": the sentences by which `hearsay check` and other monitoring warn. What may only
// keep hosts that start from finding each other is no reason to wake anybody.
void write_health(JsonWriter& json, const std::vector<Finding>& findings);
// Null when there is none.
void write_scan(JsonWriter& json, const gossip::ScanSnapshot& scan);
void write_network(JsonWriter& json, const NodeStatus& node);
void write_members(JsonWriter& json, const gossip::Snapshot& snapshot);
void write_links(JsonWriter& json, const gossip::Snapshot& snapshot);

}  // namespace hearsay::host
