#include "daemon/messaging/durable/backlog.h"

#include <algorithm>
#include <utility>

namespace hearsay::host {
namespace {

// Each costs the check of a signature, so a turn takes some milliseconds.
constexpr std::size_t kRowsPerTurn = 32;

}  // namespace

void Backlog::load(const std::optional<BacklogTotals>& stored) {
    is_loaded_ = true;
    if (!stored) return;
    is_stored_ = true;
    stored_ = *stored;
    last_number_ = written_to_ = stored->last_number;
}

void Backlog::add(BacklogRow row) {
    row.number = ++last_number_;
    charge_.set(charge_.size() + row.size());
    unwritten_.push_back(std::move(row));
}

void Backlog::add_sent(BacklogRow row, const std::vector<std::size_t>& sizes, Instant now) {
    const std::uint64_t number = read_to_ = last_number_ + 1;
    if (row.gap) sent_gaps_.push_back({number, now});
    std::uint32_t index = 0;
    for (const std::size_t size : sizes) {
        while (!row.messages.contains(index)) ++index;
        sent_.push_back({number, {row.uid, index++}, size});
        sent_bytes_ += size;
    }
    add(std::move(row));
}

// ---- reading ------------------------------------------------------------------------------------

void Backlog::rewind() {
    is_read_ = true;
    read_to_ = is_empty() ? last_number_ : 0;
    sent_.clear();
    sent_bytes_ = 0;
    sent_gaps_.clear();
}

// What it was sent can still be confirmed over another connection.
void Backlog::leave(Instant now) {
    settle_gaps(now);
    is_read_ = awaits_page_ = false;
    page_.clear();
    opened_.reset();
}

// Not while they are being written, since the limit may be dropping them.
bool Backlog::can_read_unwritten() const {
    return read_to_ < last_number_ && read_to_ >= writing_to_.value_or(written_to_);
}

const BacklogRow* Backlog::next_row() {
    if (page_.empty() && can_read_unwritten()) {
        const auto next = std::ranges::upper_bound(unwritten_, read_to_, {}, &BacklogRow::number);
        read_to_ = next == unwritten_.end() ? last_number_ : page_.emplace_back(*next).number;
    }
    return page_.empty() ? nullptr : &page_.front();
}

void Backlog::send(const NodePort& node, const Receiver& receiver, Instant now) {
    gossip::Gap gap;  // consecutive losses with one reason are one gap
    const auto tell_gap = [&] {
        if (gap) receiver.take_gap(std::exchange(gap, {}));
    };
    for (std::size_t rows = 0; rows < kRowsPerTurn && receiver.has_room(); ++rows) {
        const BacklogRow* const row = next_row();
        if (row == nullptr) break;
        if (!row->gap && opened_ == nullptr) {
            opened_ = node.reopen_batch(row->uid, *row->batch);
            next_message_ = 0;
            unsent_ = row->messages;
        }
        if (opened_ != nullptr) {
            tell_gap();
            if (!send_messages(*row, receiver)) return;
        } else {
            const gossip::Gap lost =
                row->gap ? row->gap : gossip::Gap{gossip::ReplayGap::dropped, unsent_.count()};
            if (gap.reason != lost.reason) tell_gap();
            gap.add(lost);
            note_gap_sent(row->number, now);
        }
        opened_.reset();
        page_.pop_front();
    }
    tell_gap();
}

// Of consecutive losses one row stays, so that a program that has not read the gap gets it again.
void Backlog::note_gap_sent(std::uint64_t row, Instant now) {
    if (sent_gaps_.empty() || (!sent_.empty() && sent_.back().row > sent_gaps_.back().row))
        return sent_gaps_.push_back({row, now});
    sent_gaps_.back().at = now;
    finish(row, {});
}

bool Backlog::send_messages(const BacklogRow& row, const Receiver& receiver) {
    IndexSet sent;
    for (; next_message_ < opened_->messages.size() && receiver.has_room(); ++next_message_) {
        gossip::Delivery message = opened_->messages[next_message_];
        if (!row.messages.contains(message.id.index)) continue;
        message.hops = row.hops;
        message.may_repeat = row.may_repeat;
        message.is_out_of_order = row.is_out_of_order;
        if (!receiver.take(message)) continue;
        sent.add(message.id.index);
        sent_.push_back({row.number, message.id, message.payload.size()});
        sent_bytes_ += message.payload.size();
    }
    unsent_.remove(sent);
    if (next_message_ < opened_->messages.size()) return false;
    if (unsent_.count() > 0) finish(row.number, unsent_);  // forbidden, or no longer wanted
    return true;
}

// ---- confirming ---------------------------------------------------------------------------------

bool Backlog::confirm(const gossip::MessageId& message, bool alone) {
    const auto found = std::ranges::find(sent_, message, &Sent::id);
    if (found == sent_.end()) return false;
    finish_gaps_before(found->row);
    take_out(alone ? found : sent_.begin(), std::next(found));
    return true;
}

void Backlog::confirm_later(bool alone) {
    finish_gaps_before(UINT64_MAX);
    if (!alone) take_out(sent_.begin(), sent_.end());
}

bool Backlog::confirm_gaps(std::uint64_t last) {
    if (last != last_gap_) return false;
    finish_gaps_before(UINT64_MAX);
    return true;
}

void Backlog::take_out(const std::deque<Sent>::iterator& first,
                       const std::deque<Sent>::iterator& end) {
    for (auto next = first; next != end;) {
        const std::uint64_t row = next->row;
        IndexSet messages;
        for (; next != end && next->row == row; ++next) {
            messages.add(next->id.index);
            sent_bytes_ -= next->size;
        }
        finish(row, messages);
    }
    sent_.erase(first, end);
}

void Backlog::finish_gaps_before(std::uint64_t row) {
    for (; !sent_gaps_.empty() && sent_gaps_.front().row < row; sent_gaps_.pop_front())
        finish(sent_gaps_.front().row, {});
}

// A gap behind an unconfirmed message may still be unread.
void Backlog::settle_gaps(Instant now) {
    while (is_read_ && !sent_gaps_.empty() && sent_gaps_.front().at + kGapReadTime <= now &&
           (sent_.empty() || sent_.front().row > sent_gaps_.front().row))
        finish_gaps_before(sent_gaps_.front().row + 1);
}

void Backlog::finish(std::uint64_t row, const IndexSet& messages) {
    Bytes& bits = finished_.try_emplace(row, messages).first->second.bits;
    if (messages.bits.empty()) bits.clear();
    if (!bits.empty()) bits.resize(std::max(bits.size(), messages.bits.size()));
    for (std::size_t i = 0; i < std::min(bits.size(), messages.bits.size()); ++i)
        bits[i] |= messages.bits[i];
    const auto found = std::ranges::lower_bound(unwritten_, row, {}, &BacklogRow::number);
    if (found == unwritten_.end() || found->number != row || !found->finish(messages)) return;
    charge_.set(charge_.size() - found->size());
    unwritten_.erase(found);
}

// ---- the disk -----------------------------------------------------------------------------------

BacklogTotals Backlog::totals() const {
    BacklogTotals all = stored_;
    all.bytes += unwritten_bytes();
    for (const BacklogRow& row : unwritten_) {
        all.messages += row.messages.count();
        if (row.gap.reason != gossip::ReplayGap::never_came) all.dropped += row.gap.missed;
        if (all.oldest_ms == 0) all.oldest_ms = row.created_ms;
    }
    // A program has been told of them all, although it may have ended before it read that.
    if (!sent_gaps_.empty() && !has_unread()) all.dropped = 0;
    return all;
}

void Backlog::begin_change(BacklogChange& change) {
    change.rows.assign(unwritten_.begin(), unwritten_.end());
    writing_to_ = last_number_;
    change.finished = std::exchange(finished_, {});
    change.read_to = is_read_ ? read_to_ : 0;
    change.wants_page = awaits_page_ = wants_page();
    is_place_due = false;
    is_stored_ = true;
}

void Backlog::end_change(BacklogChange& change, const BacklogTransaction& transaction) {
    if (!writing_to_) return;
    const std::uint64_t written_to = *std::exchange(writing_to_, std::nullopt);
    if (transaction.is_saved) {
        stored_ = change.totals;
        written_to_ = written_to;
        for (; !unwritten_.empty() && unwritten_.front().number <= written_to_;
             unwritten_.pop_front())
            charge_.set(charge_.size() - unwritten_.front().size());
    } else {
        for (const auto& [row, messages] : change.finished) finish(row, messages);
        is_place_due |= !change.place.empty();
    }
    if (transaction.is_reset && stored_.bytes > 0) {
        add({{gossip::ReplayGap::dropped, std::exchange(stored_, {}).messages}});
        if (is_read_) next_row();  // or add_sent() could pass it
    }
    if (!std::exchange(awaits_page_, false) || !change.page || change.read_to != read_to_) return;
    read_to_ = change.page->empty() ? std::max(read_to_, written_to_) : change.page->back().number;
    for (BacklogRow& row : *change.page) {
        const auto unsaved = finished_.find(row.number);
        if (unsaved == finished_.end() || !row.finish(unsaved->second))
            page_.push_back(std::move(row));
    }
}

}  // namespace hearsay::host
