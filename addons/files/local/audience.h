#pragma once

#include <algorithm>
#include <set>
#include <string>

namespace hearsay::files {

// The keys, tags and roles of a message's `to`. Empty: all hosts.
using Selection = std::set<std::string>;

// Whether `wide` selects every host that `narrow` does, now and later. False if the words alone do
// not prove it.
inline bool covers(const Selection& wide, const Selection& narrow) {
    return wide.empty() || (!narrow.empty() && std::ranges::includes(wide, narrow));
}

}  // namespace hearsay::files
