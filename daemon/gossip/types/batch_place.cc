#include "daemon/gossip/types/batch_place.h"

#include <algorithm>

namespace hearsay::gossip {
namespace {

// A publisher names no number that lies further below its highest.
constexpr std::uint64_t kBehindMax = 256;
constexpr std::uint64_t kNumberMax = UINT64_MAX - 1;  // as in Progress
constexpr std::uint8_t kFollowedLetters = 0x80;

}  // namespace

void append_followed(const Followed& followed, Bytes& part) {
    const bool is_letter = (followed.epoch & wire::kLetterEpoch) != 0;
    ByteWriter writer(part);
    writer.u8(static_cast<std::uint8_t>(wire::route_of(followed.epoch) |
                                        (is_letter ? kFollowedLetters : 0)));
    writer.u64(followed.seq);
}

std::vector<Followed> decode_follows(ByteView part, std::uint64_t run) {
    std::vector<Followed> all;
    for (ByteReader reader(part); !reader.rest().empty() && all.size() <= wire::kRoutesMax + 1;) {
        const std::uint8_t stream = reader.u8();
        const std::uint64_t seq = std::min(reader.u64(), kNumberMax);
        if (!reader.ok()) break;
        all.push_back({run | (stream & wire::kRoutesMax) << wire::kRouteShift |
                           ((stream & kFollowedLetters) != 0 ? wire::kLetterEpoch : 0),
                       seq});
    }
    return all;
}

void write_batch_place(ByteWriter& writer, const BatchPlace& place) {
    writer.u64(place.seq);
    writer.u16(place.flags);
    writer.u64(place.created_ms);
    writer.u8(place.is_fetched ? 1 : 0);
    Bytes follows;
    for (const Followed& one : place.follows) append_followed(one, follows);
    writer.u16(static_cast<std::uint16_t>(follows.size()));
    writer.bytes(follows);
}

BatchPlace read_batch_place(ByteReader& reader, std::uint64_t epoch) {
    BatchPlace place{reader.u64(), reader.u16(), reader.u64()};
    place.is_fetched = reader.u8() != 0;
    place.follows = decode_follows(reader.bytes(reader.u16()), wire::run_of(epoch));
    return place;
}

std::uint16_t flags_for_following(std::uint64_t last, std::uint64_t top) {
    if (last == 0) return 0;
    const std::uint64_t number = std::max(last, top - std::min(top, kBehindMax));
    return static_cast<std::uint16_t>((1 + number % kFollowsCycle) << wire::kFollowsShift);
}

std::uint64_t number_followed(std::uint16_t flags, std::uint64_t next) {
    const std::uint64_t mark = flags >> wire::kFollowsShift;
    if (mark == 0) return 0;
    const std::uint64_t lowest =
        std::clamp(next, kOvertakenMax + 1, kNumberMax - kFollowsCycle) - kOvertakenMax;
    return lowest + (mark - 1 + kFollowsCycle - lowest % kFollowsCycle) % kFollowsCycle;
}

bool says_it_follows(const Placed& later, const Placed& earlier) {
    const std::uint64_t seq = earlier.second->seq;
    if ((later.first ^ earlier.first) == wire::kLetterEpoch && wire::route_of(later.first) == 0)
        return number_followed(later.second->flags, seq) >= seq;
    return std::ranges::any_of(later.second->follows, [&](const Followed& one) {
        return one.epoch == earlier.first && one.seq >= seq;
    });
}

bool is_signed_before(const Placed& one, const Placed& other) {
    // Within this time a publisher does not sign kOvertakenMax batches, so the flags are exact.
    constexpr std::uint64_t kNearMs = 500;
    if (one.first == other.first) return one.second->seq < other.second->seq;
    if (wire::run_of(one.first) != wire::run_of(other.first))
        return wire::run_of(one.first) < wire::run_of(other.first);
    const bool is_in_flags = wire::route_of(one.first) == 0 && wire::route_of(other.first) == 0;
    // A batch names every stream for which the dates would mislead: see Router::name_followed().
    const bool is_exact = !is_in_flags || one.second->seq <= kOvertakenMax;
    if (is_exact && says_it_follows(other, one)) return true;
    if (one.second->created_ms > other.second->created_ms) return false;
    if (!says_it_follows(one, other)) return true;
    if (!is_in_flags || number_followed(one.second->flags, other.second->seq) <= kFollowsCycle)
        return false;
    // Either the number in the flags has wrapped, or the clock was set back. In the second case it
    // names exactly that batch.
    const BatchPlace next{.seq = other.second->seq + 1};
    return other.second->created_ms - one.second->created_ms > kNearMs &&
           says_it_follows(one, {other.first, &next});
}

}  // namespace hearsay::gossip
