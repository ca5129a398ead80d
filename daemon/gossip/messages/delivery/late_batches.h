#pragma once

#include "daemon/gossip/messages/delivery/delivery_log.h"
#include "daemon/gossip/store/progress.h"
#include "daemon/gossip/store/streams.h"
#include "daemon/gossip/types/batch_place.h"
#include "daemon/gossip/types/replay.h"

namespace hearsay::gossip {

// The batches that stand in the ordered log behind a later one of their publisher, since the log
// only grows at its end (docs/decisions/delivery.md#waiting).
//
// One that was fetched for a reader who looks back is read ahead: before the batch that has
// overtaken it, by every reader that has not passed that yet. One for which the host has stopped
// waiting stays where it is, because readers have already seen that sequence and resume in it.
//
// Bound: about twice as many records as the log has entries and there are streams.
class LateBatches {
public:
    struct Late {
        std::uint64_t number = 0;        // in the log
        std::uint64_t overtaken_at = 0;  // the first entry that should have followed it
        StreamKey stream;
        BatchPlace place;
        // The lowest and the highest entry at which readers stood when they got it. Reading is
        // otherwise without effect, but their next `since` may name this batch.
        mutable wire::NumberRange read_at{UINT64_MAX, 0};
    };

    LateBatches(Streams& streams, const DeliveryLog& log) : streams_(streams), log_(log) {}

    // To be called with every batch of a stream that enters the log, in that order.
    void note(const StreamKey& key, const BatchPlace& place, std::uint64_t number);
    // The same, but only its `seq` and its run can make it late. `time_ms` dates it for later ones.
    void note_by_seq(const StreamKey& key, std::uint64_t seq, std::uint64_t time_ms,
                     std::uint64_t number);
    // Whether that batch would be late if it entered the log now.
    bool is_overtaken(const StreamKey& key, const BatchPlace& place) const {
        return find_overtaker(key, place) != UINT64_MAX;
    }
    // Null: that entry is not late.
    const Late* find(std::uint64_t number) const;

    // What a reader that stands at entry `at` is to read first. Null: nothing.
    const Late* next_ahead(ReadAhead& reader, std::uint64_t at) const;
    // What a reader has read ahead whose last message was in that entry.
    ReadAhead resume(const DeliveryLog::Entry& last) const;

    // Over a clean stop, so that every reader resumes in the sequence that it has seen. `numbers`
    // are those of the entries that are saved, ascending. They come back numbered from `first`.
    // Below, each is a u32: 0 for none, or else its position among them, counted from 1.
    //   for each entry: first_read_at
    //   count u32 | for each stream: key | count u32 | for each: seq u64 | created_ms u64 | number
    //   for each late batch: number | overtaken_at | read_at[2] | key | place
    //   key: publisher[32] | epoch u64
    //   place: see write_batch_place()
    Bytes save(std::span<const std::uint64_t> numbers) const;
    void restore(ByteView saved, std::uint64_t first);

private:
    // A batch that was in order.
    struct Mark {
        std::uint64_t seq = 0;
        std::uint64_t created_ms = 0;
        std::uint64_t number = 0;
    };

    static bool is_read_before(const Late& one, const Late& other);
    const Late* next_fetched(const StreamKey& key, std::uint64_t seq) const;
    std::uint64_t find_overtaker(const StreamKey& key, const BatchPlace& place) const;
    void add(Late late);
    void prune();

    Streams& streams_;
    const DeliveryLog& log_;
    std::map<StreamKey, std::vector<Mark>> marks_;  // ascending, and none is empty
    std::map<std::uint64_t, Late> late_;            // by number
    std::map<StreamKey, std::map<std::uint64_t, std::uint64_t>> fetched_;  // numbers by seq
    std::size_t added_ = 0;                                                // since prune()
};

}  // namespace hearsay::gossip
