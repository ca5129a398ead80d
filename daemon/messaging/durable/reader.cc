#include "daemon/messaging/durable/reader.h"

#include <algorithm>
#include <utility>

namespace hearsay::host {
namespace {

// Clocks differ by minutes at most, or what their hosts say is not accepted.
constexpr std::uint64_t kExpiredMs = 600'000;

// The finished messages of a batch that has more are stored as a stream of their indexes, with
// epoch 0. No host has this key, so older releases ignore it and go by `begun`.
NamedReader::StreamName stream_within(const crypto::Uid& batch) {
    NamedReader::StreamName name;
    std::ranges::copy(batch.view(), name.publisher.bytes.begin());
    return name;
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

std::optional<gossip::ReplayPlace> NamedReader::resume(bool in_order, Instant now) {
    is_read_ = true;
    is_new_ = false;
    if (saved_.in_order != in_order) {  // a place in one order says nothing of the other
        saved_.in_order = in_order;
        saved_.last.reset();
        place_.reset();
    }
    if (place_) place_->began = now;
    if (place_ && !sent_.empty()) {
        place_->number = sent_.front().number;
        place_->index = sent_.front().index;
    }
    // Gaps that stand further on are found again.
    const Gap gap = !sent_.empty() ? sent_.front().gap_before : is_gap_queued_ ? last_gap_ : Gap{};
    if (place_ && gap.reason != gossip::ReplayGap::none) {
        place_->gap = gap.reason;
        place_->missed += gap.missed;
    }
    last_gap_ = {};
    is_gap_queued_ = false;
    sent_.clear();
    sent_bytes_ = 0;
    return place_;
}

void NamedReader::leave(const gossip::ReplayPlace& place, WallTime now) {
    place_ = place;
    saved_.used = now;
    is_read_ = false;
}

bool NamedReader::wants(const gossip::ReplayBatch& batch, bool is_topic_wanted) {
    const wire::BatchHeader& header = batch.header;
    const StreamName name{header.publisher, header.epoch};
    if (is_topic_wanted) {
        const auto stream = saved_.streams.find(name);
        if (stream == saved_.streams.end() || !stream->second.finished.contains(header.seq))
            return true;
    } else {
        finish(name, header.seq, header.created_ms + header.lifetime_ms);
    }
    if (sent_.empty()) saved_.last = {batch.uid, UINT32_MAX};
    return false;
}

bool NamedReader::has_finished(const gossip::Delivery& delivery) const {
    if (delivery.kept_number == 0 && delivery.may_repeat && delivery.created < saved_.began)
        return true;
    const auto within = saved_.streams.find(stream_within(delivery.id.uid));
    if (within != saved_.streams.end() && within->second.finished.contains(delivery.id.index))
        return true;
    return saved_.begun && delivery.id.uid == saved_.begun->uid &&
           delivery.id.index <= saved_.begun->index;
}

void NamedReader::note_sent(const gossip::Delivery& delivery, const gossip::ReplayPlace& place,
                            bool is_end_of_batch) {
    const bool is_kept = delivery.kept_number != 0;  // numbered as in gossip::ReplayBatch
    sent_.push_back({delivery.id,
                     is_kept ? StreamName{{}, delivery.kept_epoch}
                             : StreamName{delivery.publisher, delivery.epoch},
                     is_kept ? delivery.kept_number : delivery.seq,
                     delivery.created.ms + delivery.lifetime_ms, place.number, place.index,
                     delivery.payload.size(), false, std::exchange(last_gap_, {})});
    is_gap_queued_ = false;
    sent_bytes_ += delivery.payload.size();
    newest_sent_ = delivery.id;
    for (auto sent = sent_.rbegin();
         is_end_of_batch && sent != sent_.rend() && sent->number == place.number; ++sent)
        sent->is_batch_sent = true;
}

void NamedReader::note_gap(const gossip::ReplayStep& step) {
    last_gap_ = {step.gap, last_gap_.missed + step.missed};
    is_gap_queued_ = !sent_.empty();
}

bool NamedReader::confirm(const gossip::MessageId& message, bool alone) {
    const auto found = std::find_if(sent_.begin(), sent_.end(),
                                    [&](const Sent& sent) { return sent.id == message; });
    if (found == sent_.end())
        return saved_.last == message || saved_.last == gossip::MessageId{message.uid, UINT32_MAX};
    if (alone && found != sent_.begin()) {
        take_out(found);
        return true;
    }
    for (auto left = found - sent_.begin(); left >= 0; --left) take_out(sent_.begin());
    saved_.last = sent_.empty() ? newest_sent_ : message;
    return true;
}

// A batch is finished with the last of its messages.
void NamedReader::take_out(std::deque<Sent>::iterator taken) {
    const Sent sent = *taken;
    sent_bytes_ -= sent.size;
    has_confirmed_kept_ |= sent.stream.publisher.is_zero();
    // Those of one batch stand together.
    const auto next = sent_.erase(taken);
    const bool has_earlier = next != sent_.begin() && std::prev(next)->number == sent.number;
    const bool has_later = next != sent_.end() && next->number == sent.number;
    if (!has_earlier && !has_later && sent.is_batch_sent) {
        saved_.streams.erase(stream_within(sent.id.uid));
        finish(sent.stream, sent.seq, sent.ends_ms);
        if (saved_.begun && saved_.begun->uid == sent.id.uid) saved_.begun.reset();
    } else {
        if (!has_earlier) saved_.begun = sent.id;
        finish(stream_within(sent.id.uid), sent.id.index, sent.ends_ms);
    }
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
}

}  // namespace hearsay::host
