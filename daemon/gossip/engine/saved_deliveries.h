#pragma once

#include <optional>

#include "daemon/gossip/messages/past_deliveries.h"

namespace hearsay::gossip {

// What was delivered, beside the saved state of one clean stop (saved_state.h). As bytes:
//   "hearsay-deliveries-1\n" | checksum of that state[32] | epoch u64 | restarted_ms u64
//   | batch_count u32 | batch... | ordered_count u32 | place u32... | checksum[32]
//   batch: uid[16] | message_count u32 | delivered_ms u64 | ends_ms u64 | publisher[32]
//          | epoch u64 | seq u64 | is_displaced u8
// Damaged bytes, and those of another stop, are none at all.
Bytes encode_deliveries(const PastDeliveries& past, ByteView state);
std::optional<PastDeliveries> decode_deliveries(ByteView bytes, ByteView state);

}  // namespace hearsay::gossip
