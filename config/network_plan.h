#pragma once

#include <set>
#include <string>
#include <vector>

#include "api/queue_settings.h"
#include "config/text/problem.h"

namespace hearsay::config {

// A network's hosts, roles, bans, ACLs and queues, as a TOML file that a person writes or reviews:
// docs/operate/NETWORK-FILE.md.
struct NetworkPlan {
    struct Host {
        std::string key;   // empty: the name says which host it is
        std::string name;  // empty: none is confirmed
        std::vector<std::string> roles = {};  // ascending
        unsigned line = 0;
    };
    struct Acl {
        std::string subject;             // as the daemon stores it: config/text/acl.h
        std::vector<std::string> roles;  // ascending
        unsigned line = 0;
    };
    struct Queue {
        std::string name;
        std::vector<std::string> topics;
        api::QueueSettings settings;
        bool is_paused = false;
        std::set<std::string> given = {};  // the keys of its table; other settings are defaults
        unsigned line = 0;
    };

    std::string network;  // its name or id; empty: the file does not say
    std::vector<Host> hosts;
    std::vector<Host> bans;
    std::vector<Acl> acls;
    std::vector<Queue> queues;
    bool has_queues = false;  // also with `queue = []`, which says that there are none
};

// The plan is of no use if any problem was added.
NetworkPlan read_network_plan(std::string_view text, const std::string& file,
                              std::vector<Problem>& problems);

// These return tables of that file. `kind` is "host" or "ban".
std::string to_text(std::string_view kind, const NetworkPlan::Host& host);
std::string to_text(const NetworkPlan::Queue& queue);
// Each table follows an empty line.
std::string to_text(const std::vector<NetworkPlan::Acl>& acls);

}  // namespace hearsay::config
