#pragma once

#include <functional>
#include <map>
#include <set>

#include "api/queues.h"
#include "api/rules.h"
#include "cli/shared/visit.h"
#include "config/network_plan.h"

namespace hearsay::client {

// A network as one of its hosts knows it. The default is a network that is yet to be created.
struct CurrentNetwork {
    std::string self;  // the key of this host
    api::Rules rules;
    std::vector<api::Queue> queues;
    std::set<std::string> members;  // their keys, whether they are online or not
};

// What separates a network from its file, and the requests that remove the difference.
struct NetworkDifference {
    struct Change {
        std::string action;  // a verb in the imperative: "grant"
        std::string target;
        std::string detail;
        std::string risk = {};  // why it needs --yes; empty: it does not
    };
    struct PlanEntry {
        unsigned line;  // 0: the file lacks its subject
        Json request;   // for `network.plan`
    };
    struct QueueStep {
        std::string queue;
        std::function<void(Visit&)> run;
    };

    std::vector<Change> changes;
    std::vector<Change> extras;  // the further changes that pruning would make
    api::Texts waiting;          // a sentence for each host whose roles have no effect yet
    api::Texts warnings;
    std::vector<config::Problem> problems;  // with any, the rest is of no use

    // They are made in this order, so that no queue exists without its ACL.
    std::vector<QueueStep> queues_before;
    std::vector<PlanEntry> access;
    std::vector<QueueStep> queues_after;
};

NetworkDifference difference_between(const CurrentNetwork& current, const config::NetworkPlan& plan,
                                     const std::string& file, bool prunes);

using AclRoles = std::map<std::string, api::Texts>;  // by subject
AclRoles acls_of(const api::Rules& rules);
// Returns the roles of the admitted hosts and of the invitations.
std::set<std::string> roles_given_in(const api::Rules& rules);
// Returns the warning for an ACL with a role that is not among those.
std::string unknown_role_text(const std::string& role, const std::set<std::string>& given);

}  // namespace hearsay::client
