#include "daemon/gossip/neighbour/extra_queue.h"

#include <algorithm>

namespace hearsay::gossip {

bool ExtraQueue::push(wire::Extra extra, Bytes bytes) {
    if (waiting_.size() >= kWaitingMax || waiting_.size() + sent_.size() >= kHeldMax) return false;
    waiting_.push_back({extra, std::move(bytes)});
    return true;
}

bool ExtraQueue::fill(wire::PlaintextWriter& writer, wire::SessionId session, std::uint64_t number,
                      Instant now) {
    const std::size_t before = sent_.size();
    while (has_waiting() && writer.add_extra(waiting_.front().extra, waiting_.front().bytes)) {
        Held& next = waiting_.front();
        sent_.push_back({next.extra, std::move(next.bytes), next.tries + 1, session, number, now});
        waiting_.pop_front();
    }
    return sent_.size() > before;
}

void ExtraQueue::handle_ack(wire::SessionId session, const wire::Ack& ack) {
    std::erase_if(sent_, [&](const Held& held) {
        return held.session == session &&
               std::any_of(ack.ranges.begin(), ack.ranges.end(), [&](const auto& range) {
                   return range.first <= held.number && held.number <= range.last;
               });
    });
}

void ExtraQueue::handle_timeout(const RoundTrip& round_trip, Instant now) {
    while (!sent_.empty() && *next_deadline(round_trip) <= now) {
        if (sent_.front().tries < kTriesMax)
            waiting_.push_back(std::move(sent_.front()));
        else
            ++given_up_;
        sent_.pop_front();
    }
}

std::optional<Instant> ExtraQueue::next_deadline(const RoundTrip& round_trip) const {
    if (sent_.empty()) return std::nullopt;
    const Held& oldest = sent_.front();
    const Duration patience = std::max(round_trip.probe_timeout(), kPatienceMin);
    return oldest.sent_at + patience * (1U << std::min(oldest.tries / 2, kDoublingsMax));
}

}  // namespace hearsay::gossip
