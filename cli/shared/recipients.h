#pragma once

#include <string>
#include <vector>

#include "cli/shared/visit.h"

namespace hearsay::client {

// A host that a sealed message is for.
struct Recipient {
    std::string key;
    std::string label;
    bool is_too_old = false;  // its daemon cannot open it
    bool is_offline = false;
};
using Recipients = std::vector<Recipient>;

// The hosts that the words of --to select now. Never empty.
Recipients resolve_recipients(Visit& visit, const std::vector<std::string>& to);
// Those of `keys` that can still be sealed to. Warns of the others: banned or forgotten hosts.
Recipients remaining_recipients(Visit& visit, const std::vector<std::string>& keys);

std::vector<std::string> keys_of(const Recipients& recipients);

}  // namespace hearsay::client
