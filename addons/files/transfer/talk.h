#pragma once

#include "addons/files/transfer/pace.h"
#include "addons/files/transfer/stream.h"

// What two services say to each other: docs/internals/PROTOCOL.md, "Files".
//
// Hosts stand in a line behind whoever has the file. Each takes the pieces, in order, from the one
// before it and feeds one behind it, so every cable carries one copy each way and no switch has to
// queue. Nobody plans the line: a host that feeds one already names that one to the next who
// knocks.
namespace hearsay::files {

enum class Manner : std::uint8_t {
    in_line,   // if you feed nobody, and have the piece or soon will
    if_free,   // if you feed nobody, and have it
    on_trial,  // if you have it, and nobody has tried you lately
    anyway,    // if you have it
};
// Manner, root, piece.
inline constexpr std::size_t kKnockSize = 1 + Hash::kSize + 4;

// `failed`: it is short of descriptors or memory.
enum class Verdict : std::uint8_t { no, yes, busy, failed };
// Verdict, and of `busy` where to knock next.
inline constexpr std::size_t kVerdictSize = 1 + PeerKey::kSize;

// How long a host waits for a piece that it is asked for: at a knock, and later.
inline constexpr auto kKnockWait = 2s;
inline constexpr auto kPieceWait = 10s;

// What all transfers of a host have in common.
struct Cable {
    Tls tls;
    Peers peers;
    Pace in;
    Pace out;
};

}  // namespace hearsay::files
