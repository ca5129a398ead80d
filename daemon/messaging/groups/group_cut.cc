#include "daemon/messaging/groups/group_cut.h"

#include <algorithm>

#include "base/byte_io.h"

namespace hearsay::host {
namespace {

using MaybeCut = std::optional<gossip::Cut>;

constexpr std::uint16_t kNoCut = 0xffff;
// An age is told shorter by one part in so many, since the uptimes of two hosts drift apart. NTP
// corrects a clock's rate by at most one part in 2,000.
constexpr int kDriftParts = 1000;

void lower_cut(MaybeCut& cut, const MaybeCut& other) {
    if (!other) return;
    gossip::Cut lowest;
    for (const auto& [stream, number] : (cut ? cut : other)->numbers)
        if (const auto found = other->numbers.find(stream); found != other->numbers.end())
            lowest.numbers[stream] = std::min(number, found->second);
    cut = std::move(lowest);
}

void write_cut(ByteWriter& writer, const MaybeCut& cut) {
    writer.u16(cut ? static_cast<std::uint16_t>(cut->numbers.size()) : kNoCut);
    if (!cut) return;
    for (const auto& [stream, number] : cut->numbers) {
        writer.bytes(stream.first.view());
        writer.u64(stream.second);
        writer.u64(number);
    }
}

bool read_cut(ByteReader& reader, MaybeCut& cut) {
    const std::uint16_t count = reader.u16();
    if (count > GroupCut::kStreamsMax) return count == kNoCut;
    auto& numbers = cut.emplace().numbers;
    for (unsigned left = count; left > 0 && reader.ok(); --left) {
        const auto publisher = reader.fixed<crypto::NodeId>();
        const std::uint64_t epoch = reader.u64();
        numbers[{publisher, epoch}] = reader.u64();
    }
    return reader.ok();
}

}  // namespace

bool GroupCut::merge(const GroupCut& other) {
    if (other.began != began) return false;
    const GroupCut before = *this;
    lower_cut(older, other.older);
    lower_cut(newer, other.newer);
    made_by = std::min(made_by, other.made_by);
    return older != before.older || newer != before.newer;
}

Bytes GroupCut::encode(Instant now) const {
    Bytes bytes;
    if (!older && !newer) return bytes;
    ByteWriter writer(bytes);
    writer.u64(began.ms);
    const Duration age = now - std::min(made_by, now);
    writer.u32(static_cast<std::uint32_t>(whole_ms(age - age / kDriftParts)));
    write_cut(writer, older);
    write_cut(writer, newer);
    return bytes;
}

std::optional<GroupCut> GroupCut::decode(ByteView bytes, Instant now) {
    ByteReader reader(bytes);
    GroupCut cut;
    cut.began.ms = reader.u64();
    const std::chrono::milliseconds age(reader.u32());
    if (!read_cut(reader, cut.older) || !read_cut(reader, cut.newer)) return std::nullopt;
    if (cut.older) cut.made_by = now - age;
    return cut;
}

}  // namespace hearsay::host
