#include "daemon/messaging/durable/reader.h"

#include <algorithm>
#include <utility>

#include "wire/limits.h"

namespace hearsay::host {
namespace {

// Clocks differ by minutes at most, or what their hosts say is not accepted.
constexpr std::uint64_t kExpiredMs = 600'000;

// The finished messages of a batch that has more are stored as a stream of their indexes, with
// epoch 0. No host has this key. A stored reader without such a stream goes by `begun`.
NamedReader::StreamName stream_within(const crypto::Uid& batch) {
    NamedReader::StreamName name;
    std::ranges::copy(batch.view(), name.publisher.bytes.begin());
    return name;
}

gossip::MessageId behind(const crypto::Uid& batch) { return {batch, UINT32_MAX}; }

bool is_recent(WallTime gap_at, WallTime now) {
    return now.ms < gap_at.ms + static_cast<std::uint64_t>(Backlog::kGapReadTime /
                                                           std::chrono::milliseconds(1));
}

// A batch whose deadline has passed has no bytes either, and becomes a gap when it is read.
std::shared_ptr<const Bytes> bytes_to_keep(const crypto::Uid& batch, bool is_kept,
                                           const NodePort& node) {
    return std::make_shared<Bytes>(is_kept ? Bytes() : node.export_batch(batch).value_or(Bytes()));
}

}  // namespace

void NumberRanges::add(Range range) {
    const auto end = std::ranges::upper_bound(ranges_, range.last + 1, {}, &Range::first);
    auto begin = end;
    while (begin != ranges_.begin() && std::prev(begin)->last + 1 >= range.first) {
        --begin;
        range = {std::min(range.first, begin->first), std::max(range.last, begin->last),
                 std::max(range.ends_ms, begin->ends_ms)};
    }
    ranges_.insert(ranges_.erase(begin, end), range);
}

bool NumberRanges::contains(std::uint64_t number) const {
    const auto found = std::ranges::lower_bound(ranges_, number, {}, &Range::last);
    return found != ranges_.end() && found->first <= number;
}

void NumberRanges::forget_ended_before(std::uint64_t time_ms) {
    std::erase_if(ranges_, [&](const Range& range) { return range.ends_ms < time_ms; });
}

void NumberRanges::forget(std::size_t count) {
    if (count >= ranges_.size()) return ranges_.clear();
    const auto age_of = [](const Range& range) { return std::pair(range.ends_ms, range.first); };
    std::vector<Range> by_age = ranges_;
    const auto first_kept = by_age.begin() + static_cast<std::ptrdiff_t>(count);
    std::ranges::nth_element(by_age, first_kept, {}, age_of);
    std::erase_if(ranges_, [&](const Range& range) { return age_of(range) < age_of(*first_kept); });
    ranges_.shrink_to_fit();
}

std::optional<gossip::Cursor> NamedReader::first_unfinished() const {
    std::optional<gossip::Cursor> cursor = cursor_;
    if (cursor)
        for (const Sent& sent : sent_) cursor->go_back(sent.position);
    return cursor;
}

std::optional<gossip::Cursor> NamedReader::resume(bool in_order) {
    absence.reset();
    is_read_ = true;
    is_new_ = false;
    if (saved_.in_order != in_order) {  // a place in one order says nothing of the other
        saved_.in_order = in_order;
        saved_.last.reset();
        cursor_.reset();
    }
    cursor_ = first_unfinished();
    sent_in_order_.clear();
    if (cursor_) {
        for (const Sent& sent : sent_) {
            cursor_->add_gap(sent.gap_before);
            if (in_order && !sent.is_flagged) sent_in_order_.insert(sent.id);
        }
        if (is_gap_queued_) cursor_->add_gap(last_gap_);
    }
    last_gap_ = {};
    is_gap_queued_ = false;
    // A gap that is sent again no longer says which batches it has passed.
    if (!cursor_ || !sent_.empty()) newest_.reset();
    sent_.clear();
    sent_bytes_ = 0;
    return std::exchange(cursor_, std::nullopt);
}

void NamedReader::leave(gossip::Cursor cursor, WallTime now) {
    cursor_ = std::move(cursor);
    is_gap_queued_ |= is_recent(last_gap_at_, now);
    saved_.used = now;
    is_read_ = false;
    follower = nullptr;
}

bool NamedReader::has_finished(const gossip::ReplayBatch& batch) const {
    const auto stream = saved_.streams.find({batch.header.publisher, batch.header.epoch});
    return stream != saved_.streams.end() && stream->second.finished.contains(batch.header.seq);
}

void NamedReader::note_skipped(const gossip::ReplayBatch& batch) {
    const wire::BatchHeader& header = batch.header;
    if (!sent_.empty() && sent_.back().id.uid == batch.uid)
        end_batch();
    else if (!has_finished(batch))
        finish({header.publisher, header.epoch}, header.seq,
               header.created_ms + header.lifetime_ms);
    // After a restart the reader has to find again what is open.
    if (batch.follows_open) return;
    newest_ = behind(batch.uid);
    if (sent_.empty()) saved_.last = newest_;
}

bool NamedReader::has_finished(const gossip::Delivery& delivery) const {
    const auto within = saved_.streams.find(stream_within(delivery.id.uid));
    if (within != saved_.streams.end() && within->second.finished.contains(delivery.id.index))
        return true;
    return saved_.begun && delivery.id.uid == saved_.begun->uid &&
           delivery.id.index <= saved_.begun->index;
}

void NamedReader::note_sent(const gossip::Delivery& delivery, const gossip::ReplayStep& step) {
    const bool is_kept = delivery.kept_number != 0;  // numbered as in gossip::ReplayBatch
    sent_.push_back({delivery.id,
                     is_kept ? StreamName{{}, delivery.kept_epoch}
                             : StreamName{delivery.publisher, delivery.epoch},
                     is_kept ? delivery.kept_number : delivery.seq, delivery.created.ms,
                     delivery.created.ms + delivery.lifetime_ms, step.position_of(delivery),
                     delivery.payload.size(), false, false, step.follows_open,
                     std::exchange(last_gap_, {}), delivery.hops, delivery.may_repeat});
    is_gap_queued_ = false;
    sent_bytes_ += delivery.payload.size();
    if (!step.follows_open) newest_ = delivery.id;
    if (&delivery == &step.messages.back()) end_batch();
}

// The rest of the newest message's batch is finished or has other topics, so none of it is missed.
void NamedReader::end_batch() {
    const crypto::Uid batch = sent_.back().id.uid;
    sent_.back().is_last = true;
    if (!sent_.back().follows_open) newest_ = behind(batch);
    for (auto sent = sent_.rbegin(); sent != sent_.rend() && sent->id.uid == batch; ++sent)
        sent->is_batch_sent = true;
}

void NamedReader::note_gap(const gossip::ReplayStep& step, WallTime now) {
    last_gap_at_ = now;
    last_gap_.add(step.gap);
    is_gap_queued_ = !sent_.empty();
    if (step.passed) newest_ = behind(*step.passed);
}

void NamedReader::confirm_gaps(std::uint64_t last) {
    if (!backlog.confirm_gaps(last)) return;
    last_gap_ = {};
    for (Sent& sent : sent_) sent.gap_before = {};
    finish_sent(0);  // the place on disk passes the gap
}

bool NamedReader::confirm(const gossip::MessageId& message, bool alone) {
    backlog.is_place_due |= backlog.has_unwritten();
    if (backlog.confirm(message, alone)) {
        if (!alone) confirmed_ = message;
        return true;
    }
    const auto found = std::find_if(sent_.begin(), sent_.end(),
                                    [&](const Sent& sent) { return sent.id == message; });
    // The place also passes what has moved into the backlog.
    if (found == sent_.end())
        return confirmed_ == message ||
               (backlog.is_empty() &&
                (saved_.last == message || saved_.last == behind(message.uid)));
    backlog.confirm_later(alone);
    if (alone && found != sent_.begin()) {
        take_out(found);
        return true;
    }
    finish_sent(static_cast<std::size_t>(found - sent_.begin()) + 1);
    confirmed_ = message;
    return true;
}

void NamedReader::finish_sent(std::size_t count) {
    for (; count > 0; --count) {
        const Sent& sent = sent_.front();
        if (!sent.follows_open) {
            saved_.last = sent.is_last ? behind(sent.id.uid) : sent.id;
            unmark_before(sent.position);
        }
        take_out(sent_.begin());
    }
    if (sent_.empty() && newest_) saved_.last = newest_;
}

gossip::Position NamedReader::first_sent() const {
    return sent_.empty() ? gossip::Position()
                         : std::ranges::min_element(sent_, {}, &Sent::position)->position;
}

void NamedReader::begin_spill(const NodePort& node, Now now) {
    if (!backlog.has_unwritten() || !before_spill_) before_spill_ = saved_;
    for (auto next = sent_.begin(); next != sent_.end();) {
        const Sent& first = *next;
        if (first.gap_before) backlog.add_sent({first.gap_before}, {}, now.monotonic);
        BacklogRow row{{},
                       first.id.uid,
                       bytes_to_keep(first.id.uid, first.stream.publisher.is_zero(), node),
                       {},
                       first.created_ms,
                       first.hops,
                       first.may_repeat,
                       first.is_flagged};
        std::vector<std::size_t> sizes;
        do {
            row.messages.add(next->id.index);
            sizes.push_back(next->size);
        } while (++next != sent_.end() && next->id.uid == row.uid && !next->gap_before &&
                 next->id.index > std::prev(next)->id.index);
        backlog.add_sent(std::move(row), sizes, now.monotonic);
    }
    if (!sent_.empty()) finish_sent(sent_.size());
    const bool may_be_unread = is_gap_queued_ || (is_read_ && is_recent(last_gap_at_, now.wall));
    if (last_gap_ && may_be_unread) backlog.add_sent({last_gap_}, {}, now.monotonic);
    last_gap_ = {};
    is_gap_queued_ = false;
}

// For its record, a batch that is in the backlog is as good as confirmed.
void NamedReader::spill(const gossip::ReplayStep& step, bool is_out_of_order,
                        const NodePort& node) {
    const gossip::Delivery& last = step.messages.back();
    BacklogRow row{{},
                   last.id.uid,
                   bytes_to_keep(last.id.uid, last.kept_number != 0, node),
                   {},
                   last.created.ms,
                   last.hops,
                   last.may_repeat,
                   is_out_of_order};
    for (const gossip::Delivery& one : step.messages) row.messages.add(one.id.index);
    backlog.add(std::move(row));
    note_sent(last, step);
    finish_sent(1);
}

// The place passes the gap too, or each restart would add it to the backlog again.
void NamedReader::spill_gap(const gossip::ReplayStep& step) {
    if (step.gap) backlog.add({step.gap});
    if (step.passed) saved_.last = newest_ = behind(*step.passed);
}

const NamedReader::Saved& NamedReader::safe_to_save() {
    if (!backlog.has_unwritten()) before_spill_.reset();
    if (!before_spill_) return saved_;
    before_spill_->used = saved_.used;
    return *before_spill_;
}

// A batch is finished with the last of its messages.
void NamedReader::take_out(const std::deque<Sent>::iterator& taken) {
    const Sent sent = *taken;
    sent_bytes_ -= sent.size;
    has_confirmed_kept_ |= sent.stream.publisher.is_zero();
    if (saved_.in_order && !sent.stream.publisher.is_zero()) note_confirmed(sent);
    // Those of one batch stand together.
    const auto next = sent_.erase(taken);
    const bool has_earlier = next != sent_.begin() && std::prev(next)->id.uid == sent.id.uid;
    const bool has_later = next != sent_.end() && next->id.uid == sent.id.uid;
    if (!has_earlier && !has_later && sent.is_batch_sent) {
        saved_.streams.erase(stream_within(sent.id.uid));
        finish(sent.stream, sent.seq, sent.ends_ms);
        if (saved_.begun && saved_.begun->uid == sent.id.uid) saved_.begun.reset();
        if (saved_.last != behind(sent.id.uid)) mark_ahead(sent);
    } else {
        if (!has_earlier) saved_.begun = sent.id;
        finish(stream_within(sent.id.uid), sent.id.index, sent.ends_ms);
    }
}

// Half of the streams are left to those that prevent repeats.
void NamedReader::note_confirmed(const Sent& sent) {
    const StreamName name{sent.stream.publisher, sent.stream.epoch | kConfirmedEpoch};
    if (saved_.streams.size() >= kStreamsMax / 2 && !saved_.streams.contains(name)) return;
    Stream& last = saved_.streams[name];
    if (!last.finished.all().empty() && last.finished.all().back().last >= sent.seq) return;
    last.ends_ms = sent.created_ms + wire::kLifetimeMsMax;
    last.finished.forget(SIZE_MAX);
    last.finished.add({sent.seq, sent.seq, last.ends_ms});
}

std::map<NamedReader::StreamName, gossip::BatchPlace> NamedReader::last_confirmed() const {
    std::map<StreamName, gossip::BatchPlace> places;
    for (const auto& [name, last] : saved_.streams)
        if ((name.epoch & kConfirmedEpoch) == kConfirmedEpoch && !last.finished.all().empty())
            places[{name.publisher, name.epoch & ~kConfirmedEpoch}] = {
                .seq = last.finished.all().back().last,
                .created_ms = last.ends_ms - wire::kLifetimeMsMax};
    return places;
}

// After a restart the reader passes this batch again. If it has expired by then, only its uid is
// known, so that is recorded too. Half of the streams are left to those that prevent repeats.
void NamedReader::mark_ahead(const Sent& finished) {
    if (saved_.streams.size() >= kStreamsMax / 2) return;
    Stream& mark = saved_.streams[stream_within(finished.id.uid)];
    mark.finished.add({0, UINT32_MAX, finished.ends_ms});
    mark.ends_ms = finished.ends_ms;
    ahead_[finished.position] = finished.id.uid;
    if (ahead_.size() > kStreamsMax) ahead_.erase(ahead_.begin());  // it has expired
}

void NamedReader::unmark_before(const gossip::Position& place) {
    for (; !ahead_.empty() && ahead_.begin()->first < place; ahead_.erase(ahead_.begin()))
        saved_.streams.erase(stream_within(ahead_.begin()->second));
}

bool NamedReader::has_finished_ahead(const crypto::Uid& batch) const {
    const auto mark = saved_.streams.find(stream_within(batch));
    return mark != saved_.streams.end() && mark->second.finished.contains(UINT32_MAX);
}

void NamedReader::finish(const StreamName& name, std::uint64_t seq, std::uint64_t ends_ms) {
    Stream& stream = saved_.streams[name];
    stream.finished.add({seq, seq, ends_ms});
    stream.ends_ms = std::max(stream.ends_ms, ends_ms);
    if (++finished_count_ % kTrimInterval == 0) trim_ranges();
    if (saved_.streams.size() <= kStreamsMax) return;
    // A batch leaves before a publisher's run, which can stand for any number of messages.
    saved_.streams.erase(std::ranges::min_element(saved_.streams, {}, [](const auto& entry) {
        return std::pair(entry.first.epoch != 0, entry.second.ends_ms);
    }));
}

void NamedReader::trim_ranges() {
    const auto size_of = [](const auto& entry) { return entry.second.finished.all().size(); };
    std::size_t total = 0;
    for (const auto& entry : saved_.streams) total += size_of(entry);
    while (total > kRangesMax) {
        auto& largest = *std::ranges::max_element(saved_.streams, {}, size_of);
        const std::size_t count = std::min(total - kRangesMax, (size_of(largest) + 1) / 2);
        largest.second.finished.forget(count);
        total -= count;
    }
}

void NamedReader::forget_expired(WallTime now) {
    std::erase_if(saved_.streams,
                  [&](const auto& entry) { return entry.second.ends_ms + kExpiredMs < now.ms; });
    for (auto& [name, stream] : saved_.streams)
        stream.finished.forget_ended_before(now.ms - std::min(now.ms, kExpiredMs));
    gossip::Start& start = saved_.start;
    if (start.is_open()) return;
    const auto has_expired = [&](const auto& entry) {
        const bool is_durable = (entry.first.second & gossip::Cut::kDurableEpoch) != 0;
        const std::uint64_t lifetime_ms =
            is_durable ? gossip::KeptMessage::kLifetimeMsMax : wire::kLifetimeMsMax;
        return start.date.ms + lifetime_ms + kExpiredMs < now.ms;
    };
    std::erase_if(start.lower->numbers, has_expired);
    std::erase_if(start.upper->numbers, has_expired);
}

}  // namespace hearsay::host
