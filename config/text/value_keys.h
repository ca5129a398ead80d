#pragma once

#include <string_view>

// Keys that the protocol core and programs must judge alike. The core may not include api/names.h.
namespace hearsay::config {

inline constexpr std::string_view kAclOwnPrefix = "hearsay/";
inline constexpr std::string_view kAclDutyPrefix = "duty/";        // api::kDutyPrefix
inline constexpr std::string_view kAclServicePrefix = "service/";  // api::kServicePrefix
inline constexpr std::string_view kAclCheckerKey = "services";     // api::kCheckerKey
// Followed by the hash of a key: daemon/gossip/statements/values/supersession.h.
inline constexpr std::string_view kAclMarkerPrefix = "hearsay/superseded/";

// False for the keys of services, duties, groups and queues, where each host speaks for itself, and
// no value supersedes another.
constexpr bool has_one_value(std::string_view key) {
    return !key.starts_with(kAclOwnPrefix) && !key.starts_with(kAclDutyPrefix) &&
           !key.starts_with(kAclServicePrefix) && key != kAclCheckerKey;
}

}  // namespace hearsay::config
