#pragma once

#include <string>

#include "addons/files/local/listing.h"

namespace hearsay::files {

// SHA-256, for which processors have instructions.
using Hash = FixedBytes<32, struct HashTag>;
Hash hash_of(ByteView bytes);
std::string hex_of(const Hash& hash);
// Throws Trouble.
Hash hash_in(const std::string& hex);

// A host passes a piece on when it has proved it, so the last of 40 is 40 pieces behind: 45 ms at
// 1 Gbit/s. A bit for each piece is all that is in memory: 1 MiB for 1 TiB.
inline constexpr std::size_t kPieceSize = 128 << 10;
// Of a full piece of zeros, which is neither sent nor stored.
const Hash& hash_of_zeros();

using Piece = std::uint32_t;

// How something that is shared is cut up. Each piece is proved by one with a lower number:
//
//   piece 0       the hashes of the index's pieces; its own hash is `root`
//   the index     the hashes of the content's pieces, then the listing
//   the content   the bytes of all files, back to back
//
// The first two stand in the file "index", piece N at N * kPieceSize.
struct Shape {
    static constexpr std::uint64_t kIndexSizeMax = kPieceSize / Hash::kSize * kPieceSize;

    Hash root;
    std::uint64_t size = 0;    // of the content
    std::uint64_t stored = 0;  // the same without pieces of zeros
    std::uint64_t entries = 0;
    std::uint64_t listing_size = 0;

    // Precondition of the rest.
    bool is_possible() const;

    Piece first_of_content() const;
    Piece count() const;
    std::size_t size_of(Piece piece) const;
    // In the file "index", or in the content.
    std::uint64_t offset_of(Piece piece) const;
    // In the file "index"; not of piece 0.
    std::uint64_t offset_of_hash(Piece piece) const;
    std::uint64_t offset_of_listing() const;
    std::uint64_t index_size() const;
    // What counts against files.room.
    std::uint64_t room() const { return stored + index_size() + entries * kEntryRoom; }
};

}  // namespace hearsay::files
