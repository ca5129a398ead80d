#pragma once

#include "api/queue_record.h"
#include "base/bytes.h"

namespace hearsay::api {

// The file `queues` of the state directory, in which an import finds the ids of former networks:
//
//   has_stopped u8 | doubt_until_ms u64
//   | (network[32] | name_size u8 | name | size u32 | Queue as JSON)...
struct SavedQueues {
    static constexpr const char* kFileName = "queues";
    static constexpr std::size_t kFileSizeMax = std::size_t{16} << 20;
    static constexpr std::size_t kNetworkSize = 32;

    struct Queue {
        Bytes network;
        std::string name;
        QueueRecord record{};
        // A stored file may lack the rest.
        std::uint64_t last_stop_ms = 0;             // if this host was the last holder to stop
        Entries<std::uint64_t> outages{};           // see host::Outages
        std::optional<std::uint64_t> kept_after{};  // see host::QueueFile
        std::uint64_t last_grant_ms = 0;            // if its rate did not yet allow the next grant

        static void fields(auto& field, auto& self) {
            QueueRecord::fields(field, self.record);
            field.sparse("last", self.last_stop_ms);
            field.sparse("outages", self.outages);
            field.sparse("kept_after", self.kept_after);
            field.sparse("last_grant", self.last_grant_ms);
        }
    };

    bool has_stopped = false;
    WallTime doubt_until{};
    std::vector<Queue> queues{};
};

Bytes encode_saved_queues(const SavedQueues& saved);
// nullopt: it is damaged.
std::optional<SavedQueues> decode_saved_queues(ByteView content);

}  // namespace hearsay::api
