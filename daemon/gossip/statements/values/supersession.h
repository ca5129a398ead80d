#pragma once

#include <chrono>

#include "daemon/gossip/types/value.h"

// A value that a later `set` has replaced stays listed, but is never again the value of its key
// (docs/decisions/services.md#superseded-values).
//
// A later value shows that for as long as it is stored. A *marker* outlasts it: a tombstone whose
// text is a key, and which says that the values of that key up to its `since_ms` are superseded.
// Hosts of 0.6.0 relay a marker like any tombstone.
namespace hearsay::gossip {

// For how long a host renews its marker once it has no value of that key. It covers the absence of
// the old value's host, and equals the longest lifetime of a durable message.
inline constexpr std::chrono::days kMarkerLifetime{30};

// A host changes its marker of one key at most this often. Otherwise a key that many hosts keep
// setting would cost three signed records for each set.
inline constexpr std::chrono::seconds kMarkerPause{10};

// False for a held value, since its program still vouches for it.
bool can_be_superseded(const Value& value);

std::string marker_key_of(std::string_view key);
bool is_marker_key(std::string_view key);

// What a value or a marker says about older values.
struct Supersession {
    std::string_view key;
    std::uint64_t until_ms;  // the values that were set up to this time are superseded
};
std::optional<Supersession> supersession_by(const Value& record);

}  // namespace hearsay::gossip
