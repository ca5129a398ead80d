#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string_view>

#include "daemon/gossip/told/outputs.h"

// Reading what this node has delivered from its chunk store: for applications that were away, that
// read slowly, or that want order. It changes nothing of what the engine does.
namespace hearsay::gossip {

// Where a reader begins; with neither, behind everything delivered so far.
// With both, `since` says which kept messages follow if `after` is not known: else an hour's.
struct ReplayStart {
    std::optional<MessageId> after;  // behind this message
    std::optional<Duration> since;   // with what was delivered so long ago
    bool in_order = false;           // each publisher's in the order of its numbers: PublisherOrder
};

// Why something may be missing.
enum class ReplayGap : std::uint8_t {
    none,
    unknown_id,  // `after` is not remembered here: all that is there follows
    restarted,   // what was delivered before this node started is gone
    dropped,     // it left the store before it was read
    never_came,  // it did not reach this host: EventKind::messages_missed
};
std::string_view name_of(ReplayGap gap);

// How far one reader has come. The reader keeps it, and sets `index` behind what it has read.
struct ReplayPlace {
    std::uint64_t log = 0;     // the engine it is of; 0: there was none yet
    std::uint64_t number = 0;  // of the next batch
    std::uint32_t index = 0;   // of the next message in it
    bool in_order = false;
    Instant began{};                  // what had expired by then is missed by nobody
    ReplayGap gap = ReplayGap::none;  // to be told before the next message
    std::uint64_t missed = 0;         // messages, as far as they could be counted
    Instant kept_from = Instant::min();  // kept messages that were delivered before are passed
    // When the place was made, so often a batch had come back after readers had given up.
    std::uint64_t late_batches = 0;
};

struct ReplayStep {
    // Of one batch, from the place on; good until the next replay() or input of the engine. Empty:
    // there is no more, or nothing wanted among what was looked at.
    std::span<const Delivery> messages;
    // Here something may be missing, of whatever topic: at least `missed` messages.
    ReplayGap gap = ReplayGap::none;
    std::uint64_t missed = 0;
};

// A batch as its reader is asked whether it wants it. A kept message has no publisher here, and
// Delivery::kept_epoch and kept_number as epoch and seq: those leave no gaps where others were
// meant.
struct ReplayBatch {
    const wire::BatchHeader& header;
    const crypto::Uid& uid;
    // Of a mixed batch. A reader that wants any of them gets all its messages, and has to choose.
    std::span<const std::string_view> topics{};
};
using ReplayFilter = std::function<bool(const ReplayBatch& batch)>;

}  // namespace hearsay::gossip
