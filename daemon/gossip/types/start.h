#pragma once

#include <map>
#include <optional>

#include "daemon/gossip/types/outputs.h"

namespace hearsay::gossip {

// Marks one moment in all streams by a number for each, so that no clock is needed to tell whether
// a message was published before it. A stream that the cut lacks lies wholly above it.
struct Cut {
    // Marks the epoch of durable messages, which have numbers of their own. With a publisher those
    // are the publisher's numbers, and without one they are Delivery::kept_number.
    static constexpr std::uint64_t kDurableEpoch = std::uint64_t{1} << 62;
    using Stream = std::pair<crypto::NodeId, std::uint64_t>;

    std::map<Stream, std::uint64_t> numbers;

    // These two move the cut just far enough that it covers the number, or no longer does.
    void raise(const Stream& stream, std::uint64_t number) {
        if (number > 0 && !covers(stream, number)) numbers[stream] = number;
    }
    void exclude(const Stream& stream, std::uint64_t number) {
        if (number > 0 && covers(stream, number)) numbers[stream] = number - 1;
    }
    // Returns whether the number, or the message, lies at or below the cut.
    bool covers(const Stream& stream, std::uint64_t number) const;
    bool covers(const Delivery& message) const;
    bool operator==(const Cut&) const = default;
};

// Where a durable subscription or a queue group has begun (docs/decisions/delivery.md#starts).
// A start is open until its host has caught up. Engine::close_start() then adds the upper cut and
// the date, which no later step of a clock changes.
//
// As bytes, in the state directory and behind a GroupUpdate:
//   date_ms u64 | 0 u32 | lower cut | upper cut
//   cut: count u16, or 0xffff for none | (publisher[32] | epoch u64 | number u64)...
struct Start {
    // The latest possible date, which a JSON number still holds exactly.
    static constexpr WallTime kUndated{(std::uint64_t{1} << 53) - 1};
    // The most streams of a cut that are encoded. Both cuts together then take 48 KiB.
    static constexpr std::size_t kStreamsMax = 512;

    enum class Verdict : std::uint8_t {
        deliver,
        undecided,  // the message waits for the start to close
        history,
        history_by_date,  // a clock that is behind could have given a new message its date
    };

    // These three merge. A cut that is missing is unknown.
    std::optional<Cut> lower{};  // what the host had when the reader began
    std::optional<Cut> upper{};  // the heads that the host knew once it had caught up
    WallTime date = kUndated;

    // The beginning by this host's uptime. What has arrived before it may be old.
    Instant began = Instant::max();
    WallTime opened{};  // the beginning by this host's own clock, unchecked
    // It is a group's, so other hosts read its numbers, and what a date withholds is counted.
    bool is_shared = false;
    bool waits = false;  // it is open, and its host has not given up catching up

    bool is_open() const { return date == kUndated; }
    // The date, or while the start is open, the nearest thing to it.
    WallTime best_date() const { return is_open() ? opened : date; }

    // `may_be_old`: the message did not arrive as news after the reader had begun.
    Verdict judge(const Delivery& message, bool may_be_old, Duration clock_skew_max) const;
    // Keeps the minimum of each part. Returns whether that has changed anything.
    bool merge(const Start& other);

    // Returns no bytes if the start has neither cut.
    Bytes encode() const;
    // Returns nullopt if the bytes are damaged.
    static std::optional<Start> decode(ByteView bytes);
};

}  // namespace hearsay::gossip
