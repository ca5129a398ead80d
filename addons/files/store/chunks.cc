#include "addons/files/store/chunks.h"

#include <algorithm>

namespace hearsay::files {
namespace {

struct ChunkSizes {
    std::size_t min;
    unsigned bits;  // on average a boundary comes 2^bits bytes after the minimum
    std::size_t max;
};
// 2.5 KiB on average: the list of chunks costs 0.4% of the data, and an edit about two chunks.
constexpr ChunkSizes kContentChunks{512, 11, 16 << 10};
// About five entries of a listing, so that one changed size leaves most others reusable.
constexpr ChunkSizes kIndexChunks{64, 7, 1 << 10};

using GearTable = std::array<std::uint64_t, 256>;

GearTable make_gear_table() {
    GearTable table{};
    for (std::size_t value = 0; value < table.size(); ++value) {
        const auto byte = static_cast<std::uint8_t>(value);
        table[value] = fingerprint_of({&byte, 1});
    }
    return table;
}

// The gear hash: each shift pushes out the byte that came 64 bytes earlier.
std::size_t first_chunk_size(ByteView bytes, const ChunkSizes& sizes) {
    static const GearTable gear = make_gear_table();
    const std::size_t end = std::min(bytes.size(), sizes.max);
    if (end <= sizes.min) return end;
    const std::uint64_t limit = std::uint64_t{1} << (64 - sizes.bits);
    const std::uint8_t* const data = bytes.data();
    const std::uint64_t* const table = gear.data();
    std::uint64_t hash = 0;
    std::size_t size = sizes.min - 64;
    while (size < sizes.min) hash = (hash << 1) + table[data[size++]];
    while (size < end && hash >= limit) hash = (hash << 1) + table[data[size++]];
    return size;
}

}  // namespace

std::uint64_t fingerprint_of(ByteView bytes) {
    const Hash hash = hash_of(bytes);
    return ByteReader(hash.view()).u64();
}

void cut_into_chunks(ByteView bytes, Section section, std::vector<Chunk>& chunks) {
    const ChunkSizes& sizes = section == Section::index ? kIndexChunks : kContentChunks;
    while (!bytes.empty()) {
        const std::size_t size = first_chunk_size(bytes, sizes);
        chunks.push_back({static_cast<std::uint32_t>(size), fingerprint_of(bytes.first(size))});
        bytes = bytes.subspan(size);
    }
}

}  // namespace hearsay::files
