#include "daemon/gossip/messages/batch/batch_content.h"

namespace hearsay::gossip {

bool BatchContent::read(const StoredBatch& batch, Bytes& memory) {
    memory.clear();
    memory.reserve(batch.byte_count);  // growing by doubling would touch twice the memory
    memory.assign(batch.topic.begin(), batch.topic.end());
    for (const StoredChunk& chunk : batch.chunks)
        memory.insert(memory.end(), chunk.bytes.begin(), chunk.bytes.end());
    return read(batch.header, text_of(ByteView(memory).first(batch.topic.size())),
                ByteView(memory).subspan(batch.topic.size()));
}

bool BatchContent::read(const wire::BatchHeader& header, std::string_view topic, ByteView body) {
    letter.reset();
    letter_bytes = follows = {};
    run_seq = 0;
    if (body.size() != header.body_size) return false;
    if (wire::is_message(header.kind) && (header.flags & wire::kFlagMixed) != 0) {
        if (!split_mixed_body(body, payloads, sections, &follows, &run_seq)) return false;
    } else {
        if (!split_body(body, payloads)) return false;
        sections.assign({{topic, 0, payloads.size()}});
    }
    if (!wire::is_addressed(header.kind)) return true;
    letter_bytes = payloads.back();
    letter = decode_letter(letter_bytes);
    payloads.pop_back();
    if (--sections.back().end == sections.back().begin) return false;
    // No ACL matches the empty topic, so only replies and reminders may have it.
    if (letter && letter->kind < Letter::Kind::answer && sections.front().topic.empty())
        return false;
    // Each content key costs a key exchange, so a batch has only one.
    return letter && (!letter->is_sealed || letter->has_shared_key() || payloads.size() == 1);
}

std::size_t BatchContent::size_of(const Section& section) const {
    std::size_t size = wire::kMessageOverhead + section.topic.size() + section.headers.size();
    for (std::size_t i = section.begin; i < section.end; ++i)
        size += wire::kMessageOverhead + payloads[i].size();
    return size;
}

}  // namespace hearsay::gossip
