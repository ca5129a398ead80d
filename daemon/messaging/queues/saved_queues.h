#pragma once

#include "api/queue_record.h"
#include "base/bytes.h"
#include "crypto/ids.h"

namespace hearsay::host {

// The file `queues` of the state directory:
//
//   has_stopped u8 | doubt_until_ms u64
//   | (network[32] | name_size u8 | name | size u32 | record as JSON)...
struct SavedQueues {
    struct Queue {
        crypto::NetworkId network;
        std::string name;
        api::QueueRecord record{};
        // If this host was the last holder to stop. It is the JSON's first key, which 0.4.0
        // ignores.
        WallTime last_stop{};
    };

    bool has_stopped = false;
    WallTime doubt_until{};
    std::vector<Queue> queues{};
};

Bytes encode_saved_queues(const SavedQueues& saved);
// nullopt: it is damaged.
std::optional<SavedQueues> decode_saved_queues(ByteView content);

}  // namespace hearsay::host
