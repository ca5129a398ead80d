#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "daemon/gossip/types/start.h"
#include "daemon/messaging/durable/backlog.h"

namespace hearsay::host {

class Follower;

// Numbers as ranges that neither overlap nor touch, ascending.
class NumberRanges {
public:
    struct Range {
        std::uint64_t first = 0;
        std::uint64_t last = 0;
        std::uint64_t ends_ms = 0;  // when the last of its batches expires
        bool operator==(const Range&) const = default;
    };

    void add(Range range);
    bool contains(std::uint64_t number) const;
    void forget_ended_before(std::uint64_t time_ms);
    // Those that expire first.
    void forget(std::size_t count);
    const std::vector<Range>& all() const { return ranges_; }

private:
    std::vector<Range> ranges_;
};

// What one reader with a name has finished of what this node delivers, whoever restarts or crashes.
//
// While the daemon runs, and over a clean stop, its place among the deliveries says it. After a
// crash there is no such place: neighbours bring everything again, in any order. So the numbers of
// the batches that are finished are remembered too, and those of other topics with them, as that
// leaves few ranges. Not on a leaf, which skips most numbers and may get them later, when its
// filter is widened: there each batch can be a range, until it has expired.
class NamedReader {
public:
    // Sent and not confirmed: then it is sent no more. The bytes may be exceeded by one message.
    static constexpr std::size_t kUnconfirmedMax = 8192;
    static constexpr std::size_t kUnconfirmedBytesMax = std::size_t{16} << 20;
    // Publishers' runs and batches that are partly finished; the one that expires first leaves.
    static constexpr std::size_t kStreamsMax = 1024;
    // Of all streams together: 1 MiB on disk, an hour of 15 isolated batches a second. Beyond it
    // the largest stream forgets what expires first, which may come again after a crash.
    static constexpr std::size_t kRangesMax = 65'536;
    // Ranges are counted after so many batches, so there can be so many more.
    static constexpr std::size_t kTrimInterval = 1024;

    // The last confirmed batch of a stream is stored as a stream whose epoch has these bits too,
    // and which ends a longest lifetime after that batch was made.
    static constexpr std::uint64_t kConfirmedEpoch = std::uint64_t{3} << 61;

    struct StreamName {
        crypto::NodeId publisher;
        std::uint64_t epoch = 0;
        // NOLINTNEXTLINE(modernize-use-nullptr): clang-tidy 14 misreads the generated comparison.
        auto operator<=>(const StreamName&) const = default;
    };
    struct Stream {
        NumberRanges finished;
        std::uint64_t ends_ms = 0;  // when the last of them expires, by its publisher's clock
    };
    // What is kept on disk.
    struct Saved {
        // Only numbers withhold anything from a name, so a closed start always has both cuts.
        gossip::Start start{gossip::Cut{}, gossip::Cut{}, WallTime{}};
        WallTime used;    // when somebody last read here
        Duration keep{};  // for so long after that
        bool in_order = false;
        std::optional<gossip::MessageId> last;   // finished, with all that stood before it
        std::optional<gossip::MessageId> begun;  // the last finished of a batch that has more
        std::map<StreamName, Stream> streams;
    };

    // Where to go on. To be called when somebody begins to read; nullopt: nothing is known but
    // saved(), by which the node has to find it.
    std::optional<gossip::Cursor> resume(bool in_order);
    // Where resume() would go on, if the reader has left while this daemon ran.
    std::optional<gossip::Cursor> first_unfinished() const;
    void leave(gossip::Cursor cursor, WallTime now);
    bool has_cursor() const { return cursor_.has_value(); }
    bool is_read() const { return is_read_; }
    // Nobody has read under its name yet.
    bool is_new() const { return is_new_; }
    void set_known() { is_new_ = false; }

    bool has_finished(const gossip::ReplayBatch& batch) const;
    // Of a batch that is not finished as a whole.
    bool has_finished(const gossip::Delivery& delivery) const;
    // Whether the batch was finished while an earlier message held the place on disk back.
    bool has_finished_ahead(const crypto::Uid& batch) const;
    // Of an ordered reader: number and date of the last batch of each stream that it has confirmed.
    std::map<StreamName, gossip::BatchPlace> last_confirmed() const;
    // Nothing more of that batch is for this reader.
    void note_skipped(const gossip::ReplayBatch& batch);
    // `delivery` is one of the step's.
    void note_sent(const gossip::Delivery& delivery, const gossip::ReplayStep& step);
    // The message of the last note_sent() has the flag `out_of_order`.
    void note_flagged() { sent_.back().is_flagged = true; }
    // True once for each unconfirmed message that the previous connection was sent in order.
    bool take_sent_in_order(const gossip::MessageId& id) { return sent_in_order_.erase(id) > 0; }
    // A reader that ends before it has got to the step's gap, or soon after, is sent it again.
    void note_gap(const gossip::ReplayStep& step, WallTime now);
    // Unless it confirms it: see Backlog::confirm_gaps().
    void confirm_gaps(std::uint64_t last);
    // An earlier place of this name had to make room for another reader.
    bool was_evicted() const { return was_evicted_; }
    void set_evicted() { was_evicted_ = true; }
    bool is_full() const {
        return sent_.size() + backlog.sent_count() >= kUnconfirmedMax ||
               sent_bytes_ + backlog.sent_bytes() >= kUnconfirmedBytesMax;
    }
    // That message and, unless `alone`, all that were sent before it. False: it is not among them.
    bool confirm(const gossip::MessageId& message, bool alone);
    // True once after a kept message was confirmed.
    bool take_confirmed_kept() { return std::exchange(has_confirmed_kept_, false); }

    // The place of the first message that was sent from the store and is not confirmed, if any.
    gossip::Position first_sent() const;
    // Moves those messages into the backlog, with the gaps that the program may not have read.
    // To be called before the two below, which put further ones behind them.
    void begin_spill(const NodePort& node, Now now);
    void spill(const gossip::ReplayStep& step, bool is_out_of_order, const NodePort& node);
    // For a step without messages.
    void spill_gap(const gossip::ReplayStep& step);
    // What the file of places may say: a batch is not finished before its row is on disk.
    const Saved& safe_to_save();

    Saved& saved() { return saved_; }
    const Saved& saved() const { return saved_; }
    void forget_expired(WallTime now);

    Backlog backlog;
    // Batches on its topics that have left the store, and that it may lack.
    std::deque<std::shared_ptr<const gossip::LeavingBatch>> leaving;
    Follower* follower = nullptr;            // of the program that reads now
    std::vector<std::string> patterns{"*"};  // as last read; a stored place may lack them
    bool has_patterns = false;               // they are known

    // How far find_absent_readers() has looked since the reader has left.
    struct Absence {
        gossip::Cursor cursor;
        std::uint64_t expired;
    };
    std::optional<Absence> absence;

private:
    struct Sent {
        gossip::MessageId id;
        StreamName stream;
        std::uint64_t seq = 0;
        std::uint64_t created_ms = 0;
        std::uint64_t ends_ms = 0;
        gossip::Position position;
        std::size_t size = 0;
        bool is_last = false;        // of its batch
        bool is_batch_sent = false;  // to its end
        bool follows_open = false;   // so the place on disk must stay before it
        gossip::Gap gap_before;
        std::uint8_t hops = 0;
        bool may_repeat = false;
        bool is_flagged = false;
    };
    void finish_sent(std::size_t count);
    void end_batch();
    void take_out(const std::deque<Sent>::iterator& taken);
    void finish(const StreamName& name, std::uint64_t seq, std::uint64_t ends_ms);
    void note_confirmed(const Sent& sent);
    void trim_ranges();
    void mark_ahead(const Sent& finished);
    void unmark_before(const gossip::Position& place);

    Saved saved_;
    std::optional<Saved> before_spill_;  // valid while the backlog has unwritten rows
    std::deque<Sent> sent_;
    std::size_t sent_bytes_ = 0;
    std::set<gossip::MessageId> sent_in_order_;      // at most kUnconfirmedMax
    std::map<gossip::Position, crypto::Uid> ahead_;  // see has_finished_ahead()
    std::optional<gossip::MessageId> newest_;  // the place once all that was sent is confirmed
    std::optional<gossip::Cursor> cursor_;     // of this run of the daemon, while nobody reads
    gossip::Gap last_gap_;                     // sent after the newest message
    WallTime last_gap_at_;
    std::optional<gossip::MessageId> confirmed_;  // last, so that it may be confirmed again
    bool is_gap_queued_ = false;  // behind unconfirmed messages, so perhaps never read
    bool has_confirmed_kept_ = false;
    std::size_t finished_count_ = 0;
    bool was_evicted_ = false;
    bool is_read_ = false;
    bool is_new_ = true;
};

}  // namespace hearsay::host
