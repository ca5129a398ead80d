#include "daemon/gossip/statements/membership/past_records.h"

#include <algorithm>

#include "base/byte_io.h"
#include "wire/limits.h"

namespace hearsay::gossip {

Bytes encode_past_record(const Record& record, Duration age) {
    const std::int64_t seconds = age / std::chrono::seconds(1);
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.u32(static_cast<std::uint32_t>(std::clamp<std::int64_t>(seconds, 0, UINT32_MAX)));
    writer.bytes(record.header.publisher.view());
    writer.u64(record.epoch());
    writer.u64(record.version());
    writer.u64(record.header.created_ms);
    writer.u32(record.header.lifetime_ms);
    writer.u16(static_cast<std::uint16_t>(record.header.kind));
    writer.u16(record.header.flags);
    writer.bytes(record.signature.view());
    writer.bytes(record.body);
    return bytes;
}

std::optional<PastRecord> decode_past_record(ByteView bytes) {
    ByteReader reader(bytes);
    PastRecord past;
    past.age = std::chrono::seconds(reader.u32());
    wire::BatchHeader& header = past.chunk.header;
    header.publisher = reader.fixed<crypto::NodeId>();
    header.epoch = reader.u64();
    header.seq = reader.u64();
    header.created_ms = reader.u64();
    header.lifetime_ms = reader.u32();
    header.kind = wire::Kind{reader.u16()};
    header.flags = reader.u16();
    past.chunk.signature = reader.fixed<crypto::Signature>();
    const bool is_known = header.kind == wire::Kind::presence || header.kind == wire::Kind::leave;
    if (!reader.ok() || !is_known || reader.rest().size() > kRecordSizeMax ||
        header.lifetime_ms > wire::kLifetimeMsMax)
        return std::nullopt;
    past.chunk.bytes = reader.rest();
    header.body_size = static_cast<std::uint32_t>(past.chunk.bytes.size());
    return past;
}

}  // namespace hearsay::gossip
