#pragma once

#include <vector>

#include "daemon/gossip/neighbour/send_queue.h"
#include "daemon/gossip/store/chunk_store.h"
#include "wire/bundle.h"
#include "wire/plaintext.h"

// The two ends of a link's bundles (wire/bundle.h). Lanes take turns datagram by datagram, so each
// direction has up to wire::kBundleSlots under way, one for each lane.
//
// Fragments are never sent again. The chunks of a bundle count as sent in the packet of its last
// fragment, and the receiver does not acknowledge that packet if a fragment is missing. So loss
// recovery queues them again as it does any other chunks.
namespace hearsay::gossip {

// Its chunks stay at the front of their lane until the last fragment has left. So they keep their
// order and count in every queue length, and a bundle can be abandoned at any time.
struct OutgoingBundle {
    std::vector<ChunkRef> chunks;  // none: the slot is free
    Bytes bytes;
    std::size_t sent = 0;
    std::uint16_t number = 0;
};

class BundleSender {
public:
    // The one that has begun with the front of this lane; nullptr: none.
    OutgoingBundle* find(const SendQueue::Lane& lane);
    // Of the chunks at the front of the lane, which are of this batch. nullptr: there is only one,
    // or all slots are in use.
    OutgoingBundle* open(const SendQueue& queue, const SendQueue::Lane& lane,
                         const StoredBatch& batch, LinkMask to, wire::Codec& codec);
    // Adds as much as fits. True: the last fragment is in.
    bool fill(OutgoingBundle& bundle, wire::PlaintextWriter& writer);
    void abandon_all() {
        for (OutgoingBundle& bundle : slots_) bundle.chunks.clear();
    }

private:
    OutgoingBundle* free_slot(const SendQueue& queue);

    std::vector<OutgoingBundle> slots_;
    wire::Bundle content_;  // scratch, as is:
    Bytes fragment_header_;
};

// Holds at most wire::kBundleSizeMax bytes in each slot.
class BundleReceiver {
public:
    // The whole bundle, valid until the next call; else empty.
    ByteView add(const wire::Fragment& fragment);
    void reset() { slots_.clear(); }

private:
    struct Slot {
        Bytes bytes;
        std::uint16_t number = 0;
    };
    std::vector<Slot> slots_;
};

}  // namespace hearsay::gossip
