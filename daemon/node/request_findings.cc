#include "daemon/node/request_findings.h"

#include <algorithm>

#include "config/text/acl.h"
#include "daemon/messaging/hosts/labels.h"

namespace hearsay::host {

std::vector<Finding> find_call_problems(const std::vector<api::CalledService>& services) {
    std::vector<Finding> findings;
    for (const bool is_absent : {true, false})
        for (const api::CalledService& service : services) {
            if (service.problem != (is_absent ? "no_responder" : "failing")) continue;
            const std::string& topic = service.topic.empty() ? service.last_topic : service.topic;
            findings.push_back(
                {is_absent ? "calls_unanswered" : "calls_failing",
                 Severity::notice,
                 is_absent ? "programs of this host call " + topic + ", which has no responder"
                           : "most of this host's latest calls of " + topic + " have failed",
                 {"hearsay clients --problems"}});
        }
    return findings;
}

std::vector<Finding> find_unenforced_acls(const NodeFacts& facts) {
    if (std::ranges::none_of(facts.keeping.rules, [](const gossip::KeepingSnapshot::Rule& rule) {
            return config::answered_pattern_in(rule.pattern).has_value();
        }))
        return {};
    auto labels = labels_of(facts.snapshot);
    std::vector<std::string> hosts;
    for (const gossip::MemberSnapshot& member : facts.snapshot.members)
        if (!member.is_gone() && member.software.starts_with("hearsay 0.6."))
            hosts.push_back(labels[member.id]);
    if (hosts.empty()) return {};
    return {{"unenforced_acl",
             Severity::notice,
             "hosts of 0.6.0 ignore the ACLs on answering, so their requests can go to another "
             "host of 0.6.0 that lacks the role. Upgrade " +
                 some_of(hosts),
             {"hearsay network rules"}}};
}

}  // namespace hearsay::host
