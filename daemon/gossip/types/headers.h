#pragma once

#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "daemon/gossip/types/refusal.h"

// Names and values that travel with a payload (docs/decisions/broadcast.md#headers). Only the API
// looks into them; everywhere else they are bytes, and empty if there are none:
//
//     repeat(name_size u8 | name | value_size u16 | value)
namespace hearsay::gossip {

inline constexpr std::size_t kHeaderNameSizeMax = 64;

using Headers = std::vector<std::pair<std::string, std::string>>;

// Names are lowered. The error is `bad_headers`.
Result<Bytes, Refusal> encode_headers(Headers headers);
// None if they break a rule: whoever has a key may sign anything.
Headers decode_headers(ByteView bytes);

}  // namespace hearsay::gossip
