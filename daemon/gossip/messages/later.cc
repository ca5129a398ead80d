#include "daemon/gossip/messages/flood.h"

// Batches of kinds that only later versions know: passed on whole for as long as they live, and
// delivered to nobody.
namespace hearsay::gossip {

void Flood::accept_later(PendingBatch& pending, Now now) {
    StoredBatch& batch = parts_.store.add(pending.header, pending.uid, pending.signature,
                                          pending.tree.root(), end_of(pending.header, now));
    batch.tree = std::move(pending.tree);
    store_chunks(batch, pending, now);
}

// No stream says that it is settled: its uid has to, until check_lifetime() refuses every copy.
void Flood::remember_later(const StoredBatch& batch, Now now) {
    const auto left =
        std::chrono::milliseconds(static_cast<std::int64_t>(batch.header.created_ms - now.wall.ms) +
                                  batch.header.lifetime_ms);
    dedup_.insert(batch.uid, now.monotonic + left + core_.config.flood.clock_skew_max,
                  now.monotonic);
}

// The released version 1 passes on several chunks of what it does not know without their paths,
// and whoever gets those takes it for a forger. Letters go round it altogether: it would charge
// them to its publisher's presence.
bool Flood::can_take(const Link& link, const StoredBatch& batch) {
    const wire::Kind kind = batch.header.kind;
    if (link.reads_extras() || kind == wire::Kind::message) return true;
    return batch.chunks.size() == 1 && kind != wire::Kind::letter && kind != wire::Kind::answer;
}

}  // namespace hearsay::gossip
