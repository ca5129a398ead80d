#include "addons/files/transfer/delta.h"

#include <algorithm>

namespace hearsay::files {

bool Delta::is_worthwhile(const Pieces& pieces, const Pieces& older, Section section) {
    // A guess: indexing at 500 MB/s then takes as long as fetching at 2 MB/s.
    constexpr std::uint64_t kReadPerMissingMax = 256;
    // Below this, an index is sent sooner than it is negotiated.
    constexpr std::uint64_t kIndexSizeMin = 16 << 10;
    const Shape& shape = pieces.shape();
    if (section == Section::index)
        return shape.index_size() >= kIndexSizeMin &&
               older.shape().index_size() <= kReadPerMissingMax * shape.index_size();
    std::uint64_t missing = 0;
    for (Piece piece = pieces.next_missing(); piece < shape.count();
         piece = pieces.next_missing(piece + 1))
        missing += shape.size_of(piece);
    return older.shape().stored <= kReadPerMissingMax * missing;
}

Delta::Delta(Pieces& pieces, std::shared_ptr<Pieces> older, Section section)
    : pieces_(pieces),
      section_(section),
      basis_(std::move(older), section, [&pieces] { pieces.require_wanted(); }) {}

std::size_t Delta::window() const {
    // When old data returns, the pieces in flight are wasted: at most a quarter of the new data.
    return wants_chunks() ? window_ : std::min(kWindowMax, misses_ / 4);
}

std::vector<Basis::Match> Delta::match(std::span<const Chunk> chunks) {
    std::vector<Basis::Match> matches = basis_.find(chunks);
    std::size_t matched = 0;
    for (const Basis::Match& each : matches) matched += each.size;
    // Less would not repay the list and the map of blocks: a header that many files share, say.
    const bool is_hit = matched >= 2 * chunks.size() * sizeof(Chunk) && matched > 0;
    misses_ = is_hit ? 0 : misses_ + 1;
    window_ = std::clamp(is_hit ? 2 * window_ : window_ / 2, kWindowMin, kWindowMax);
    return matches;
}

void Delta::note_whole(Piece piece, ByteView bytes) {
    if (wants_chunks()) return;
    // Cutting a piece costs as much CPU as receiving it.
    if (misses_ % 4 == 0)
        match(pieces_.chunks_of(piece, bytes));
    else
        ++misses_;
}

void Delta::fill(std::span<const Basis::Match> matches, MutableBytes bytes) const {
    for (const Basis::Match& each : matches)
        if (!basis_.read(each.from, bytes.subspan(each.offset, each.size))) return;
}

void Delta::follow(Piece piece, std::uint64_t from) {
    const Shape& shape = pieces_.shape();
    const Piece end = section_ == Section::index ? shape.first_of_content() : shape.count();
    Bytes bytes;
    for (Piece next = pieces_.next_missing(piece + 1); next < end;
         next = pieces_.next_missing(next + 1)) {
        pieces_.require_wanted();
        bytes.resize(shape.size_of(next));
        const std::uint64_t skipped = std::uint64_t{next - piece - 1} * kPieceSize;
        if (!basis_.read(from + skipped, bytes) || !pieces_.add(next, bytes)) return;
        window_ = kWindowMin;  // edits are far apart, so most lists would be requested in vain
    }
}

}  // namespace hearsay::files
