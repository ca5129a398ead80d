#include "daemon/messaging/groups/group_cut.h"

#include <algorithm>

#include "base/byte_io.h"

namespace hearsay::host {
namespace {

using MaybeCut = std::optional<gossip::Cut>;

constexpr std::uint16_t kNoCut = 0xffff;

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
    return *this != before;
}

Bytes GroupCut::encode() const {
    Bytes bytes;
    if (!older && !newer) return bytes;
    ByteWriter writer(bytes);
    writer.u64(began.ms);
    write_cut(writer, older);
    write_cut(writer, newer);
    return bytes;
}

std::optional<GroupCut> GroupCut::decode(ByteView bytes) {
    ByteReader reader(bytes);
    GroupCut cut;
    cut.began.ms = reader.u64();
    if (!read_cut(reader, cut.older) || !read_cut(reader, cut.newer)) return std::nullopt;
    return cut;
}

}  // namespace hearsay::host
