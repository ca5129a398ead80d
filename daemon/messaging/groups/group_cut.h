#pragma once

#include "daemon/gossip/types/cut.h"

namespace hearsay::host {

// Where a queue group has begun, in numbers (docs/decisions/delivery.md#cuts). A message at or
// below `older` is no job, and one above `newer` is a job although its date is earlier. For a host
// that had caught up when it began the group, the two are the same. Dates decide between them.
//
// As bytes, in the state directory and behind a GroupUpdate:
//   began_ms u64 | age_ms u32 | older cut | newer cut
//   cut: count u16, or 0xffff for none | (publisher[32] | epoch u64 | number u64)...
struct GroupCut {
    // A larger cut is not made, and dates decide. Both together then take 48 KiB.
    static constexpr std::size_t kStreamsMax = 512;

    WallTime began{UINT64_MAX};        // the group's announced beginning that it belongs to
    std::optional<gossip::Cut> older;  // what the first host had when the group began
    std::optional<gossip::Cut> newer;  // the heads that some host has known since then
    // The latest time at which `older` can have been made. It travels as an age, so it tells which
    // of two hosts has begun the group first even if their clocks were wrong.
    Instant made_by = Instant::max();

    // Keeps the lower number of each stream. Returns whether any number has changed.
    bool merge(const GroupCut& other);
    // Empty: it has neither cut.
    Bytes encode(Instant now) const;
    // Returns nullopt if the bytes are damaged.
    static std::optional<GroupCut> decode(ByteView bytes, Instant now);
};

}  // namespace hearsay::host
