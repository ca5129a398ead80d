#include "daemon/gossip/neighbour/extra_queue.h"

#include <algorithm>

namespace hearsay::gossip {

bool ExtraQueue::push(wire::Extra extra, Bytes bytes) {
    if (waiting_.size() + sent_.size() >= kHeldMax) return false;
    waiting_.push_back({extra, std::move(bytes)});
    return true;
}

bool ExtraQueue::fill(wire::PlaintextWriter& writer, wire::SessionId session, std::uint64_t number,
                      Instant now) {
    const std::size_t before = sent_.size();
    while (!waiting_.empty() && writer.add_extra(waiting_.front().extra, waiting_.front().bytes)) {
        Held& next = waiting_.front();
        sent_bytes_ += next.size();
        sent_.push_back({next.extra, std::move(next.bytes), next.tries + 1, session, number, now});
        waiting_.pop_front();
    }
    return sent_.size() > before;
}

void ExtraQueue::handle_ack(wire::SessionId session, const wire::Ack& ack,
                            const RoundTrip& round_trip, Instant now) {
    if (ack.ranges.empty()) return;
    const auto is_acked = [&](const Held& held) {
        return held.session == session &&
               std::any_of(ack.ranges.begin(), ack.ranges.end(), [&](const auto& range) {
                   return range.first <= held.number && held.number <= range.last;
               });
    };
    // Numbers do not compare across sessions, but places in the queue do.
    bool is_reached = false;
    for (auto held = sent_.rbegin(); held != sent_.rend(); ++held) {
        is_reached |= held->session == session && held->number <= ack.ranges.front().last;
        held->is_overtaken |= is_reached;
        if (!is_acked(*held)) continue;
        sent_bytes_ -= held->size();
        adapt_window(*held, round_trip, now);
        quiet_since_ = now;
        probe_count_ = 0;
    }
    std::erase_if(sent_, is_acked);
}

// In each round trip it is halved if a queue stands, and else doubled while extras wait for it.
void ExtraQueue::adapt_window(const Held& acked, const RoundTrip& round_trip, Instant now) {
    if (now - acked.sent_at > round_trip.least() + DelayWindow::kQueueTimeNarrow)
        window_ = std::max(kWindowMin, window_ - acked.size() / 2);
    else if (!waiting_.empty())
        window_ = std::min(window_ + acked.size(), kHeldMax * wire::kDatagramSizeDefault);
}

void ExtraQueue::handle_timeout(const RoundTrip& round_trip, Instant now) {
    while (!sent_.empty() && *next_deadline(round_trip) <= now) {
        if (!sent_.front().is_overtaken) {
            quiet_since_ = now;
            ++probe_count_;
        }
        take_back_oldest_packet();
    }
}

void ExtraQueue::take_back_oldest_packet() {
    const auto end = std::ranges::find_if(sent_, [&](const Held& held) {
        return held.session != sent_.front().session || held.number != sent_.front().number;
    });
    for (auto held = std::make_reverse_iterator(end); held != sent_.rend(); ++held) {
        sent_bytes_ -= held->size();
        if (held->tries < kTriesMax)
            waiting_.push_front(std::move(*held));
        else
            ++given_up_;
    }
    sent_.erase(sent_.begin(), end);
}

std::optional<Instant> ExtraQueue::next_deadline(const RoundTrip& round_trip) const {
    if (sent_.empty()) return std::nullopt;
    const Held& oldest = sent_.front();
    const auto patience_after = [&](unsigned tries) {
        return std::max(round_trip.probe_timeout(), kPatienceMin) *
               (1U << std::min(tries / 2, kDoublingsMax));
    };
    if (oldest.is_overtaken) return oldest.sent_at + patience_after(oldest.tries);
    return std::max(oldest.sent_at, quiet_since_) + patience_after(probe_count_ + 1);
}

}  // namespace hearsay::gossip
