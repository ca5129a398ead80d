#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string_view>

#include "daemon/gossip/types/batch_place.h"
#include "daemon/gossip/types/outputs.h"

// Reading what this node has delivered from its chunk store: for applications that were away, that
// read slowly, or that want order. It changes nothing of what the engine does.
namespace hearsay::gossip {

struct Cut;
struct Start;

// Where a reader begins; with neither, behind everything delivered so far.
// With both, `since` says which kept messages follow if `after` is not known: else an hour's.
struct ReplayStart {
    std::optional<MessageId> after{};  // behind this message
    std::optional<Duration> since{};   // with what was delivered so long ago
    bool in_order = false;             // each publisher's in its own order: PublisherOrder
    // An age asks only for what still lives. But a reader that goes on where it was has also missed
    // what has expired meanwhile. `after` implies this.
    bool is_resuming = false;
    // It also gets batches that come back after it has stopped waiting for them. They stand at
    // their old places, so this is only for a reader that keeps a record of what it has had.
    bool takes_late = false;
    bool ends_now = false;  // it reads only what has been delivered so far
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

struct Gap {
    ReplayGap reason = ReplayGap::none;
    std::uint64_t missed = 0;  // messages, as far as they could be counted

    explicit operator bool() const { return reason != ReplayGap::none; }
    // The first reason stands.
    void add(const Gap& more) {
        if (!*this) reason = more.reason;
        missed += more.missed;
    }
};

// A place among the deliveries. Those of a network that was joined later come later.
class Position {
public:
    // False for one that was never given.
    explicit operator bool() const { return number_ != 0; }
    bool is_in_batch_of(const Position& other) const {
        return log_ == other.log_ && number_ == other.number_;
    }
    // NOLINTNEXTLINE(modernize-use-nullptr): clang-tidy 14 misreads the generated comparison.
    auto operator<=>(const Position&) const = default;

private:
    friend class Cursor;
    friend class Deliveries;
    friend struct ReplayStep;

    std::uint64_t log_ = 0;     // the engine it is of; 0: there was none yet
    std::uint64_t number_ = 0;  // of a batch
    std::uint32_t index_ = 0;   // of a message in it
};

// A delivered batch that has left the store, and whose publisher has set no deadline or whose
// deadline has not come. Cursors still find it for as long as somebody holds this, unless such
// batches and the store together exceed `limits.store` by a quarter.
struct LeavingBatch {
    crypto::Uid uid;
    std::vector<std::string> topics;  // patterns that cover those of its messages
    bool is_expired = false;          // otherwise it was evicted
    bool is_lost = false;             // the limit has dropped it, or its engine has ended
    Position arrived;
    Position ordered;  // false while it is held back for an earlier batch
};
using LeavingBatches = std::vector<std::shared_ptr<const LeavingBatch>>;

// An ordered reader's place among the batches that were fetched late: see LateBatches.
struct ReadAhead {
    // By publisher and epoch, the lowest number of each stream that it may have yet to read.
    std::map<std::pair<crypto::NodeId, std::uint64_t>, std::uint64_t> next_seq;
    std::uint64_t known_to = 0;  // later entries of the log are not in `next_seq` yet
    // For the entries that it has begun ahead of its position, the first unread message.
    std::map<std::uint64_t, std::uint32_t> next_index;
    std::uint64_t doubted_to = 0;  // it may have had those up to this entry before it resumed

    std::uint32_t index_in(std::uint64_t number) const {
        const auto found = next_index.find(number);
        return found == next_index.end() ? 0 : found->second;
    }
};

// How far one reader has come, and which losses it has yet to be told of. The engine moves it, and
// it stays good for as long as its reader likes, also over a change of network.
//
// Invariant: a batch that leaves the store before the reader has had it gives a gap, if it may have
// held a wanted topic. No other does, and none does twice.
class Cursor {
public:
    // What its reader has asked for of the past.
    struct Reach {
        Instant since = Instant::min();     // nothing that was delivered before this
        Instant asked_at = Instant::min();  // when it has last asked for earlier messages
    };

    Cursor() = default;
    // On a host without a network it waits for one, and then reads everything.
    Cursor(const ReplayStart& start, Instant now);

    const Position& position() const { return position_; }
    // Whether the reader has yet to come to this batch, or has to come back for it.
    bool lacks(const Position& batch) const;
    // The reader has had no room for the messages of the last step from this one on.
    void put_back(const Position& first_unread);
    // The reader has not finished this message, which it has had. It comes again, or a gap in its
    // place. So do all that follow it, but their loss is no gap.
    void go_back(const Position& unfinished);
    // All comes again from where that cursor stands. What has been lost of it is no gap.
    void rewind(const Cursor& start);
    // It comes before the next message.
    void add_gap(const Gap& gap) { gap_.add(gap); }

    Reach reach;

private:
    friend class Deliveries;

    void move_back(const Position& to);

    Position position_;  // of the next message
    // Of an ordered reader whose id was still held back: it has had what arrived before this place.
    Position arrived_from_;
    bool in_order_ = false;
    bool takes_late_ = false;
    std::uint64_t end_ = UINT64_MAX;
    Instant began_ = Instant::min();      // what had expired by then is missed by nobody
    Instant kept_from_ = Instant::min();  // kept messages that were delivered before are passed
    std::uint64_t told_to_ = 0;  // it has had a gap for the forgotten batches up to this number
    // Its id was not known, so it may have had the batches below this number.
    std::uint64_t doubts_to_ = 0;
    Gap gap_;
    // Below this number it has been before, and only the loss of `unfinished_` is news.
    std::uint64_t read_to_ = 0;
    std::set<std::uint64_t> unfinished_;
    // Batches that it has passed while they were awaited from the neighbours, and how far it has
    // looked through them since one last came back late.
    std::set<std::uint64_t> passed_;
    Position revisit_;
    std::uint64_t late_batches_ = 0;
    bool has_revisited_ = false;  // in its last step
    ReadAhead ahead_;
    bool has_told_wants_ = false;  // of the batches that are awaited from the neighbours
    std::uint64_t waits_at_ = 0;   // Deliveries' count of changes when its last step had to wait
};

enum class ReplayState : std::uint8_t {
    readable,  // a step would move the cursor
    waiting,   // for a batch that comes first and is being fetched, or for its Start to close
    end,
};

// Messages, a gap, or neither: then there is nothing to read, or the looks have run out.
struct ReplayStep {
    // The wanted ones of one batch; good until the next replay() or input of the engine.
    std::span<const Delivery> messages{};
    Gap gap{};
    Position batch{};
    bool follows_open = false;   // see ReplayBatch
    bool may_repeat = false;     // for this reader; the messages say so too
    bool is_history = false;     // the messages are older than ReplayFilter::start
    bool is_history_by_date = false;  // only a date that may be wrong says so
    // For an ordered reader: the first batch that this host has passed on though it follows this
    // one, if any, and whether the reader gets this one ahead of its position.
    Position overtaken_at{};
    bool is_ahead = false;
    BatchPlace place{};  // for an ordered reader, unless the message is durable
    // Without messages: the last batch or loss that it has passed, if a reader that has had the gap
    // can resume behind that.
    std::optional<crypto::Uid> passed{};

    Position position_of(const Delivery& message) const {
        Position position = batch;
        position.index_ = message.id.index;
        return position;
    }
};

// A batch as its reader is asked about it. A kept message has no publisher here, and
// Delivery::kept_epoch and kept_number as epoch and seq: those leave no gaps where others were
// meant.
struct ReplayBatch {
    const wire::BatchHeader& header;
    const crypto::Uid& uid;
    // Something before it is still to come: a gap, or a batch that may be back late.
    bool follows_open = false;
};

// What a reader wants; without a function, everything. None of it depends on how messages were
// batched, and nothing is handed over that its publisher may not say at that moment.
struct ReplayFilter {
    std::function<bool(std::string_view topic)> wants_topic{};
    // Whether it wants some topic that matches this pattern: of batches that have left the store.
    std::function<bool(std::string_view pattern)> may_want{};
    std::function<bool(const Delivery& message)> wants_message{};
    // For a reader that keeps a record. The second is told of each batch that yields nothing.
    std::function<bool(const ReplayBatch& batch)> has_finished{};
    std::function<void(const ReplayBatch& batch)> note_skipped{};
    // Of a batch that has left the store, which is then no gap.
    std::function<bool(const crypto::Uid& batch)> has_finished_ahead{};
    // Of a message that is awaited after a restart, which is then not waited for.
    std::function<bool(const MessageId& message)> has_finished_message{};
    // Of a LeavingBatch that has expired, and which somebody holds. If not, it counts as gone.
    std::function<bool(const crypto::Uid& batch)> takes_expired{};
    // Where it has begun. Older messages come too, in steps that say so.
    const Start* start = nullptr;
    // It reads for several readers, so it also gets the gaps that only some of them have asked for.
    bool stands_for_others = false;
};

}  // namespace hearsay::gossip
