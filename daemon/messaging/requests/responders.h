#pragma once

#include <map>
#include <set>

#include "daemon/messaging/hosts/addressing.h"
#include "daemon/messaging/hosts/member_names.h"

namespace hearsay::host {

// Which hosts answer which topics. A host with responders holds one value, with a pattern on each
// line. That is only a hint: a host that is asked in vain says so, and the next one is tried.
class Responders {
public:
    // What is known of the hosts that a selection means.
    struct Candidates {
        // Live hosts that answer the topic; if there is none, those of which that cannot be known.
        std::vector<MeantHost> hosts;
        // Without any: how long an announcement may still be on its way, from the question on.
        Duration doubt{};
        std::vector<std::string> warnings;
        std::optional<ApiError> error;  // of the selection
    };

    // The hosts that a question has gone to.
    struct Tried {
        std::set<crypto::NodeId> hosts;
        std::set<crypto::NodeId> exhausted;  // those of them that have no further program for it
    };

    Responders(NodePort& node, const ApiClock& now) : node_(node), now_(now) {}

    // The patterns of all programs of this host.
    void announce(const std::set<std::string>& patterns);
    void serve();
    std::optional<Instant> next_deadline() const { return due_; }

    // A host that has been tried comes after those that have not.
    Candidates find(const std::string& topic, const SelectionWords& words, bool is_sealed,
                    const Tried& tried);
    // What a host that announces nothing has shown when it was asked.
    void note(const crypto::NodeId& host, const std::string& topic, bool has_responder);

private:
    enum class Knowledge { answers, unknown, did_not_answer, does_not_answer };

    void read_announcements();
    Knowledge knowledge_of(const KnownHosts::Host& host, const std::string& topic,
                           const gossip::KeepingSnapshot& keeping) const;

    NodePort& node_;
    const ApiClock& now_;
    std::string own_;  // the text of this host's value; empty: it has none
    std::optional<Instant> due_;
    Instant may_shrink_at_{};
    std::map<crypto::NodeId, std::string> announced_;
    Instant read_again_at_{};
    std::map<std::pair<crypto::NodeId, std::string>, bool> shown_;
};

}  // namespace hearsay::host
