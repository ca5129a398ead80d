#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cli/doctor/firewall/match.h"

namespace hearsay::client {

// What becomes of a packet that comes in. `some`: of some hosts of its LAN it is let in, of others
// not. `unclear`: it depends on a rule that cannot be judged from here.
enum class Fate { passes, some, unclear, blocked };

struct Passage {
    Fate fate = Fate::passes;
    std::string hook_chain;  // where it came from the kernel, "inet filter input" as nft takes it
    std::string chain;       // where its fate was decided, or is in doubt
    unsigned handle = 0;     // of that rule; 0: no rule did, but the policy of hook_chain
    bool is_judged = false;
};

// Debian 12's nft leaves out of its JSON which devices a chain is for; `nft list chains` tells.
bool lacks_devices(const Json& ruleset);
void add_devices(Json& ruleset, std::string listed);

// The packet filter, as `nft -j list ruleset` prints it. Every chain that the kernel gives a packet
// to on its way in has to let it pass. Only filters are asked: translated ports are not followed.
class Firewall {
public:
    struct Chain {
        std::string name;  // "inet filter input"
        const Json* entry = nullptr;
        std::vector<const Json*> rules;
    };

    explicit Firewall(Json ruleset);
    Firewall(const Firewall&) = delete;  // its parts point into its ruleset
    Firewall& operator=(const Firewall&) = delete;

    Passage passage_of(const Packet& packet) const;

    // By "inet filter input"; null: there is none.
    const Chain* chain(const std::string& name) const;
    // The elements of a set or map.
    const Json* elements(const std::string& name) const;

private:
    const Json ruleset_;
    std::map<std::string, Chain> chains_;
    std::map<std::string, const Json*> sets_;
};

}  // namespace hearsay::client
