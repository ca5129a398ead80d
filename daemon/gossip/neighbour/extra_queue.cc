#include "daemon/gossip/neighbour/extra_queue.h"

#include <algorithm>

namespace hearsay::gossip {
namespace {

// A digest stays behind the statements that it covers, or the neighbour would ask for them again.
bool is_bulk(wire::Extra extra) {
    using wire::Extra;
    const auto is_among = [&](Extra first, Extra last) { return first <= extra && extra <= last; };
    return is_among(Extra::value, Extra::value_parts) ||
           is_among(Extra::kept_digest, Extra::kept_piece) ||
           is_among(Extra::sync_levels, Extra::catalog_page) || extra == Extra::past_record;
}

// A neighbour asks for these again when they are slow to come, and a second copy tells it nothing.
bool is_content(wire::Extra extra) {
    return extra == wire::Extra::value || extra == wire::Extra::kept_piece;
}

}  // namespace

bool ExtraQueue::is_waiting(wire::Extra extra, const Bytes& bytes) const {
    return std::ranges::any_of(
        bulk_, [&](const Held& held) { return held.extra == extra && held.bytes == bytes; });
}

bool ExtraQueue::push(wire::Extra extra, Bytes bytes) {
    if (is_content(extra) && is_waiting(extra, bytes)) return true;
    const std::size_t held = urgent_.size() + bulk_.size() + sent_.size();
    if (held >= (is_bulk(extra) ? kBulkMax : kHeldMax)) return false;
    // A queue that is there already is not of these extras.
    if (held == 0) quickest_ = Duration::max();
    (is_bulk(extra) ? bulk_ : urgent_).push_back({extra, std::move(bytes)});
    return true;
}

bool ExtraQueue::fill(wire::PlaintextWriter& writer, wire::SessionId session, std::uint64_t number,
                      Instant now, bool has_room) {
    const std::size_t before = sent_.size();
    const auto fill_from = [&](std::deque<Held>& waiting) {
        while (!waiting.empty() && writer.add_extra(waiting.front().extra, waiting.front().bytes)) {
            Held& next = waiting.front();
            sent_bytes_ += next.size();
            sent_.push_back(
                {next.extra, std::move(next.bytes), next.tries + 1, session, number, now});
            waiting.pop_front();
        }
    };
    fill_from(urgent_);
    if (has_room && sent_bytes_ < window_) fill_from(bulk_);
    if (sent_.size() > before) ++in_flight_;
    return sent_.size() > before;
}

void ExtraQueue::handle_ack(wire::SessionId session, const wire::Ack& ack, Instant now) {
    if (ack.ranges.empty()) return;
    const auto is_acked = [&](const Held& held) {
        return held.session == session && acknowledges(ack, held.number);
    };
    // Numbers do not compare across sessions, but places in the queue do.
    bool is_reached = false;
    for (auto held = sent_.rbegin(); held != sent_.rend(); ++held) {
        is_reached |= held->session == session && held->number <= ack.ranges.front().last;
        held->is_overtaken |= is_reached;
        if (!is_acked(*held)) continue;
        sent_bytes_ -= held->size();
        adapt_window(*held, now);
        quiet_since_ = now;
        probe_count_ = 0;
    }
    std::erase_if(sent_, is_acked);
    in_flight_ = 0;
    for (std::size_t i = 0; i < sent_.size(); ++i)
        if (i == 0 || !sent_[i].shares_packet(sent_[i - 1])) ++in_flight_;
}

// In each round trip it is halved if the queue has grown, and else doubled while extras wait for
// it.
void ExtraQueue::adapt_window(const Held& acked, Instant now) {
    const Duration took = now - acked.sent_at;
    quickest_ = std::min(quickest_, took);
    if (took > quickest_ + DelayWindow::kQueueTimeNarrow)
        window_ = std::max(kWindowMin, window_ - acked.size() / 2);
    else if (!bulk_.empty())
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
    const auto end = std::ranges::find_if(
        sent_, [&](const Held& held) { return !held.shares_packet(sent_.front()); });
    --in_flight_;
    for (auto held = std::make_reverse_iterator(end); held != sent_.rend(); ++held) {
        sent_bytes_ -= held->size();
        if (held->tries < kTriesMax)
            urgent_.push_front(std::move(*held));
        else
            ++given_up_;
    }
    sent_.erase(sent_.begin(), end);
}

std::optional<Instant> ExtraQueue::next_deadline(const RoundTrip& round_trip) const {
    if (sent_.empty()) return std::nullopt;
    const Held& oldest = sent_.front();
    const auto doubled = [](Duration patience, unsigned tries) {
        return patience * (1U << std::min(tries / 2, kDoublingsMax));
    };
    const Duration patience = std::max(round_trip.probe_timeout(), kPatienceMin);
    if (oldest.is_overtaken) return oldest.sent_at + doubled(patience, oldest.tries);
    return std::max(oldest.sent_at, quiet_since_) +
           doubled(std::max(patience, echo_time_ * 3 / 2), probe_count_ + 1);
}

}  // namespace hearsay::gossip
