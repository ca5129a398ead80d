#include "daemon/gossip/store/streams.h"

#include <algorithm>
#include <bit>
#include <limits>
#include <utility>

#include "base/insist.h"

namespace hearsay::gossip {
namespace {

constexpr std::uint64_t kLast = std::numeric_limits<std::uint64_t>::max();
constexpr std::uint64_t kWordsKept = 8;  // 64 bytes

std::uint64_t add_saturating(std::uint64_t a, std::uint64_t b) {
    return b > kLast - a ? kLast : a + b;
}

}  // namespace

Streams::Streams(Core& core, std::size_t count_max)
    : core_(core), count_max_(count_max), progress_(core, count_max) {}

Stream* Streams::find(const StreamKey& key) {
    const auto found = streams_.find(key);
    return found == streams_.end() ? nullptr : &found->second;
}

std::vector<const Stream*> Streams::of_run(const crypto::NodeId& publisher,
                                           std::uint64_t run) const {
    std::vector<const Stream*> found;
    for (auto next = streams_.lower_bound({publisher, run});
         next != streams_.end() && next->first.publisher == publisher; ++next)
        if (wire::run_of(next->first.epoch) == wire::run_of(run)) found.push_back(&next->second);
    return found;
}

Stream& Streams::get(const StreamKey& key, Instant now) {
    if (Stream* known = find(key)) return *known;
    if (streams_.size() >= count_max_) {
        core_.count(Counter::streams_evicted);
        erase(streams_.find(by_age_.begin()->second));
    }
    Stream& stream = streams_.try_emplace(key).first->second;
    stream.key = key;
    stream.forget_at = now;
    by_age_.emplace(now, key);
    touch(stream, now);
    return stream;
}

// The longest a batch accepted now, or created now and still on its way, can be acceptable
// anywhere: the longest lifetime, and the skew either way.
void Streams::touch(Stream& stream, Instant now) {
    by_age_.erase({stream.forget_at, stream.key});
    stream.forget_at = now + std::chrono::milliseconds(wire::kLifetimeMsMax) +
                       2 * core_.config.flood.clock_skew_max;
    by_age_.emplace(stream.forget_at, stream.key);
}

void Streams::settle(Stream& stream, const wire::NumberRange& range) {
    StreamWindow& window = stream.settled;
    const std::uint64_t given_up = window.given_up();
    hole_count_ -= std::min(hole_count_, window.hole_count());
    window.settle(range);
    // One is always allowed, so that other streams cannot take all room from this one.
    window.limit_holes(kHolesInAllMax - std::min(hole_count_, kHolesInAllMax - 1));
    hole_count_ += window.hole_count();
    core_.count(Counter::streams_given_up, window.given_up() - given_up);
}

void Streams::reopen(Instant now) {
    progress_.reopen(now);
    for (const auto& [key, stream] : streams_)
        if (const Progress::Entry* const entry = progress_.find(key))
            account_settled(stream, entry->excused_to);
}

void Streams::reopen(const StreamKey& key, const RangeSet& numbers, Instant now) {
    progress_.reopen(key, numbers, now);
    if (const Stream* const stream = find(key)) account_settled(*stream, 0);
}

void Streams::account_settled(const Stream& stream, std::uint64_t after) {
    const StreamWindow& window = stream.settled;
    progress_.account(stream.key, {1, window.complete_to()});
    for (auto run = window.next_settled(after); run; run = window.next_settled(run->last))
        progress_.account(stream.key, *run);
}

void Streams::note_stored(Stream& stream, std::uint64_t seq, std::uint32_t slot) {
    stream.slots[seq] = slot;
    stream.top = std::max(stream.top, seq);
}

void Streams::note_whole(Stream& stream, std::uint64_t seq) {
    stream.whole.add(seq);
    by_change_.erase(stream.changed);
    stream.changed = ++change_count_;
    by_change_.emplace(stream.changed, stream.key);
}

void Streams::note_removed(const StreamKey& key, std::uint64_t seq) {
    Stream* stream = find(key);
    if (stream == nullptr) return;
    stream->slots.erase(seq);
    stream->whole.remove(seq);
    if (stream->whole.is_empty()) by_change_.erase(stream->changed);
}

Stream* Streams::changed_after(std::uint64_t change) {
    const auto next = by_change_.upper_bound(change);
    return next == by_change_.end() ? nullptr : find(next->second);
}

void Streams::expire(Instant now) {
    while (!by_age_.empty() && by_age_.begin()->first <= now)
        erase(streams_.find(by_age_.begin()->second));
}

std::optional<Instant> Streams::next_deadline() const {
    if (by_age_.empty()) return std::nullopt;
    return by_age_.begin()->first;
}

void Streams::erase(std::map<StreamKey, Stream>::iterator at) {
    hole_count_ -= std::min(hole_count_, at->second.settled.hole_count());
    by_change_.erase(at->second.changed);
    by_age_.erase({at->second.forget_at, at->first});
    streams_.erase(at);
}

void Streams::check_invariants() const {
    progress_.check_invariants();
    INSIST(streams_.size() <= count_max_);
    INSIST(by_age_.size() == streams_.size());
    for (const auto& [change, key] : by_change_) {
        const auto found = streams_.find(key);
        INSIST(found != streams_.end() && found->second.changed == change);
    }
    for (const auto& [key, stream] : streams_) {
        INSIST(key == stream.key);
        INSIST(by_age_.contains({stream.forget_at, key}));
        INSIST(stream.whole.is_empty() || by_change_.contains(stream.changed));
    }
}

// ---- what is settled ----------------------------------------------------------------------------

StreamWindow::StreamWindow(std::uint64_t width_max, std::size_t holes_max)
    : width_max_(width_max), holes_max_(holes_max) {
    INSIST(width_max > 0);
    INSIST(width_max <= std::uint64_t{1} << 32);
}

bool StreamWindow::is_settled(std::uint64_t seq) const {
    if (seq <= floor_) return !holes_.contains(seq);
    if (seq - floor_ > ring_bits()) return false;
    return (bits_[(seq / 64) & (bits_.size() - 1)] >> (seq % 64) & 1) != 0;
}

bool StreamWindow::settle(std::uint64_t seq) {
    if (is_settled(seq)) return false;
    if (seq <= floor_) {
        settle({seq, seq});
        return true;
    }
    if (seq - floor_ > width_max_) slide_to(seq - width_max_);
    top_ = std::max(top_, seq);
    if (seq == floor_ + 1) {
        floor_ = seq;
        absorb();
        return true;
    }
    cover(seq);
    bits_[(seq / 64) & (bits_.size() - 1)] |= std::uint64_t{1} << (seq % 64);
    ++settled_above_;
    return true;
}

void StreamWindow::settle(const wire::NumberRange& range) {
    if (range.first > range.last) return;
    holes_.remove(range);
    limit_holes(holes_max_);
    if (range.last <= floor_) return;
    if (range.last - floor_ > width_max_ && range.first > floor_ + 1)
        slide_to(std::min(range.first - 1, range.last - width_max_));
    if (range.first <= floor_ + 1) {
        raise_floor(range.last);
        absorb();
        return;
    }
    for (std::uint64_t seq = range.first; seq < range.last; ++seq) settle(seq);
    settle(range.last);
}

std::optional<wire::NumberRange> StreamWindow::next_missing(std::uint64_t after) const {
    const auto hole = after < floor_ ? holes_.first_present({after + 1, floor_}) : std::nullopt;
    return hole ? hole : next_run(after, false);
}

std::optional<wire::NumberRange> StreamWindow::next_settled(std::uint64_t after) const {
    after = std::max(after, complete_to());
    const auto run = after < floor_ ? holes_.first_absent({after + 1, floor_}) : std::nullopt;
    return run ? run : next_run(after, true);
}

std::vector<wire::NumberRange> StreamWindow::settled_ranges(std::size_t count_max) const {
    std::vector<wire::NumberRange> ranges;
    auto run = next_settled(0);
    while (run && ranges.size() < count_max) {
        ranges.push_back(*run);
        run = next_settled(run->last);
    }
    return ranges;
}

std::size_t StreamWindow::memory() const { return bits_.capacity() * sizeof(bits_[0]); }

// The highest number the ring has a bit for.
std::uint64_t StreamWindow::ring_end() const { return add_saturating(floor_, ring_bits()); }

// Precondition: floor_ <= after < last <= ring_end().
StreamWindow::Piece StreamWindow::piece_after(std::uint64_t after, std::uint64_t last) const {
    const std::uint64_t first = after + 1;
    const std::uint64_t bit = first % 64;
    Piece piece;
    piece.word = static_cast<std::size_t>(first / 64) & (bits_.size() - 1);
    piece.count = std::min(64 - bit, last - after);
    piece.mask = (~std::uint64_t{0} >> (64 - piece.count)) << bit;
    piece.base = first - bit;
    return piece;
}

// Clears the bits up to `seq` and returns how many were set.
std::uint64_t StreamWindow::take_bits_through(std::uint64_t seq) {
    const std::uint64_t last = std::min(seq, ring_end());
    std::uint64_t taken = 0;
    for (std::uint64_t at = floor_; at < last && settled_above_ > taken;) {
        const Piece piece = piece_after(at, last);
        taken += static_cast<std::uint64_t>(std::popcount(bits_[piece.word] & piece.mask));
        bits_[piece.word] &= ~piece.mask;
        at += piece.count;
    }
    return taken;
}

// Precondition: seq > floor_.
void StreamWindow::raise_floor(std::uint64_t seq) {
    settled_above_ -= take_bits_through(seq);
    floor_ = seq;
    top_ = std::max(top_, seq);
}

// Precondition: seq > floor_. What is missing up to it becomes holes.
void StreamWindow::slide_to(std::uint64_t seq) {
    holes_.add({floor_ + 1, seq});
    const std::uint64_t last = std::min({seq, top_, ring_end()});
    for (std::uint64_t at = floor_; at < last;) {
        const Piece piece = piece_after(at, last);
        for (std::uint64_t set = bits_[piece.word] & piece.mask; set != 0; set &= set - 1)
            holes_.remove(piece.base + static_cast<std::uint64_t>(std::countr_zero(set)));
        at += piece.count;
    }
    raise_floor(seq);
    absorb();
    limit_holes(holes_max_);
}

void StreamWindow::limit_holes(std::size_t count) {
    while (holes_.range_count() > count)
        given_up_ = add_saturating(given_up_, holes_.remove(*holes_.first_present({0, kLast})));
}

// Raises the floor over what is settled right above it; frees a ring that holds nothing.
void StreamWindow::absorb() {
    while (settled_above_ > 0) {
        const Piece piece = piece_after(floor_, ring_end());
        const auto offset = (floor_ + 1) % 64;
        const auto run = static_cast<std::uint64_t>(std::countr_one(bits_[piece.word] >> offset));
        if (run == 0) return;
        const Piece settled = piece_after(floor_, floor_ + std::min(run, piece.count));
        bits_[settled.word] &= ~settled.mask;
        floor_ += settled.count;
        settled_above_ -= settled.count;
        if (settled.count < piece.count) break;
    }
    if (settled_above_ == 0 && bits_.size() > kWordsKept) bits_ = std::vector<std::uint64_t>();
}

// Gives the ring a bit for `seq`, which is at most width_max_ above the floor.
void StreamWindow::cover(std::uint64_t seq) {
    if (seq - floor_ <= ring_bits()) return;
    const auto words = static_cast<std::size_t>(std::bit_ceil((seq - floor_ + 63) / 64));
    std::vector<std::uint64_t> wider(words);
    const std::uint64_t last = ring_end();
    for (std::uint64_t at = floor_; at < last;) {
        const Piece piece = piece_after(at, last);
        wider[static_cast<std::size_t>(piece.base / 64) & (words - 1)] |=
            bits_[piece.word] & piece.mask;
        at += piece.count;
    }
    bits_ = std::move(wider);
}

// The first number above `after`, up to top_, that is (not) settled; 0 when there is none.
std::uint64_t StreamWindow::first_after(std::uint64_t after, bool is_settled) const {
    const std::uint64_t last = std::min(top_, ring_end());
    std::uint64_t at = std::max(after, floor_);
    while (at < last) {
        const Piece piece = piece_after(at, last);
        const std::uint64_t word = bits_[piece.word];
        const std::uint64_t matches = (is_settled ? word : ~word) & piece.mask;
        if (matches != 0) return piece.base + static_cast<std::uint64_t>(std::countr_zero(matches));
        at += piece.count;
    }
    return !is_settled && at < top_ ? at + 1 : 0;
}

std::optional<wire::NumberRange> StreamWindow::next_run(std::uint64_t after,
                                                        bool is_settled) const {
    const std::uint64_t first = first_after(after, is_settled);
    if (first == 0) return std::nullopt;
    const std::uint64_t end = first_after(first, !is_settled);
    return wire::NumberRange{first, end == 0 ? top_ : end - 1};
}

void StreamWindow::check_invariants() const {
    INSIST(floor_ <= top_);
    INSIST(hole_count() <= holes_max_ && (holes_.is_empty() || holes_.highest() <= floor_));
    INSIST(top_ - floor_ <= width_max_);
    INSIST(floor_ == kLast || !is_settled(floor_ + 1));
    INSIST(bits_.empty() || std::has_single_bit(bits_.size()));
    INSIST(ring_bits() <= std::max<std::uint64_t>(64, std::bit_ceil(width_max_)));
    std::uint64_t set = 0;
    for (const std::uint64_t word : bits_) set += static_cast<std::uint64_t>(std::popcount(word));
    INSIST(set == settled_above_);
    std::uint64_t settled = 0;
    for (auto run = next_settled(floor_); run; run = next_settled(run->last))
        settled += run->last - run->first + 1;
    INSIST(settled == settled_above_);  // no bit belongs to a number above top_
    INSIST(settled_above_ > 0 || bits_.size() <= kWordsKept);
}

}  // namespace hearsay::gossip
