#pragma once

#include <vector>

#include "addons/files/store/shape.h"

// Content-defined chunking: a boundary depends only on the bytes before it, so the same data gives
// the same chunks wherever it has moved. Hosts need not cut alike for a transfer to be correct,
// only for it to be small.
namespace hearsay::files {

struct Chunk {
    std::uint32_t size = 0;
    // The first 8 bytes of its SHA-256. Only a hint: what is built from chunks is verified as a
    // piece.
    std::uint64_t fingerprint = 0;

    bool operator==(const Chunk&) const = default;
};

// Of one piece. With more, files average less than 64 bytes, and listing them saves nothing.
inline constexpr std::size_t kChunksMax = 2048;

// The two parts of a share that resemble those of its previous version.
enum class Section : std::uint8_t { index, content };

std::uint64_t fingerprint_of(ByteView bytes);
// Appends chunks that cover `bytes`.
void cut_into_chunks(ByteView bytes, Section section, std::vector<Chunk>& chunks);

}  // namespace hearsay::files
