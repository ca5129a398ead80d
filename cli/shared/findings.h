#pragma once

#include <string>
#include <vector>

#include "api/status.h"
#include "cli/shared/text.h"
#include "platform/json.h"

namespace hearsay::client {

// Something that is not as it should be. The daemon judges itself and its network
// (docs/reference/API.md, "findings"), the doctor what the daemon may not look at.
struct Finding {
    std::string code;                   // for programs; docs/operate/TROUBLESHOOTING.md lists them
    std::string text;                   // what was seen
    std::vector<std::string> commands;  // what mends it, or shows more
    bool is_note = false;  // keeps no host from another, may be as it should be, or is not known
};

std::vector<Finding> findings_in(const api::Health& health);

void print_finding(const Finding& finding, const std::string& mark, int indent);

}  // namespace hearsay::client
