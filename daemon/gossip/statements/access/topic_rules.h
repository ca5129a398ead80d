#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "config/text/acl.h"
#include "daemon/gossip/statements/access/decisions.h"

namespace hearsay::gossip {

// Which roles a topic asks for. What was found for a topic is kept: most messages are about few of
// them, and there may be 256 patterns.
class TopicRules {
public:
    static constexpr std::size_t kTopicsKept = 1024;

    explicit TopicRules(const Decisions& decisions) : decisions_(decisions) {}

    bool allows(const std::vector<std::string>& roles, std::string_view topic) {
        return demands_of(topic).are_met_by(roles);
    }
    // The same for topics that need the same roles.
    std::uint64_t hash_of_needed(std::string_view topic) { return demands_of(topic).hash(); }
    // Precondition of the next allows() after any decision: it holds on to what they say.
    void forget() { found_.clear(); }

private:
    const config::TopicDemands& demands_of(std::string_view topic);

    const Decisions& decisions_;
    std::map<std::string, config::TopicDemands, std::less<>> found_;
};

}  // namespace hearsay::gossip
