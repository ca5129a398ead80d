#pragma once

#include "daemon/gossip/store/progress.h"

namespace hearsay::gossip {

// How far each stream was accounted for, beside the saved state of one clean stop (saved_state.h):
//   "hearsay-progress-1\n" | checksum of that state[32] | has_joined u8 | stream... | checksum[32]
//   stream: publisher[32] | epoch u64 | head u64 | reported_to u64 | grown_ms u64 (Unix time)
Bytes encode_progress(const Progress& progress, ByteView state, Now now);
// Damaged bytes, and those of another stop, restore nothing.
void restore_progress(Progress& progress, ByteView bytes, ByteView state, Now now);

// What readers that resume have to know of the numbers that this host was not sent. Each record is
// size u16 | a checkpoint (delivery_frames.h).
//   - A route's says which numbers had which topics. Without that, a route that has ended could be
//     a gap for any such reader.
//   - A flooded stream has one for each of Progress::Entry::spared. `old_to` is the number, and
//     `inquiry` its Unix time in seconds.
Bytes encode_unsent(const Progress& progress, Now now);
// After restore_progress().
void restore_unsent(Progress& progress, ByteView bytes, Now now);

}  // namespace hearsay::gossip
