#pragma once

#include "addons/files/store/basis.h"

namespace hearsay::files {

// Builds the pieces of one section from the previous version, and judges whether that pays.
//
// A list of chunks costs a round trip before the piece's data, which delays every host further down
// the line. So the window is small while lists match nothing, and after a run of such pieces they
// are requested whole until one of them turns out to contain old data.
class Delta {
public:
    // Whether so much is missing that the previous version is worth reading.
    static bool is_worthwhile(const Pieces& pieces, const Pieces& older, Section section);
    // Reads that section of it. Precondition: `older` is whole.
    Delta(Pieces& pieces, std::shared_ptr<Pieces> older, Section section);

    bool wants_chunks() const { return misses_ < kMissesMax; }
    // How many pieces may be requested at once.
    std::size_t window() const;

    std::vector<Basis::Match> match(std::span<const Chunk> chunks);
    // Of a verified piece that was requested whole.
    void note_whole(Piece piece, ByteView bytes);
    // Copies the matches to their places. What cannot be read is left, and fails verification.
    void fill(std::span<const Basis::Match> matches, MutableBytes bytes) const;
    // Adds the pieces after `piece`, for as long as they continue the old data from `from` on.
    void follow(Piece piece, std::uint64_t from);

private:
    static constexpr std::size_t kWindowMin = 2;
    static constexpr std::size_t kWindowMax = 64;
    static constexpr std::size_t kMissesMax = 16;  // 2 MiB of new data

    Pieces& pieces_;
    const Section section_;
    Basis basis_;
    std::size_t window_ = kWindowMin;
    std::size_t misses_ = 0;  // consecutive pieces without a match
};

}  // namespace hearsay::files
