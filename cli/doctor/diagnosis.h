#pragma once

#include <string>
#include <vector>

#include "cli/shared/findings.h"

// What may keep a host from finding others, judged from what the daemon and the system say.
namespace hearsay::client {

// A network interface as the kernel has it, whether or not the daemon may use it.
struct Device {
    std::string name;
    bool is_up = false;
    bool has_carrier = false;
    bool is_loopback = false;
    bool can_multicast = false;
    unsigned mtu = 0;
};

// What the command can look up by itself.
struct LocalFacts {
    std::vector<Device> devices;
    Json ruleset;                                     // of the packet filter, as nft prints it
    std::string ruleset_problem;                      // why it is not known
    std::string ruleset_remedy;                       // what to type then
};

// What the daemon has found, and what it can't look at: the packet filter, and interfaces that it
// may not use. `facts` is the reply to the operation "doctor" (docs/reference/API.md).
std::vector<Finding> diagnose(const Json& facts, const LocalFacts& local);
// Whether the daemon has looked for others long enough to report that it is alone.
bool is_reported_alone(const Json& facts);

}  // namespace hearsay::client
