#pragma once

#include <memory>
#include <span>

#include "addons/files/store/pieces.h"

namespace hearsay::files {

// One section of the previous version of a share, searchable by chunk. For one thread.
//
// It reads only what that version's listing names. Whoever supplies the chunks learns which of them
// are here, so a file that somebody has added to the directory must stay out of it.
//
// At most kAnchorsMax chunks are indexed (2 MiB): all of them up to about 250 MB, beyond that a
// sample by fingerprint. The others are found by comparing the bytes next to a match.
class Basis {
public:
    // `size` bytes at `offset` in a piece are those at `from` in this section.
    struct Match {
        std::uint32_t offset;
        std::uint32_t size;
        std::uint64_t from;
    };
    static constexpr std::size_t kAnchorsMax = std::size_t{128} << 10;

    // Reads the whole section. `checkpoint` is called for each piece, and may throw to stop it.
    Basis(std::shared_ptr<Pieces> older, Section section, const std::function<void()>& checkpoint,
          std::size_t anchors_max = kAnchorsMax);

    // For the chunks of one piece; ascending, and merged where they continue each other.
    std::vector<Match> find(std::span<const Chunk> chunks);
    // False: out of range, or no longer on the disk.
    bool read(std::uint64_t from, MutableBytes into) const;

private:
    // Neighbouring chunks are compared one by one, and each read of a tree scans its listing.
    static constexpr std::size_t kCacheSize = std::size_t{48} << 10;

    struct Anchor {
        std::uint64_t fingerprint;
        std::uint64_t from;
    };

    void add(Anchor anchor, std::size_t anchors_max);
    void sort_anchors();
    std::optional<std::uint64_t> look_up(const Chunk& chunk) const;
    bool is_at(const Chunk& chunk, std::uint64_t from);

    const std::shared_ptr<Pieces> older_;
    const Section section_;
    std::uint64_t end_ = 0;  // of the section
    std::vector<Anchor> anchors_;
    std::uint64_t sample_mask_ = 0;  // an anchor's fingerprint has none of these bits
    Bytes cache_;
    std::uint64_t cache_from_ = 0;
};

}  // namespace hearsay::files
