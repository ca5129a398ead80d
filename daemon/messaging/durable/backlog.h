#pragma once

#include <deque>

#include "daemon/messaging/durable/backlog_disk.h"
#include "daemon/messaging/port/memory_budget.h"
#include "daemon/messaging/port/node_port.h"

namespace hearsay::host {

// What one durable subscription has not confirmed of the messages before its cursor: a queue of
// rows on disk, whose newest may not be written yet. Its reader gets all of it before anything from
// the message store. docs/decisions/delivery.md#backlogs has the reasons.
class Backlog {
public:
    // A program that ends this soon after an unconfirmed gap may have failed at its start.
    static constexpr Duration kGapReadTime = std::chrono::seconds(10);

    // The reader that is being served.
    struct Receiver {
        std::function<bool()> has_room;
        // Returns false if the message is not for it.
        std::function<bool(const gossip::Delivery&)> take;
        std::function<void(const gossip::Gap&)> take_gap;
    };

    // Until then it is not known what the disk has, and the reader gets nothing.
    void await_disk() { is_loaded_ = false; }
    void load(const std::optional<BacklogTotals>& stored);
    void set_memory(const MemoryAccount& memory) { charge_ = MemoryCharge(memory, charge_.size()); }

    void add(BacklogRow row);
    // For a row that the program has been sent. `sizes` are those of its messages' payloads.
    // Precondition: the program has been sent all earlier rows, or they are in its page.
    void add_sent(BacklogRow row, const std::vector<std::size_t>& sizes, Instant now);

    // A program begins to read, from the first row.
    void rewind();
    void leave(Instant now);
    bool has_unread() const { return !is_loaded_ || !page_.empty() || read_to_ < last_number_; }
    // Whether some of that is in memory.
    bool can_send() const { return !page_.empty() || can_read_unwritten(); }
    // Sends as much as there is room for, and one turn may take.
    void send(const NodePort& node, const Receiver& receiver, Instant now);
    std::size_t sent_count() const { return sent_.size(); }
    std::size_t sent_bytes() const { return sent_bytes_; }
    // That message and, unless `alone`, all that were sent before it. False: it is not among them.
    bool confirm(const gossip::MessageId& message, bool alone);
    // Likewise for a message that was sent from the store, behind all of these.
    void confirm_later(bool alone);
    // Numbers a gap that the program is sent, also from the store. The numbers follow the clock, so
    // that one from before a restart of the daemon does not confirm another gap.
    std::uint64_t number_gap(WallTime now) { return last_gap_ = std::max(last_gap_ + 1, now.ms); }
    // Finishes the gaps that were sent. False, and none is finished, if the last has another
    // number.
    bool confirm_gaps(std::uint64_t last);
    // Finishes the gaps that the program has had time to read.
    void settle_gaps(Instant now);

    BacklogTotals totals() const;
    bool is_empty() const { return stored_.bytes == 0 && unwritten_.empty(); }
    // Whether the database knows it, or soon will.
    bool is_in_use() const { return is_stored_ || last_number_ > 0 || !is_loaded_; }
    std::size_t unwritten_bytes() const { return charge_.size(); }
    bool has_unwritten() const { return !unwritten_.empty(); }
    bool has_unsaved() const { return has_unwritten() || !finished_.empty() || is_place_due; }
    bool wants_page() const { return is_read_ && page_.size() <= 1 && read_to_ < written_to_; }

    void begin_change(BacklogChange& change);
    // Does nothing unless this backlog has begun the change.
    void end_change(BacklogChange& change, const BacklogTransaction& transaction);

    bool is_place_due = false;  // the next transaction has to store the reader's record

private:
    struct Sent {
        std::uint64_t row = 0;
        gossip::MessageId id;
        std::size_t size = 0;
    };
    struct SentGap {
        std::uint64_t row = 0;
        Instant at;
    };

    bool can_read_unwritten() const;
    const BacklogRow* next_row();
    void note_gap_sent(std::uint64_t row, Instant now);
    // Returns false if the receiver has had no room for all of it.
    bool send_messages(const BacklogRow& row, const Receiver& receiver);
    void take_out(const std::deque<Sent>::iterator& first, const std::deque<Sent>::iterator& end);
    void finish_gaps_before(std::uint64_t row);
    void finish(std::uint64_t row, const IndexSet& messages);

    BacklogTotals stored_;
    std::deque<BacklogRow> unwritten_;            // also while their transaction is under way
    MemoryCharge charge_;                         // for those
    std::map<std::uint64_t, IndexSet> finished_;  // what the database has yet to be told
    std::uint64_t last_number_ = 0;
    std::uint64_t written_to_ = 0;
    std::optional<std::uint64_t> writing_to_;  // of the transaction that is under way
    bool is_loaded_ = true;
    bool is_stored_ = false;

    // Of the last program.
    bool is_read_ = false;
    bool awaits_page_ = false;
    std::uint64_t read_to_ = 0;  // the rows up to this number are sent, or in `page_`
    std::deque<BacklogRow> page_;
    std::unique_ptr<const gossip::OpenedBatch> opened_;  // the batch of the first of those
    std::size_t next_message_ = 0;                       // in that
    IndexSet unsent_;                                    // of that row
    std::deque<Sent> sent_;
    std::size_t sent_bytes_ = 0;
    std::deque<SentGap> sent_gaps_;
    std::uint64_t last_gap_ = 0;  // its number
};

}  // namespace hearsay::host
