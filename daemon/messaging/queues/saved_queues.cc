#include "daemon/messaging/queues/saved_queues.h"

#include <charconv>

#include "base/byte_io.h"

namespace hearsay::host {
namespace {

constexpr std::string_view kLastStopStart = R"({"last":)";

}  // namespace

Bytes encode_saved_queues(const SavedQueues& saved) {
    Bytes content{static_cast<std::uint8_t>(saved.has_stopped ? 1 : 0)};
    ByteWriter writer(content);
    writer.u64(saved.doubt_until.ms);
    for (const SavedQueues::Queue& queue : saved.queues) {
        std::string text = api::to_json(queue.record);
        if (queue.last_stop.ms != 0)
            text = std::string(kLastStopStart)
                       .append(std::to_string(queue.last_stop.ms))
                       .append(",")
                       .append(text, 1);
        writer.bytes(queue.network.view());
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
        SavedQueues::Queue queue{reader.fixed<crypto::NetworkId>(),
                                 std::string(text_of(reader.bytes(reader.u8())))};
        const std::string_view text = text_of(reader.bytes(reader.u32()));
        if (!api::read_fields(text, queue.record).empty()) return std::nullopt;
        if (text.starts_with(kLastStopStart))
            std::from_chars(text.data() + kLastStopStart.size(), text.data() + text.size(),
                            queue.last_stop.ms);
        saved.queues.push_back(std::move(queue));
    }
    return saved;
}

}  // namespace hearsay::host
