#pragma once

#include <string>
#include <vector>

#include "api/selection.h"
#include "cli/shared/visit.h"

namespace hearsay::client {

using api::Recipient;
using Recipients = std::vector<Recipient>;

// The hosts that the words of --to select now. Never empty.
Recipients resolve_recipients(Visit& visit, const std::vector<std::string>& to);
// Those of `keys` that can still be sealed to. Warns of the others: banned or forgotten hosts.
Recipients remaining_recipients(Visit& visit, const std::vector<std::string>& keys);

std::vector<std::string> keys_of(const Recipients& recipients);

}  // namespace hearsay::client
