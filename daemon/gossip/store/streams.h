#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "daemon/gossip/core/core.h"
#include "daemon/gossip/store/progress.h"
#include "wire/frame.h"

namespace hearsay::gossip {

// Which sequence numbers of one (publisher, epoch) stream are settled: delivered, refused,
// expired, evicted or given up, so that nothing at that number will ever be delivered again. The
// exact answer behind DedupCache's quick one.
//
// Above floor() a bitmap says what is settled. At and below it everything is, but for the holes:
// numbers that left the bitmap unsettled, which may live for an hour yet. Numbers count from 1; 0
// is no number and reads as settled. All arithmetic is safe to the last number, 2^64 - 1.
//
// Invariants:
//   1. floor() <= top() and top() - floor() <= width_max.
//   2. is_settled() never turns back to false.
//   3. floor() + 1 is not settled, unless floor() is the last number.
//
// Only a verified signature settles, never a neighbour's claim. Beyond holes_max ranges of holes
// the lowest is given up: only that stream suffers, and given_up() counts.
//
// Memory: none for a stream in order, else one bit for each number from the floor to the highest
// settled (a power of two), at most width_max bits: 8 KiB. When the gaps have
// closed, all but 64 bytes are freed. A range of holes takes 48 bytes.
class StreamWindow {
public:
    static constexpr std::uint64_t kWidth = 65'536;

    // Precondition: width_max > 0.
    explicit StreamWindow(std::uint64_t width_max = kWidth, std::size_t holes_max = 0);

    bool is_settled(std::uint64_t seq) const;
    // True if it was not settled.
    bool settle(std::uint64_t seq);
    // Each number of it, as when a saved window is loaded.
    void settle(const wire::NumberRange& range);

    std::uint64_t floor() const { return floor_; }
    std::uint64_t top() const { return top_; }  // highest settled; 0 when none
    // Numbers jumped over by settle(), saturating.
    std::uint64_t given_up() const { return given_up_; }
    std::size_t hole_count() const { return holes_.range_count(); }
    // Gives up the lowest until at most so many are left.
    void limit_holes(std::size_t count);
    // Everything up to here is settled.
    std::uint64_t complete_to() const { return holes_.is_empty() ? floor_ : holes_.lowest() - 1; }

    // The first run of missing (settled) numbers above `after` and complete_to(), up to top(). To
    // visit all in ascending order:
    //     for (auto run = next_missing(0); run; run = next_missing(run->last)) ...
    std::optional<wire::NumberRange> next_missing(std::uint64_t after) const;
    std::optional<wire::NumberRange> next_settled(std::uint64_t after) const;
    // The lowest `count_max` settled runs above complete_to(), for saving.
    std::vector<wire::NumberRange> settled_ranges(std::size_t count_max) const;

    std::size_t memory() const;  // bytes, this object apart

    // O(width). For tests, fuzzers and the simulator.
    void check_invariants() const;

private:
    // The part of one word that holds the numbers after `after`, up to at most `last`.
    struct Piece {
        std::size_t word = 0;      // index in bits_
        std::uint64_t mask = 0;
        std::uint64_t base = 0;    // the number of the word's lowest bit
        std::uint64_t count = 0;   // numbers
    };

    std::uint64_t ring_bits() const { return bits_.size() * 64; }
    std::uint64_t ring_end() const;
    Piece piece_after(std::uint64_t after, std::uint64_t last) const;
    std::uint64_t take_bits_through(std::uint64_t seq);
    void raise_floor(std::uint64_t seq);
    void slide_to(std::uint64_t seq);
    void absorb();
    void cover(std::uint64_t seq);
    std::uint64_t first_after(std::uint64_t after, bool is_settled) const;
    std::optional<wire::NumberRange> next_run(std::uint64_t after, bool is_settled) const;

    std::uint64_t width_max_;
    std::size_t holes_max_;
    RangeSet holes_;
    std::uint64_t floor_ = 0;
    std::uint64_t top_ = 0;
    std::uint64_t given_up_ = 0;
    std::uint64_t settled_above_ = 0;  // bits set
    std::vector<std::uint64_t> bits_;  // a ring: number n is bit n mod ring_bits()
};

// Everything known of one publisher's run: each sequence number is settled, stored or missing.
struct Stream {
    static constexpr std::size_t kHolesMax = 4096;

    StreamKey key;
    StreamWindow settled{StreamWindow::kWidth, kHolesMax};  // delivered, refused, given up
    std::map<std::uint64_t, std::uint32_t> slots; // seq -> slot in the chunk store
    RangeSet whole;                               // seqs that are stored, whole and on the flood
    std::uint64_t top = 0;                        // highest seq seen verified
    std::uint64_t changed = 0;                    // when `whole` last grew, in Streams' counting
    std::uint64_t passed = 0;                     // PublisherOrder's: the highest passed on
    std::uint64_t followed = 0;                   // and what that follows in the other stream
    std::optional<std::int64_t> news_age_ms{};    // see Intake::note_age()
    Instant evicted_until{};                      // a batch evicted here would live until then
    Instant forget_at;                            // nothing it carried can be alive after this
};

// All streams, at most `count_max`. A full table lets the one go that was silent longest: its
// late copies could be delivered again, so the counter streams_evicted is worth a look.
//
// Streams are also listed in the order they changed, which is what a neighbour still has to be
// told: "everything after change 4711".
class Streams {
public:
    static constexpr std::size_t kHolesInAllMax = 32'768;  // 1.5 MB

    Streams(Core& core, std::size_t count_max);

    Progress& progress() { return progress_; }
    const Progress& progress() const { return progress_; }

    Stream* find(const StreamKey& key);
    // Its messages, its letters and its routes.
    std::vector<const Stream*> of_run(const crypto::NodeId& publisher, std::uint64_t run) const;
    // Makes it if need be.
    Stream& get(const StreamKey& key, Instant now);
    void touch(Stream& stream, Instant now);

    void settle(Stream& stream, const wire::NumberRange& range);
    // See Progress::reopen(). What was delivered above a hole stays accounted for.
    void reopen(Instant now);
    void reopen(const StreamKey& key, const RangeSet& numbers, Instant now);
    void note_stored(Stream& stream, std::uint64_t seq, std::uint32_t slot);
    void note_whole(Stream& stream, std::uint64_t seq);
    void note_removed(const StreamKey& key, std::uint64_t seq);

    std::uint64_t newest_change() const { return change_count_; }
    // The first stream changed after `change`; nullptr when there is none.
    Stream* changed_after(std::uint64_t change);

    void expire(Instant now);
    std::optional<Instant> next_deadline() const;
    std::size_t size() const { return streams_.size(); }
    const std::map<StreamKey, Stream>& all() const { return streams_; }
    void check_invariants() const;

private:
    void account_settled(const Stream& stream, std::uint64_t after);
    void erase(std::map<StreamKey, Stream>::iterator at);

    Core& core_;
    std::size_t count_max_;
    std::map<StreamKey, Stream> streams_;
    std::map<std::uint64_t, StreamKey> by_change_;
    std::set<std::pair<Instant, StreamKey>> by_age_;
    std::uint64_t change_count_ = 0;
    std::size_t hole_count_ = 0;
    Progress progress_;
};

}  // namespace hearsay::gossip
