#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/messaging/port/glob.h"
#include "daemon/messaging/port/node_port.h"

namespace hearsay::host {

// Why something was refused, for programs and for people; docs/reference/API.md lists the codes.
struct ApiError {
    std::string_view code;  // a literal
    std::string message;
};
ApiError error_of(Refusal refusal);

// To those that are there; nullopt: done.
std::optional<ApiError> add_patterns(TopicPatterns& topics, const std::vector<std::string>& more);

}  // namespace hearsay::host
