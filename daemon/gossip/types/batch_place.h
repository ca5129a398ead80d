#pragma once

#include <utility>
#include <vector>

#include "base/byte_io.h"
#include "wire/frame.h"

// How a batch says where it stands among the other streams of its publisher.
namespace hearsay::gossip {

// A reader allows for so many batches of one stream to overtake one of the other.
inline constexpr std::uint64_t kOvertakenMax = 1024;
// The flags have room for a number modulo this, and 0 for none.
inline constexpr std::uint64_t kFollowsCycle = (0x10000 >> wire::kFollowsShift) - 1;

// The header flags of a batch that follows number `last` of its publisher's other stream, whose
// highest number is `top`. Both are 0 while there is none.
std::uint16_t flags_for_following(std::uint64_t last, std::uint64_t top);
// That number again, if it is less than 1,024 below `next` and less than 3,000 above.
// 0: it follows nothing, or the publisher does not
// say.
std::uint64_t number_followed(std::uint16_t flags, std::uint64_t next);

// A batch that follows batches of routes, or is one, names the last batch of each other stream of
// its run in PartType::follows: for each, route u8 (bit 7: letters) | seq u64.
struct Followed {
    std::uint64_t epoch = 0;
    std::uint64_t seq = 0;
};
void append_followed(const Followed& followed, Bytes& part);
// What is malformed or too much is left out.
std::vector<Followed> decode_follows(ByteView part, std::uint64_t run);

struct BatchPlace {
    std::uint64_t seq = 0;
    std::uint16_t flags = 0;
    std::uint64_t created_ms = 0;
    bool is_history = false;
    std::vector<Followed> follows{};
    bool is_routed = false;   // it has not come by the flood
    bool is_fetched = false;  // this host was spared it, and has asked for it later
};

// For the state directory: seq u64 | flags u16 | created_ms u64 | is_fetched u8 | size u16 |
// follows
void write_batch_place(ByteWriter& writer, const BatchPlace& place);
BatchPlace read_batch_place(ByteReader& reader, std::uint64_t epoch);

// A batch, and the epoch of its stream.
using Placed = std::pair<std::uint64_t, const BatchPlace*>;

bool says_it_follows(const Placed& later, const Placed& earlier);
// For two batches of a publisher, however far apart. Of `other` only number and time are needed,
// unless the publisher's clock was set back between them. Two batches of one millisecond that do
// not name each other are each before the other.
bool is_signed_before(const Placed& one, const Placed& other);

}  // namespace hearsay::gossip
