#pragma once

#include <cstdint>

namespace hearsay::gossip {

// Names a stored chunk: the place of its batch in the store, how often that place has been used
// (so that a name outlives its batch harmlessly), and the chunk's index.
struct ChunkRef {
    std::uint32_t slot = 0;
    std::uint32_t generation = 0;
    std::uint16_t index = 0;
    bool is_bulk = false;   // of a large message, and not its first: see Fetch
    std::uint8_t flow = 0;  // the same for all messages of one publisher: see SendQueue
    std::uint16_t topic = 0;   // a hash of it
    bool is_catch_up = false;  // in a queue: it was published before the link could carry it
    bool is_own = false;       // in a queue: this node has published it
    bool operator==(const ChunkRef&) const = default;
};

}  // namespace hearsay::gossip
