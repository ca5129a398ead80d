#pragma once

#include <cstdint>
#include <string_view>

#include "daemon/messaging/port/rights.h"

// The check before a payload, or anything derived from one, is given to a program. It is made at
// that moment, however long the item has waited, and has two halves:
//
// 1. NodePort::allows() says whether bans, roles and ACLs let the sender use the topic. The engine
//    asks the same whenever it delivers or replays, so only what waits outside it has to ask again:
//    requests, the jobs of durable queues, and values.
// 2. local_access() says whether the program's user may see it.
namespace hearsay::host {

enum class LocalAccessVerdict : std::uint8_t { allowed, topic_hidden, sealed_hidden };

// `may` tells whether the user has a right on a topic. `right` is `read` or `answer`.
template <typename May>
LocalAccessVerdict local_access(const May& may, ApiRight right, std::string_view topic,
                                bool is_sealed) {
    if (!may(right, topic)) return LocalAccessVerdict::topic_hidden;
    return is_sealed && !may(ApiRight::read_sealed, topic) ? LocalAccessVerdict::sealed_hidden
                                                           : LocalAccessVerdict::allowed;
}

}  // namespace hearsay::host
