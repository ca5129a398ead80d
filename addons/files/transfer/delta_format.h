#pragma once

#include <functional>

#include "addons/files/store/basis.h"
#include "addons/files/transfer/stream.h"

// How a client asks for less than a piece: PROTOCOL.md, "Files".
namespace hearsay::files {

// Follows the piece's number in a request.
enum class Want : std::uint8_t {
    whole,
    chunks,  // the list of its chunks
    blocks,  // those of the BlockMap that follows
};

// One bit for each 64 bytes of a piece. Its size is fixed so that a full window of requests (17 KB)
// fits into the socket's buffers while the server is writing.
struct BlockMap {
    static constexpr std::size_t kBlockSize = 64;
    std::array<std::uint8_t, kPieceSize / kBlockSize / 8> bits{};

    // The blocks that `matches` do not cover entirely.
    static BlockMap outside(std::span<const Basis::Match> matches, std::size_t piece_size);
    // Visits each run of set blocks as offset and size, in order. Bits past the piece are ignored.
    void for_runs(std::size_t piece_size,
                  const std::function<void(std::size_t, std::size_t)>& visit) const;
    bool is_empty() const { return is_zeros(bits); }
};

void write_chunks(std::span<const Chunk> chunks, Bytes& out);
// Either none, or they cover the piece exactly; else it throws Stream::Broken.
std::vector<Chunk> receive_chunks(Stream& stream, std::size_t piece_size, Clock::duration patience);
inline constexpr std::size_t kChunkWireSize = 2 + 8;

}  // namespace hearsay::files
