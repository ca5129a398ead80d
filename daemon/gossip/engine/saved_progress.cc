#include "daemon/gossip/engine/saved_progress.h"

#include "base/byte_io.h"
#include "crypto/hash.h"
#include "daemon/gossip/messages/batch/delivery_frames.h"
#include "daemon/gossip/statements/clock.h"

namespace hearsay::gossip {
namespace {

constexpr std::string_view kProgressMagic = "hearsay-progress-1\n";
constexpr std::size_t kSavedStreamSize = 64;

}  // namespace

Bytes encode_progress(const Progress& progress, ByteView state, Now now) {
    Bytes out;
    ByteWriter writer(out);
    writer.bytes(bytes_of(kProgressMagic));
    writer.bytes(crypto::blake2b({state}).view());
    writer.u8(progress.has_ever_joined() ? 1 : 0);
    for (const auto* each = progress.changed_after(0); each != nullptr;
         each = progress.changed_after(each->second.changed)) {
        const auto& [key, entry] = *each;
        const auto age = (now.monotonic - entry.grown_at) / std::chrono::milliseconds(1);
        writer.bytes(key.publisher.view());
        writer.u64(key.epoch);
        writer.u64(entry.head);
        writer.u64(entry.reported_to());
        writer.u64(now.wall.ms - std::min(now.wall.ms, static_cast<std::uint64_t>(age)));
    }
    const crypto::Hash checksum = crypto::blake2b({out});
    writer.bytes(checksum.view());
    return out;
}

void restore_progress(Progress& progress, ByteView bytes, ByteView state, Now now) {
    if (bytes.size() < crypto::Hash::kSize) return;
    const ByteView content = bytes.first(bytes.size() - crypto::Hash::kSize);
    ByteReader reader(content);
    if (crypto::Hash::from(bytes.last(crypto::Hash::kSize)) != crypto::blake2b({content}) ||
        text_of(reader.bytes(kProgressMagic.size())) != kProgressMagic ||
        reader.fixed<crypto::Hash>() != crypto::blake2b({state}) ||
        reader.rest().size() % kSavedStreamSize != 1)
        return;
    if (reader.u8() != 0) progress.note_clean_restart();
    while (!reader.at_end()) {
        const StreamKey key{reader.fixed<crypto::NodeId>(), reader.u64()};
        const std::uint64_t head = reader.u64();
        const std::uint64_t reported_to = reader.u64();
        const std::uint64_t age_ms = now.wall.ms - std::min(now.wall.ms, reader.u64());
        const std::chrono::milliseconds age(std::min<std::uint64_t>(age_ms, UINT32_MAX));
        progress.restore(key, head, reported_to, now.monotonic - age, now.monotonic);
    }
}

Bytes encode_unsent(const Progress& progress, Now now) {
    Bytes out;
    ByteWriter writer(out);
    const auto write = [&](const Checkpoint& checkpoint) {
        const Bytes record = encode_checkpoint(checkpoint);
        writer.u16(static_cast<std::uint16_t>(record.size()));
        writer.bytes(record);
    };
    for (const auto* each = progress.changed_after(0); each != nullptr;
         each = progress.changed_after(each->second.changed)) {
        const auto& [key, entry] = *each;
        if (wire::route_of(key.epoch) != 0) {
            write({key, 0, 0, entry.topics.part({1, entry.head})});
            continue;
        }
        // The time is rounded up, since one that is too early would hide a gap.
        for (const auto& [number, at] : entry.spared) {
            const std::uint64_t at_ms =
                now.wall.ms - std::min(now.wall.ms, whole_ms(now.monotonic - at));
            write({key, static_cast<std::uint32_t>(at_ms / 1000 + 1), number});
        }
    }
    return out;
}

void restore_unsent(Progress& progress, ByteView bytes, Now now) {
    for (ByteReader reader(bytes); reader.ok() && !reader.at_end();) {
        const auto record = decode_checkpoint(reader.bytes(reader.u16()));
        StreamTopics* const topics = record ? progress.topics_of(record->stream) : nullptr;
        if (topics == nullptr) continue;
        topics->merge(record->topics);
        if (record->inquiry == 0) continue;
        const std::chrono::milliseconds age(
            now.wall.ms - std::min(now.wall.ms, std::uint64_t{record->inquiry} * 1000));
        progress.note_spared(record->stream, {record->old_to + 1, record->old_to},
                             now.monotonic - age);
    }
}

}  // namespace hearsay::gossip
