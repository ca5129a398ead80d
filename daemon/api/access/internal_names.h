#pragma once

#include <string_view>

// The topics and keys that hearsay's own programs use (docs/API.md). The daemon includes nothing of
// those programs, and knows these names only to protect them.
namespace hearsay::host::internal {

inline constexpr std::string_view kRunTopic = "hearsay/run";
inline constexpr std::string_view kReportPrefix = "hearsay/ran/";
// The topic of offers, and the key under which the service announces its TLS key.
inline constexpr std::string_view kFiles = "hearsay/files";
inline constexpr std::string_view kWholeFileTopic = "hearsay/files/whole";
inline constexpr std::string_view kCheckerKey = "services";
inline constexpr std::string_view kServicePrefix = "service/";
inline constexpr std::string_view kDutyPrefix = "duty/";

// Questions that start privileged work on every selected host, or follow it.
constexpr bool is_service_topic(std::string_view topic) {
    return topic == kRunTopic || topic == kFiles;
}

// Keys that a service sets again whenever they change.
constexpr bool is_service_key(std::string_view key) { return key == kCheckerKey || key == kFiles; }

}  // namespace hearsay::host::internal
