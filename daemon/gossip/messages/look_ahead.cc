#include "daemon/gossip/messages/flood.h"
#include "wire/plaintext.h"

// What of a datagram can be done for all its chunks together.
namespace hearsay::gossip {

void Flood::look_ahead(ByteView plaintext, wire::Codec& codec, wire::FrameArena& arena) {
    leaves_.begin();
    if (plaintext.size() <= wire::kPlaintextSizeDefault) return;  // a chunk or little ones
    wire::PlaintextReader reader(plaintext, codec, arena);
    wire::Frame frame;
    using Step = wire::PlaintextReader::Step;
    for (auto step = reader.next(frame); step != Step::end && step != Step::malformed;
         step = reader.next(frame))
        if (step == Step::frame)
            if (const auto* chunk = std::get_if<wire::Chunk>(&frame); chunk && is_news(*chunk))
                leaves_.add(*chunk);
    leaves_.hash();
}

// To guess wrong costs a hash, now or later.
bool Flood::is_news(const wire::Chunk& chunk) const {
    const StoredBatch* batch = nullptr;
    if (!chunk.has_header) {
        batch = parts_.store.find(chunk.uid);
        if (batch == nullptr) return false;
    } else {
        if (!wire::is_message(chunk.header.kind)) return false;
        const Stream* const stream = parts_.streams.find(stream_of(chunk.header));
        if (stream == nullptr) return true;
        if (stream->settled.is_settled(chunk.header.seq)) return false;
        const auto stored = stream->slots.find(chunk.header.seq);
        if (stored == stream->slots.end()) return true;
        batch = &parts_.store.at(stored->second);
    }
    return chunk.index < batch->chunks.size() && !batch->chunks[chunk.index].is_held;
}

}  // namespace hearsay::gossip
