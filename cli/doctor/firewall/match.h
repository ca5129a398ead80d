#pragma once

#include <functional>
#include <string>

#include "cli/doctor/firewall/packet.h"
#include "platform/json.h"

namespace hearsay::client {

// Null or "" where there is none, whatever `object` is.
const Json& part_of(const Json& object, const char* key);
std::string word_in(const Json& object, const char* key);

// Whether an expression of a rule is true of a packet: of none, of those of some hosts of the LAN,
// of all. Unknown: it speaks of something that cannot be known from here, or not yet to this code.
enum class Truth { no, some, unknown, yes };

Truth both(Truth a, Truth b);
Truth either(Truth a, Truth b);
Truth opposite(Truth truth);

// The elements of a named set or map of the rule's table; null: there is none of that name.
using NamedSets = std::function<const Json*(const std::string& name)>;

// Of nft's JSON, libnftables-json(5). `match` is {"op","left","right"}.
Truth matches(const Json& match, const Packet& packet, const NamedSets& sets);
// Whether a key, as of a verdict map, is what `left` has.
Truth is_key(const Json& left, const Json& key, const Packet& packet, const NamedSets& sets);

}  // namespace hearsay::client
