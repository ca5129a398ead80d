#pragma once

#include <string>
#include <vector>

#include "api/queue_settings.h"
#include "config/text/problem.h"

namespace hearsay::config {

// Who belongs to a network and who may say what, as a TOML file that a person reviews:
// docs/operate/ACCESS-CONTROL.md, "Recover from a stolen admin key".
struct NetworkPlan {
    struct Host {
        std::string key;
        std::string name;  // empty: none is confirmed
        std::vector<std::string> roles;
        unsigned line = 0;
    };
    struct Acl {
        std::string topic;
        std::vector<std::string> roles;
        unsigned line = 0;
    };
    struct Queue {
        std::string name;
        std::vector<std::string> topics;
        api::QueueSettings settings;
        bool is_paused = false;
    };

    std::vector<Host> hosts;
    std::vector<Acl> acls;
    std::vector<Queue> queues = {};
};

// The plan is of no use if any problem was added.
NetworkPlan read_network_plan(std::string_view text, const std::string& file,
                              std::vector<Problem>& problems);
// Each as one table of that file.
std::string to_text(const NetworkPlan::Host& host);
std::string to_text(const NetworkPlan::Acl& acl);
std::string to_text(const NetworkPlan::Queue& queue);

}  // namespace hearsay::config
