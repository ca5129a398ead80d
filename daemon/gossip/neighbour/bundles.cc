#include "daemon/gossip/neighbour/bundles.h"

#include <algorithm>

namespace hearsay::gossip {

OutgoingBundle* BundleSender::find(const SendQueue::Lane& lane) {
    for (OutgoingBundle& bundle : slots_) {
        if (bundle.chunks.empty() || bundle.chunks.front() != lane.front()) continue;
        if (lane.size() >= bundle.chunks.size() &&
            std::equal(bundle.chunks.begin(), bundle.chunks.end(), lane.begin()))
            return &bundle;
        bundle.chunks.clear();
    }
    return nullptr;
}

// A bundle is abandoned once its chunks were dropped, or lost ones have been put before them.
OutgoingBundle* BundleSender::free_slot(const SendQueue& queue) {
    for (OutgoingBundle& bundle : slots_)
        if (bundle.chunks.empty() || !queue.is_next(bundle.chunks.front())) return &bundle;
    if (slots_.size() == wire::kBundleSlots) return nullptr;
    const auto number = static_cast<std::uint16_t>(slots_.size());
    return &slots_.emplace_back(OutgoingBundle{{}, {}, 0, number});
}

// A bundle ends at a multiple of its largest size, where the proof is shortest.
OutgoingBundle* BundleSender::open(const SendQueue& queue, const SendQueue::Lane& lane,
                                   const StoredBatch& batch, LinkMask to, wire::Codec& codec) {
    ChunkRef next = lane.front();
    auto end = lane.begin();
    while (end != lane.end() && *end == next && (batch.chunks[next.index].held_by & to) == 0) {
        ++end;
        if (++next.index % wire::kBundleChunksMax == 0) break;
    }
    OutgoingBundle* const bundle = end - lane.begin() < 2 ? nullptr : free_slot(queue);
    if (bundle == nullptr) return nullptr;
    content_.chunks.clear();
    for (auto ref = lane.begin(); ref != end; ++ref)
        content_.chunks.push_back(batch.frame_without_path(ref->index));
    batch.tree.range_proof(lane.front().index, content_.chunks.size(), content_.proof);
    bundle->chunks.clear();
    if (!wire::encode_bundle(content_, codec, bundle->bytes)) return nullptr;
    bundle->chunks.assign(lane.begin(), end);
    bundle->sent = 0;
    bundle->number = static_cast<std::uint16_t>(bundle->number + wire::kBundleSlots);
    return bundle;
}

bool BundleSender::fill(OutgoingBundle& bundle, wire::PlaintextWriter& writer) {
    const auto size = static_cast<std::uint16_t>(bundle.bytes.size());
    while (bundle.sent < size && writer.frame_room() > wire::Fragment::kHeaderSize) {
        const ByteView rest = ByteView(bundle.bytes).subspan(bundle.sent);
        const ByteView part =
            rest.first(std::min(rest.size(), writer.frame_room() - wire::Fragment::kHeaderSize));
        wire::encode_fragment_header(
            {bundle.number, static_cast<std::uint16_t>(bundle.sent), size, part}, fragment_header_);
        writer.add_extra(wire::Extra::fragment, fragment_header_, part);
        bundle.sent += part.size();
    }
    return bundle.sent == size;
}

ByteView BundleReceiver::add(const wire::Fragment& fragment) {
    const std::size_t index = fragment.bundle % wire::kBundleSlots;
    if (index >= slots_.size()) slots_.resize(index + 1);
    Slot& slot = slots_[index];
    if (fragment.offset == 0) {
        slot.bytes.clear();
        slot.bytes.reserve(fragment.bundle_size);
        slot.number = fragment.bundle;
    }
    if (fragment.bundle != slot.number || fragment.offset != slot.bytes.size()) return {};
    slot.bytes.insert(slot.bytes.end(), fragment.bytes.begin(), fragment.bytes.end());
    return fragment.is_last() ? ByteView(slot.bytes) : ByteView();
}

}  // namespace hearsay::gossip
