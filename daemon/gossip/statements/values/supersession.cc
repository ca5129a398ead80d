#include "daemon/gossip/statements/values/supersession.h"

#include "config/text/value_keys.h"
#include "crypto/hash.h"

namespace hearsay::gossip {

bool can_be_superseded(const Value& value) {
    return value.is_set && !value.is_held && config::has_one_value(value.key);
}

// A hash, since the key itself may leave no room for the prefix.
std::string marker_key_of(std::string_view key) {
    const crypto::Hash hash = crypto::blake2b({bytes_of(key)});
    return std::string(config::kAclMarkerPrefix) + crypto::to_hex(hash.view().first(16));
}

bool is_marker_key(std::string_view key) { return key.starts_with(config::kAclMarkerPrefix); }

std::optional<Supersession> supersession_by(const Value& record) {
    if (!record.is_set && is_marker_key(record.key))
        return Supersession{record.text, record.since_ms};
    if (!record.is_set || !config::has_one_value(record.key) || record.since_ms == 0)
        return std::nullopt;
    return Supersession{record.key, record.since_ms - 1};
}

}  // namespace hearsay::gossip
