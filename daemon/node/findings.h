#pragma once

#include <string>
#include <vector>

#include "daemon/node/facts.h"

// What is not as it should be, with what to do about it: the one judgement that `status`, `check`
// and `doctor` print, and any page that asks the local API.
namespace hearsay::host {

enum class Severity {
    error,    // this host is cut off, or loses messages
    warning,  // hosts that start, or come back, may not find each other
    notice,   // keeps no host from another
};
std::string_view name_of(Severity severity);

struct Finding {
    std::string_view code;  // for programs; docs/operate/TROUBLESHOOTING.md lists them
    Severity severity{};
    std::string text;                     // what was seen
    std::vector<std::string> commands{};  // what mends it or shows more: "COMMAND   # when"
    // Nothing has failed, so it is no part of the health by which monitoring judges the host.
    bool is_advice = false;
};

// Gravest first; none: all is well.
std::vector<Finding> find_problems(const NodeFacts& facts, const config::Config& config);
// Those that are about single members.
void find_member_problems(const gossip::Snapshot& snapshot, std::vector<Finding>& findings);

// The one about hosts that run a release before 0.6.0.
void find_too_old_hosts(const NodeFacts& facts, std::vector<Finding>& findings);

// Those about names that no longer reach the host that a person would expect.
void find_name_problems(const NodeFacts& facts, std::vector<Finding>& findings);

// Those about who belongs to the network and who may say what.
void find_keeping_problems(const NodeFacts& facts, std::vector<Finding>& findings);

// Those about the paths to other hosts. All of them are advice.
void find_path_problems(const NodeFacts& facts, const config::Config& config,
                        std::vector<Finding>& findings);
// That segmented datagrams to this address were lost.
Finding offload_finding(const Endpoint& lost_to);

// In one sentence, with its commands.
std::string sentence_of(const Finding& finding);
// That another host uses this host's identity. `ago`: since it was last noticed.
Finding duplicate_finding(const std::optional<Endpoint>& at, Duration ago,
                          const std::string& state_dir);

// That grants by role or name are suspended. Precondition: somebody has changed the network.
Finding untrusted_finding(const NetworkTrust& trust);

// As people say it: "250ms", "2.5s", "90s", "60min".
std::string rounded(Duration duration);

}  // namespace hearsay::host
