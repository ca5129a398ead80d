#include "addons/files/transfer/delta_format.h"

namespace hearsay::files {

BlockMap BlockMap::outside(std::span<const Basis::Match> matches, std::size_t piece_size) {
    BlockMap map;
    const auto set = [&](std::size_t begin, std::size_t end) {
        if (begin >= end) return;
        for (std::size_t block = begin / kBlockSize; block * kBlockSize < end; ++block)
            map.bits[block / 8] |= static_cast<std::uint8_t>(1U << (block % 8));
    };
    std::size_t covered = 0;
    for (const Basis::Match& match : matches) {
        set(covered, match.offset);
        covered = match.offset + match.size;
    }
    set(covered, piece_size);
    return map;
}

void BlockMap::for_runs(std::size_t piece_size,
                        const std::function<void(std::size_t, std::size_t)>& visit) const {
    const auto is_set = [&](std::size_t offset) {
        const std::size_t block = offset / kBlockSize;
        return offset < piece_size && (bits[block / 8] >> (block % 8) & 1) != 0;
    };
    for (std::size_t end = 0; end < piece_size; end += kBlockSize) {
        const std::size_t begin = end;
        while (is_set(end)) end += kBlockSize;
        if (end > begin) visit(begin, std::min(end, piece_size) - begin);
    }
}

void write_chunks(std::span<const Chunk> chunks, Bytes& out) {
    ByteWriter writer(out);
    writer.u16(static_cast<std::uint16_t>(chunks.size()));
    for (const Chunk& chunk : chunks) {
        writer.u16(static_cast<std::uint16_t>(chunk.size));
        writer.u64(chunk.fingerprint);
    }
}

std::vector<Chunk> receive_chunks(Stream& stream, std::size_t piece_size,
                                  Clock::duration patience) {
    Bytes bytes(2);
    stream.receive(bytes, patience);
    const std::size_t count = ByteReader(bytes).u16();
    if (count > kChunksMax) throw Stream::Broken("it has listed too many chunks");
    bytes.resize(count * kChunkWireSize);
    stream.receive(bytes, patience);

    ByteReader reader(bytes);
    std::vector<Chunk> chunks(count);
    std::size_t total = 0;
    for (Chunk& chunk : chunks) {
        chunk.size = reader.u16();
        chunk.fingerprint = reader.u64();
        if (chunk.size == 0) throw Stream::Broken("it has listed an empty chunk");
        total += chunk.size;
    }
    if (count > 0 && total != piece_size)
        throw Stream::Broken("its chunks do not add up to the piece");
    return chunks;
}

}  // namespace hearsay::files
