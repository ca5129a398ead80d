#pragma once

#include <string>

#include "platform/json.h"

// Rules that iptables wrote, as those of ufw: nft prints the name alone of some of their matches,
// {"xt":{"type":"match","name":"multiport"}}, and only iptables-save tells the rest.
namespace hearsay::client {

bool has_xtables(const Json& ruleset);

// Puts expressions of nft in the place of such matches in the tables of a family ("ip" or "ip6"),
// by what iptables-save or ip6tables-save printed. Those that have no like stay as they are.
void translate_xtables(Json& ruleset, const std::string& family, const std::string& saved);

// Adds the rules of iptables-legacy, of which nft knows nothing, by what iptables-legacy-save or
// ip6tables-legacy-save printed. Their chains have a key "program" more, "iptables-legacy -t raw",
// and the handle of a rule is its number in its chain.
void add_legacy_rules(Json& ruleset, const std::string& family, const std::string& saved);

}  // namespace hearsay::client
