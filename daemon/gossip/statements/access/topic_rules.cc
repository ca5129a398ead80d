#include "daemon/gossip/statements/access/topic_rules.h"

namespace hearsay::gossip {

const config::TopicDemands& TopicRules::demands_of(std::string_view topic) {
    const auto known = found_.find(topic);
    if (known != found_.end()) return known->second;
    if (found_.size() >= kTopicsKept) found_.clear();
    config::TopicDemands& demands = found_[std::string(topic)];
    decisions_.for_each(About::topics, [&](const SignedDecision& rule) {
        if (!rule.says.is_out) demands.add(rule.says.subject, rule.says.roles, topic);
    });
    return demands;
}

}  // namespace hearsay::gossip
