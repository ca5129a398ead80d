#pragma once

#include <map>
#include <optional>
#include <string>

#include "daemon/api/runs/history.h"
#include "daemon/messaging/hosts/known_hosts.h"

namespace hearsay::host {

// Whether a host that a queued run has not promised is among those that it selects. Any member can
// publish a report, and only these have a part in the run. It is good until the node's next input.
class Audience {
public:
    explicit Audience(const NodePort& node) : node_(node) {}

    void add_order(const gossip::KeptMessage& order);
    // By the host's tags and roles of now. The caller asks again later, when more may be known.
    bool includes(const RecordedRun& run, const crypto::NodeId& id);

private:
    bool is_selected_by(const std::vector<std::string>& words, const KnownHosts::Host& host) const;

    const NodePort& node_;
    std::map<std::string, const gossip::Letter*> letters_;  // by run
    std::optional<KnownHosts> known_;                       // made when it is first needed
};

}  // namespace hearsay::host
