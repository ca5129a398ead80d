#pragma once

#include <map>
#include <optional>

#include "daemon/gossip/types/outputs.h"

namespace hearsay::gossip {

// Marks one moment in all streams by a number for each, so that no clock is needed to tell whether
// a message was published before it. A stream that the cut lacks lies wholly above it.
struct Cut {
    // Marks the epoch of a publisher's durable messages, which have numbers of their own.
    static constexpr std::uint64_t kDurableEpoch = std::uint64_t{1} << 62;

    std::map<std::pair<crypto::NodeId, std::uint64_t>, std::uint64_t> numbers;

    // Returns whether the message lies at or below the cut.
    bool covers(const Delivery& message) const {
        const auto found = numbers.find(
            {message.publisher, message.epoch | (message.kept_number != 0 ? kDurableEpoch : 0)});
        return found != numbers.end() && message.seq <= found->second;
    }
    bool operator==(const Cut&) const = default;
};

// The present moment as one host knows it, for the streams whose messages may still live.
struct Present {
    Cut seen;                  // what it has seen with a signature
    std::optional<Cut> heads;  // what it has heard of; nullopt until a neighbour has told it all
};

}  // namespace hearsay::gossip
