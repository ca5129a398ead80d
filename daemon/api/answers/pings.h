#pragma once

#include <unordered_map>

#include "daemon/api/answers/operations.h"
#include "daemon/api/output/output.h"

namespace hearsay::host {

// Serves `member.ping`: at once when there is no link to measure, else by the event that follows.
class MemberPings {
public:
    explicit MemberPings(NodeInspection& node) : node_(node) {}

    void ping(const MemberRequest& request, Output& output);
    void handle_pinged(const gossip::Event& event);

private:
    struct Asked {
        std::string id;
        Output::Later reply;
    };

    NodeInspection& node_;
    std::unordered_map<gossip::PublishTicket, Asked> asked_;  // the node takes 64 at a time
};

}  // namespace hearsay::host
