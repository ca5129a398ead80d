#pragma once

#include <optional>
#include <vector>

#include "base/time.h"
#include "daemon/gossip/store/progress.h"
#include "daemon/gossip/types/outputs.h"

namespace hearsay::gossip {

// The highest number of a flooded question that this host has delivered, for each stream. The host
// keeps a copy in memory that outlasts the process but not the boot, so that after a crash it can
// tell new questions from repeats without comparing clocks. As bytes:
//
//   "hsasked1" | epoch u64 | complete_since i64 | count u64 | entry...
//   entry: publisher[8] | stream's epoch u64 | number u64 | crashed_at_number u64 | noted_at i64
//
// Times are nanoseconds of the monotonic clock. A patch that a kill cuts short cannot make a
// question run twice: its questions were not delivered yet, and the header, which admits what is
// forgotten, comes first.
class DeliveredQuestions {
public:
    // One for each host of the largest network.
    static constexpr std::size_t kStreamsMax = 4096;

    // `epoch` is the one that this process has started with.
    explicit DeliveredQuestions(std::uint64_t epoch) : epoch_(epoch) {}

    // Takes over the record of the last process. False: these bytes are not the whole record of
    // the process with `last_epoch`, and nothing has changed.
    bool restore(ByteView saved, std::uint64_t last_epoch);
    // The last process has crashed, so all numbers up to the recorded ones may have been delivered.
    void note_crash();
    void note(const StreamKey& stream, std::uint64_t number, Instant now);
    // Whether a process that has crashed had delivered this number of the stream, or a higher one.
    bool was_reached_before(const StreamKey& stream, std::uint64_t number) const;

    // Questions that were delivered before then may be missing from the record.
    Instant complete_since() const { return complete_since_; }
    void note_incomplete_before(Instant time);
    // Until confirm(), the saved record counts as incomplete before `time`. This process's own
    // judgement does not change.
    void note_unconfirmed_before(Instant time);
    void confirm();

    // What has changed since the last call. The first one returns the whole record.
    std::optional<Patch> take_patch();

private:
    struct Entry {
        std::uint64_t publisher = 0;
        std::uint64_t epoch = 0;
        std::uint64_t number = 0;
        std::uint64_t crashed_at_number = 0;
        Instant noted_at;
    };
    struct Slots {
        std::size_t first = 0;  // 0 is the header, and entries count from 1
        std::size_t last = 0;
    };

    // entries_.size() if there is none.
    std::size_t find(const StreamKey& stream) const;
    std::size_t make_room();
    void note_change(std::size_t slot);

    std::uint64_t epoch_;
    Instant complete_since_ = Instant::min();
    Instant unconfirmed_before_ = Instant::min();
    std::vector<Entry> entries_;
    std::optional<Slots> changed_ = Slots{};
};

}  // namespace hearsay::gossip
