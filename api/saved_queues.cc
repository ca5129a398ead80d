#include "api/saved_queues.h"

#include "base/byte_io.h"

namespace hearsay::api {

Bytes encode_saved_queues(const SavedQueues& saved) {
    Bytes content{static_cast<std::uint8_t>(saved.has_stopped ? 1 : 0)};
    ByteWriter writer(content);
    writer.u64(saved.doubt_until.ms);
    for (const SavedQueues::Queue& queue : saved.queues) {
        const std::string text = to_json(queue);
        writer.bytes(queue.network);
        writer.u8(static_cast<std::uint8_t>(queue.name.size()));
        writer.bytes(bytes_of(queue.name));
        writer.u32(static_cast<std::uint32_t>(text.size()));
        writer.bytes(bytes_of(text));
    }
    return content;
}

std::optional<SavedQueues> decode_saved_queues(ByteView content) {
    ByteReader reader(content);
    SavedQueues saved{reader.u8() != 0, {reader.u64()}};
    if (!reader.ok()) return std::nullopt;
    while (!reader.at_end()) {
        const ByteView network = reader.bytes(SavedQueues::kNetworkSize);
        SavedQueues::Queue queue{{network.begin(), network.end()},
                                 std::string(text_of(reader.bytes(reader.u8())))};
        if (!read_fields(text_of(reader.bytes(reader.u32())), queue).empty()) return std::nullopt;
        saved.queues.push_back(std::move(queue));
    }
    return saved;
}

}  // namespace hearsay::api
