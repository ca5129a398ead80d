#include "daemon/gossip/messages/publisher_order.h"

#include <algorithm>
#include <utility>

#include "base/insist.h"

namespace hearsay::gossip {

void PublisherOrder::add(Stream& stream, std::uint64_t seq, const DeliveryLog::Entry& batch,
                         Instant now) {
    const bool is_late = seq <= stream.passed;
    if (is_late) return ordered_.add(batch, now);
    const bool is_alone = held_.empty() || !held_.contains(stream.key);
    if (!is_alone || has_gap(stream, seq)) return hold(stream, seq, batch, now);
    stream.passed = seq;
    ordered_.add(batch, now);
}

// Whether a number between what was passed on and `seq` may still come.
bool PublisherOrder::has_gap(const Stream& stream, std::uint64_t seq) const {
    if (seq == stream.passed + 1) return false;
    const Progress::Entry* const progress = streams_.progress().find(stream.key);
    if (progress != nullptr && !progress->accounted.first_absent({stream.passed + 1, seq - 1}))
        return false;
    const auto missing = stream.settled.next_missing(stream.passed);
    return missing && missing->first < seq;
}

void PublisherOrder::hold(Stream& stream, std::uint64_t seq, const DeliveryLog::Entry& batch,
                          Instant now) {
    const Instant until = now + (stream.passed == 0 ? kFirstPatience : kPatience);
    Queue& queue = held_[stream.key];
    queue.emplace(seq, Held{batch, until});
    by_time_.emplace(until, stream.key, seq);
    const bool is_full = queue.size() > kHeldMax || by_time_.size() > kHeldInAllMax;
    if (is_full) release_to(stream.key, queue.begin()->first, now);
    release_ready(stream.key, now);
}

void PublisherOrder::release_first(Queues::iterator queue, Stream* stream, Instant now) {
    const auto first = queue->second.begin();
    const auto& [seq, held] = *first;
    ordered_.add(held.batch, now);
    if (stream != nullptr) stream->passed = std::max(stream->passed, seq);
    by_time_.erase({held.until, queue->first, seq});
    queue->second.erase(first);
    if (queue->second.empty()) held_.erase(queue);
}

// Everything held of the stream up to `seq`: what is missing among it is no longer waited for.
void PublisherOrder::release_to(const StreamKey& key, std::uint64_t seq, Instant now) {
    Stream* const stream = streams_.find(key);
    if (stream != nullptr && stream->passed > 0) core_.count(Counter::order_given_up);
    for (auto queue = held_.find(key); queue != held_.end() && queue->second.begin()->first <= seq;
         queue = held_.find(key))
        release_first(queue, stream, now);
}

// What waits for nothing any more.
void PublisherOrder::release_ready(const StreamKey& key, Instant now) {
    Stream* const stream = streams_.find(key);
    for (auto queue = held_.find(key); queue != held_.end(); queue = held_.find(key)) {
        if (stream != nullptr && has_gap(*stream, queue->second.begin()->first)) return;
        release_first(queue, stream, now);
    }
}

void PublisherOrder::handle_timeout(Instant now) {
    while (!by_time_.empty() && std::get<Instant>(*by_time_.begin()) <= now) {
        const auto [until, key, seq] = *by_time_.begin();
        release_to(key, seq, now);
        release_ready(key, now);
    }
    if (!std::exchange(has_skipped_, false)) return;
    for (auto queue = held_.begin(); queue != held_.end();) {
        const StreamKey key = queue->first;
        release_ready(key, now);
        queue = held_.upper_bound(key);
    }
}

std::optional<Instant> PublisherOrder::next_deadline() const {
    if (by_time_.empty()) return std::nullopt;
    return has_skipped_ ? Instant{} : std::get<Instant>(*by_time_.begin());
}

void PublisherOrder::check_invariants() const {
    INSIST(by_time_.size() <= kHeldInAllMax);
    std::size_t count = 0;
    for (const auto& [key, queue] : held_) {
        INSIST(!queue.empty() && queue.size() <= kHeldMax);
        count += queue.size();
        for (const auto& [seq, held] : queue) INSIST(by_time_.contains({held.until, key, seq}));
    }
    INSIST(count == by_time_.size());
}

}  // namespace hearsay::gossip
