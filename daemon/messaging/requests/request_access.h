#pragma once

#include <map>

#include "daemon/messaging/port/error.h"
#include "daemon/messaging/port/node_port.h"

namespace hearsay::host {

// The roles of hosts, and which hosts the ACLs let answer a topic. It keeps a copy of both, because
// asking the node takes time in the number of all hosts. docs/decisions/access-control.md#replies.
class RequestAccess {
public:
    using Texts = std::vector<std::string>;

    explicit RequestAccess(const NodePort& node) : node_(node) {}

    // Null: the host has none.
    std::shared_ptr<const Texts> roles_of(const crypto::NodeId& host);
    // Returns whether the host has a role of each ACL on answering that matches the topic. No such
    // ACL applies to the requests that hearsay itself answers.
    bool may_answer(const crypto::NodeId& host, std::string_view topic);
    bool is_restricted(std::string_view topic) { return !may_answer({}, topic); }
    // Refuses a responder of this host if it would get no request for one of its patterns.
    std::optional<ApiError> refuse(const Texts& patterns);
    // Adds a sentence for each ACL that keeps a part of the patterns from this host.
    void warn_of_missed(const Texts& patterns, Texts& warnings);

    void handle_event(const gossip::Event& event);
    // Some decisions come without an event, such as those that a new host fetches.
    void forget() { is_stale_ = true; }

private:
    using Rule = gossip::KeepingSnapshot::Rule;

    void refresh();
    bool meets(const crypto::NodeId& host, const Rule& rule) const;

    const NodePort& node_;
    std::map<crypto::NodeId, std::shared_ptr<const Texts>> roles_;
    std::vector<Rule> rules_;
    bool is_stale_ = true;
};

}  // namespace hearsay::host
