#pragma once

#include <string>
#include <vector>

#include "daemon/gossip/store/progress.h"
#include "daemon/gossip/store/streams.h"
#include "daemon/gossip/types/batch_place.h"

namespace hearsay::gossip {

// What a node had delivered when it was stopped, in its order and in each publisher's: names, by
// which a reader that comes back goes on where it was.
struct PastDeliveries {
    // It covers some topics of a batch, of which no message has the index `end` or a higher one.
    struct Pattern {
        std::string text;
        std::uint32_t end = 0;
        bool operator==(const Pattern&) const = default;
    };
    struct Batch {
        crypto::Uid uid;
        std::uint32_t message_count = 0;
        std::uint64_t delivered_ms = 0;  // Unix time, as is
        std::uint64_t ends_ms = 0;       // its deadline
        StreamKey stream;                // of one that was still stored, or the last of its stream
        std::uint64_t seq = 0;           // likewise; else 0
        bool is_displaced = false;       // DeliveryLog
        // nullopt: unknown, as the stored file lacks them.
        std::optional<std::vector<Pattern>> topics{};
        // A reader has had it before entries that stand before it in `ordered`. Only `late_batches`
        // says where that reader resumes, so without those it counts as displaced.
        bool was_read_ahead = false;
        bool was_reread = false;  // DeliveryLog::Entry::reread_to
        bool operator==(const Batch&) const = default;
    };
    struct Held {
        StreamKey stream;
        BatchPlace place;
        std::uint64_t passed = 0;  // Stream::passed
    };
    std::uint64_t epoch = 0;         // of that run
    std::uint64_t restarted_ms = 0;  // what was delivered before is not here; 0: nothing was
    std::vector<Batch> arrived;
    std::vector<std::uint32_t> ordered;  // places in `arrived`
    Bytes late_batches{};                // LateBatches::save(), which a stored file may lack
    Bytes unsent{};                      // encode_unsent(); likewise
    // The last of `ordered`, which still waited for earlier ones.
    std::vector<Held> held{};
    // For each of those its portable bytes, or none. No backlog can take a batch that is held back.
    std::vector<Bytes> held_contents{};
};

}  // namespace hearsay::gossip
