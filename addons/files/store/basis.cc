#include "addons/files/store/basis.h"

#include <algorithm>

namespace hearsay::files {

Basis::Basis(std::shared_ptr<Pieces> older, Section section,
             const std::function<void()>& checkpoint, std::size_t anchors_max)
    : older_(std::move(older)), section_(section) {
    const Shape& shape = older_->shape();
    const bool is_index = section == Section::index;
    const Piece last = is_index ? shape.first_of_content() : shape.count();
    end_ = is_index ? kPieceSize + shape.index_size() : shape.size;
    Bytes bytes;
    for (Piece piece = is_index ? 1 : shape.first_of_content(); piece < last; ++piece) {
        checkpoint();
        std::uint64_t from = shape.offset_of(piece);
        bytes.resize(shape.size_of(piece));
        if (older_->is_hole(piece) || !read(from, bytes)) continue;
        for (const Chunk& chunk : older_->chunks_of(piece, bytes)) {
            add({chunk.fingerprint, from}, anchors_max);
            from += chunk.size;
        }
    }
    sort_anchors();
}

std::vector<Basis::Match> Basis::find(std::span<const Chunk> chunks) {
    std::vector<std::optional<std::uint64_t>> places;
    places.reserve(chunks.size());
    std::optional<std::uint64_t> next;  // where the previous chunk ends
    for (const Chunk& chunk : chunks) {
        auto place = look_up(chunk);
        if (next && place != next && is_at(chunk, *next)) place = next;
        places.push_back(place);
        next = place ? std::optional(*place + chunk.size) : std::nullopt;
    }
    for (std::size_t at = chunks.size(); at-- > 1;) {
        const Chunk& before = chunks[at - 1];
        const std::uint64_t end = places[at].value_or(0);
        if (!places[at - 1] && end >= before.size && is_at(before, end - before.size))
            places[at - 1] = end - before.size;
    }

    std::vector<Match> matches;
    std::uint32_t offset = 0;
    for (std::size_t at = 0; at < chunks.size(); offset += chunks[at++].size) {
        const auto& place = places[at];
        if (!place) continue;
        if (!matches.empty() && matches.back().offset + matches.back().size == offset &&
            matches.back().from + matches.back().size == *place)
            matches.back().size += chunks[at].size;
        else
            matches.push_back({offset, chunks[at].size, *place});
    }
    return matches;
}

bool Basis::read(std::uint64_t from, MutableBytes into) const {
    return from + into.size() <= end_ && older_->peek(section_, from, into);
}

void Basis::add(Anchor anchor, std::size_t anchors_max) {
    if ((anchor.fingerprint & sample_mask_) != 0) return;
    anchors_.push_back(anchor);
    if (anchors_.size() < anchors_max) return;
    sort_anchors();
    while (anchors_.size() > anchors_max * 3 / 4) {
        sample_mask_ = 2 * sample_mask_ + 1;
        std::erase_if(anchors_,
                      [&](const Anchor& each) { return (each.fingerprint & sample_mask_) != 0; });
    }
}

void Basis::sort_anchors() {
    std::ranges::sort(anchors_, {}, &Anchor::fingerprint);
    // Clang 14 cannot compile libstdc++'s ranges::unique.
    const auto is_same = [](Anchor a, Anchor b) { return a.fingerprint == b.fingerprint; };
    anchors_.erase(std::unique(anchors_.begin(), anchors_.end(), is_same), anchors_.end());
}

std::optional<std::uint64_t> Basis::look_up(const Chunk& chunk) const {
    const auto found =
        std::ranges::lower_bound(anchors_, chunk.fingerprint, {}, &Anchor::fingerprint);
    if (found == anchors_.end() || found->fingerprint != chunk.fingerprint) return std::nullopt;
    return found->from;
}

bool Basis::is_at(const Chunk& chunk, std::uint64_t from) {
    if (from + chunk.size > end_) return false;
    if (from < cache_from_ || from + chunk.size > cache_from_ + cache_.size()) {
        cache_from_ =
            from - std::min<std::uint64_t>(from, kCacheSize / 4);  // find() goes both ways
        const std::uint64_t end = std::max(from + chunk.size, cache_from_ + kCacheSize);
        cache_.resize(static_cast<std::size_t>(std::min(end, end_) - cache_from_));
        if (!read(cache_from_, cache_)) {
            cache_.clear();
            return false;
        }
    }
    const auto skipped = static_cast<std::size_t>(from - cache_from_);
    return fingerprint_of(ByteView(cache_).subspan(skipped, chunk.size)) == chunk.fingerprint;
}

}  // namespace hearsay::files
