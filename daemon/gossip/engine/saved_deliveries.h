#pragma once

#include <optional>

#include "daemon/gossip/messages/delivery/past_deliveries.h"

namespace hearsay::gossip {

// What was delivered, beside the saved state of one clean stop (saved_state.h). As bytes:
//   "hearsay-deliveries-1\n" | checksum of that state[32] | epoch u64 | restarted_ms u64
//   | batch_count u32 | batch... | ordered_count u32 | place u32... | content...
//   | checksum[32]
//   content: size u32 | see PastDeliveries::held_contents. A stored file may have none
//   batch: uid[16] | message_count u32 | delivered_ms u64 | ends_ms u64 | publisher[32]
//          | epoch u64 | seq u64 | order u8
//   order: 1 if it is displaced, else 2 if it was read ahead; plus 4 if it was read again. An
//          unknown value counts as displaced, so a reader that resumes
//          there gets a gap and repeats, and skips nothing.
// Damaged bytes, and those of another stop, are none at all.
Bytes encode_deliveries(const PastDeliveries& past, ByteView state);
std::optional<PastDeliveries> decode_deliveries(ByteView bytes, ByteView state);

// The topics of those batches have a file of their own:
//     magic | hash of that file[32] | for each batch: count u8 | patterns | routes | held
//     | late | hash[32]
//     pattern: size u8 | text | end u32
//     routes: size u32 | see encode_unsent()
//     held: count u32 | for each: publisher[32] | epoch u64 | write_batch_place() | passed u64
//     late: see LateBatches::save(). A stored file may end before these three
Bytes encode_delivered_topics(const PastDeliveries& past, ByteView deliveries);
// They stay unknown if it is damaged or of another stop.
void decode_delivered_topics(ByteView bytes, ByteView deliveries, PastDeliveries& past);

}  // namespace hearsay::gossip
