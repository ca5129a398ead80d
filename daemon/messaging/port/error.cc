#include "daemon/messaging/port/error.h"

#include "config/text/hint.h"
#include "wire/limits.h"

namespace hearsay::host {

ApiError error_of(Refusal refusal) { return {refusal.code, refusal.text(config::hint::sudo())}; }

std::optional<ApiError> add_patterns(TopicPatterns& topics, const std::vector<std::string>& more) {
    for (const std::string& pattern : more) {
        if (pattern.empty() || pattern.size() > wire::kTopicSizeMax)
            return ApiError{"bad_topic", "a pattern has 1 to 255 bytes"};
        if (!topics.add(pattern))
            return ApiError{"too_many_topics",
                            "a connection can subscribe to at most 256 patterns"};
    }
    return std::nullopt;
}

}  // namespace hearsay::host
