#include "daemon/gossip/messages/publish_queue.h"

#include <algorithm>

#include "base/insist.h"

namespace hearsay::gossip {

std::vector<ByteView> PublishQueue::Batch::payloads() const {
    std::vector<ByteView> result;
    result.reserve(sizes.size());
    ByteView rest = bytes;
    for (const std::size_t size : sizes) {
        result.push_back(rest.first(size));
        rest = rest.subspan(size);
    }
    return result;
}

bool PublishQueue::Waiting::take_room(std::size_t payload_size) {
    const std::size_t size = wire::kMessageOverhead + payload_size;
    if (size > room) return false;
    room -= size;
    return true;
}

PublishQueue::Waiting& PublishQueue::batch_for(std::string_view topic, std::size_t payload_size,
                                               std::uint32_t lifetime_ms, Bytes letter, Now now) {
    std::size_t open_count = 0;
    Waiting* oldest_open = nullptr;
    // Newest first: whoever publishes much mostly finds its batch at once.
    for (auto waiting = waiting_.rbegin(); waiting != waiting_.rend(); ++waiting) {
        if (!waiting->is_open) continue;
        const Batch& batch = waiting->batch;
        if (batch.topic == topic && batch.lifetime_ms == lifetime_ms && batch.letter == letter) {
            if (waiting->take_room(payload_size)) return *waiting;
            waiting->is_open = false;  // full; nothing may come between it and the next
            break;
        }
        oldest_open = &*waiting;
        if (++open_count == kOpenMax) {
            oldest_open->is_open = false;
            break;
        }
    }
    Waiting& fresh = waiting_.emplace_back(
        Waiting{{std::string(topic), lifetime_ms, now, {}, {}, {}, std::move(letter)},
                kChunksMax * wire::chunk_bytes_max(topic.size(), kChunksMax)});
    if (!fresh.batch.letter.empty()) fresh.take_room(fresh.batch.letter.size());
    // One message that alone is more than that is a batch of its own.
    fresh.is_open = fresh.take_room(payload_size);
    fresh.is_large = !fresh.is_open;
    return fresh;
}

void PublishQueue::push(std::string_view topic, ByteView payload, std::uint32_t lifetime_ms,
                        PublishTicket ticket, Now now, Bytes letter) {
    INSIST(has_room(payload.size()));
    Batch& batch = batch_for(topic, payload.size(), lifetime_ms, std::move(letter), now).batch;
    batch.bytes.insert(batch.bytes.end(), payload.begin(), payload.end());
    batch.sizes.push_back(payload.size());
    batch.tickets.push_back(ticket);
    ++message_count_;
    byte_count_ += payload.size();
}

Instant PublishQueue::due_at(Duration delay) const {
    const bool is_full = !waiting_.front().is_open;
    if (is_full || !last_left_) return {};
    return *last_left_ + std::chrono::duration_cast<Duration>(delay * stretch_);
}

void PublishQueue::note_lateness(Duration delay, Instant now) {
    const Instant due = std::max(due_at(delay), waiting_.front().batch.created.monotonic);
    stretch_ = now - due > delay / 4 ? std::min(stretch_ * kStretchGrowth, kStretchMax)
                                     : std::max(stretch_ * kStretchDecay, 1.0);
}

std::optional<PublishQueue::Batch> PublishQueue::take(Duration delay, Instant now) {
    if (waiting_.empty() || due_at(delay) > now) return std::nullopt;
    // The delay is over for all that wait, however many batches they are.
    if (waiting_.front().is_open) {
        note_lateness(delay, now);
        for (Waiting& waiting : waiting_) waiting.is_open = false;
    }
    Batch batch = std::move(waiting_.front().batch);
    waiting_.pop_front();
    message_count_ -= batch.sizes.size();
    byte_count_ -= batch.bytes.size();
    last_left_ = now;
    return batch;
}

std::optional<Instant> PublishQueue::next_deadline(Duration delay) const {
    if (waiting_.empty()) return std::nullopt;
    return due_at(delay);
}

}  // namespace hearsay::gossip
