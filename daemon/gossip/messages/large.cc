#include "daemon/gossip/messages/flood.h"

// Large messages: only their first chunk is flooded, Fetch brings the rest.
namespace hearsay::gossip {

crypto::NodeId Flood::charged_for(const crypto::NodeId& publisher) const {
    return parts_.membership.find(publisher) == nullptr ? crypto::NodeId{} : publisher;
}

// A header may claim 4,096 chunks, each with its place in the store, and none may ever come.
Flood::Gate Flood::check_room_for_large(const wire::BatchHeader& header, Instant now) {
    if (header.chunk_count <= wire::kFloodedChunksMax) return Gate::pass;
    StoredBatch* stalled = nullptr;
    const bool has_room = parts_.fetch.has_room(charged_for(header.publisher), now, stalled);
    if (stalled != nullptr) {
        removed_.clear();
        parts_.store.give_up(*stalled, removed_);
        note_removed(removed_);
    }
    if (has_room) return Gate::pass;
    core_.count(Counter::partial_evicted);
    return Gate::refused;
}

void Flood::fetch_rest(const StoredBatch& batch, const PendingBatch& pending, Instant now) {
    LinkMask sources = mask_of(pending.first_slot);
    for (const std::size_t slot : pending.arrivals) sources |= mask_of(slot);
    parts_.fetch.begin(batch, charged_for(batch.header.publisher), sources, now);
}

// Those that are not sent a publisher's messages could not have used it before it was whole.
void Flood::tell_of_large(const StoredBatch& batch, Instant now) {
    const LinkMask lazy = parts_.tree.lazy(batch.header.publisher, now);
    parts_.links.for_each([&](const Link& link) {
        if ((lazy & link.mask()) != 0 || link.is_slow()) untold_ |= link.mask();
    });
}

}  // namespace hearsay::gossip
