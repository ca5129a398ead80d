#pragma once

#include <map>
#include <optional>
#include <set>

#include "addons/services/view/offers.h"

namespace hearsay::services {

// Instances as targets for the HTTP service discovery of Prometheus.
//
// No alert can fire for a target that is not listed. So an instance stays a target while it is
// unhealthy and while its host is offline, also after its record has expired. It goes when a
// running host withdraws it, or the host is no longer expected back. That bounds the list as well.
class TargetList {
public:
    // `expected`: the ids of the hosts that belong to the network, offline ones too. Without it,
    // those of `picture` count.
    void update(const NetworkState& picture, const std::optional<std::set<std::string>>& expected,
                Moment now);
    // False: an empty or short list may only mean that the daemon has not heard the others yet.
    bool is_complete() const { return is_complete_; }
    // `service` empty: all.
    std::string json(std::string_view service) const;

    // For the next process: a line for each target, without its health.
    std::string saved() const;
    void restore(const std::string& saved);

private:
    using Instance = std::pair<std::string, std::string>;  // service, id of the host
    struct Target {
        std::string label;
        Endpoint at;
        bool is_well = false;
    };

    std::map<Instance, Target> targets_;
    bool is_complete_ = false;
};

}  // namespace hearsay::services
