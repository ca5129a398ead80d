#pragma once

#include "daemon/messaging/port/error.h"
#include "daemon/messaging/queues/record.h"

namespace hearsay::host {

// What an operator wants a queue to be. What is not given stays as it was.
struct QueueOrder {
    std::string name;
    std::vector<std::string> topics{};
    std::optional<Duration> since{};  // of a new queue
    api::QueueChanges settings{};     // each is within the bounds of its row of api::kQueueSettings
    std::optional<std::vector<crypto::NodeId>> holders{};  // none: they are chosen automatically
    bool replaces_topics = false;                          // otherwise they are added
    bool is_privileged = false;       // it comes from root or the daemon's user
    bool may_change_settings = true;  // its user has the right `manage`
};

api::Texts patterns_of(const api::QueueRecord& record);
bool covers_pattern(const api::QueueRecord& record, const std::string& pattern);

// The error for a pattern such as `orders.>` or `a,b`, with which a queue or group would miss its
// jobs. Callers exempt the patterns that it has already, since 0.6.0 has accepted and stored them.
std::optional<ApiError> refuse_doubtful_pattern(const std::string& pattern);

// Makes the queue if it does not exist. After an error the record is to be discarded.
std::optional<ApiError> apply_order(const QueueOrder& order, api::QueueRecord& record,
                                    const Rosters& rosters, WallTime now);

}  // namespace hearsay::host
