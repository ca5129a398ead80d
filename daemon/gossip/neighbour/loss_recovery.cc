#include "daemon/gossip/neighbour/loss_recovery.h"

#include <algorithm>
#include <utility>

#include "base/insist.h"

namespace hearsay::gossip {

void RoundTrip::add_sample(Duration latest, Duration ack_delay) {
    latest_ = std::max(latest, Duration::zero());
    if (!has_sample_) {
        has_sample_ = true;
        least_ = latest_;
        smoothed_ = latest_;
        variation_ = latest_ / 2;
        return;
    }
    least_ = std::min(least_, latest_);
    const Duration delay = std::min(ack_delay, kAckDelayMax);
    const Duration adjusted = latest_ >= least_ + delay ? latest_ - delay : latest_;
    const Duration distance = smoothed_ > adjusted ? smoothed_ - adjusted : adjusted - smoothed_;
    variation_ = (3 * variation_ + distance) / 4;
    smoothed_ = (7 * smoothed_ + adjusted) / 8;
}

Duration RoundTrip::probe_timeout() const {
    return std::max(smoothed_ + 4 * variation_ + kAckDelayMax, LossRecovery::kProbeTimeoutMin);
}

void CongestionWindow::note_round_trip(Duration took, Instant now) {
    if (now - quickest_since_ >= kRecently) {
        quickest_since_ = now;
        quickest_before_ = std::exchange(quickest_, took);
    }
    quickest_ = std::min(quickest_, took);
}

void CongestionWindow::handle_acked(std::size_t packets, bool was_full) {
    if (!was_full || size_ >= kMax) return;
    if (size_ < threshold_) {
        size_ = std::min(size_ + packets, kMax);
        return;
    }
    acked_ += packets;
    const std::size_t step = is_sharing_ ? std::min<std::size_t>(size_, 8) : size_;
    if (acked_ < step) return;
    acked_ -= step;
    ++size_;
}

void CongestionWindow::handle_lost(Instant newest_sent_at, const RoundTrip& round_trip,
                                   Instant now) {
    if (cut_at_ && newest_sent_at <= *cut_at_) return;
    cut_at_ = now;
    const Duration standing = std::min(quickest_, quickest_before_);
    const bool is_delayed = standing > kDelayedFactor * round_trip.least();
    const bool is_queued = is_narrow_ && standing > round_trip.least() + kQueuedDelay;
    const std::size_t cut = is_sharing_ ? size_ * 3 / 4 : size_ / 2;
    size_ = std::max(cut, is_queued ? kFloorNarrow : is_delayed ? kFloorDelayed : kFloor);
    threshold_ = size_;
    acked_ = 0;
}

std::size_t DelayWindow::floor_for(Duration queue_time) const {
    if (queue_time == kQueueTimeNarrow) return floor_;
    if (floor_ < kFloor) return kFloor;
    return std::clamp(peak_rate_.weight_in(kFloorTime), kFloor, kFloorMax);
}

void DelayWindow::handle_acked(Instant sent_at, Duration took, std::size_t in_flight,
                               const RoundTrip& round_trip, Instant now) {
    least_ = std::min(least_, took);
    if (others_.is_disturbed(sent_at)) {
        round_since_ = now;
        return others_.handle_acked(sent_at, took, now);
    }
    round_least_ = std::min(round_least_, took);
    round_most_ = std::max(round_most_, in_flight);
    if (sent_at < round_since_) return;
    round_since_ = now;
    const Duration quickest = std::exchange(round_least_, Duration::max());
    const std::size_t most = std::exchange(round_most_, 0);
    if (most < floor_) return;  // whatever was late, we have not made it so
    const Duration uneven = round_trip.variation();
    Duration queue_time = is_strict_ ? kQueueTimeStrict + uneven : kQueueTime + 4 * uneven;
    if (floor_ < kFloor && (size_ <= kFloor || queue_time > kQueueTimeNarrow))
        queue_time = kQueueTimeNarrow;
    const Duration alone = 2 * least_ + queue_time;
    others_.note_round(quickest);
    const Duration of_others = others_.round_trip(now);
    const Duration shared = of_others + (of_others - least_) / 2;
    is_sharing_ = shared > alone;
    const Duration allowed = std::max(alone, shared);
    if (quickest > allowed) {
        const auto percent = static_cast<std::size_t>(100 * allowed / quickest);
        // Half of the way there: the next round still meets this queue.
        size_ = std::max(floor_for(queue_time), std::min(size_, most) * (100 + percent) / 200);
    } else if (most >= size_) {
        size_ = std::min(size_ + size_ / 4, CongestionWindow::kMax);
    }
    const bool is_late = quickest > std::max(alone, least_ + kContestedQueueMin);
    // No flood keeps so long a queue alone. Those that share it must all pause, large or small.
    const bool is_long = quickest > 2 * (least_ + kQueueTime);
    if (is_long || (is_late && (size_ <= kContestedMax || is_sharing_)))
        others_.note_contested(now);
}

void LossRecovery::note_sent(const SentPacket& packet) {
    INSIST(has_room());
    INSIST(sent_.empty() || sent_.back().number < packet.number);
    // A probe's chunks are sent again at once, unless the neighbour has them by now. Then no ack
    // ends the probing, and the idle time since must not count as time without progress.
    constexpr Duration kResentWithin = std::chrono::milliseconds(250);
    if (sent_.empty() && packet.sent_at - probed_at_ > kResentWithin) probe_count_ = 0;
    if (sent_.empty() && probe_count_ == 0) progress_at_ = packet.sent_at;
    sent_.push_back({packet.number, packet.sent_at, chunks_begin_ + chunks_.size(),
                     static_cast<std::uint16_t>(packet.chunks.size()),
                     static_cast<std::uint16_t>(packet.size), packet.ends_bundle, packet.may_wait,
                     packet.is_segment});
    chunks_.insert(chunks_.end(), packet.chunks.begin(), packet.chunks.end());
    weight_ += weight_of(packet.size);
    flow_control_.note_sent(weight_of(packet.size));
    losses_.note_packet();
}

void LossRecovery::handle_ack(const wire::Ack& ack, RoundTrip& round_trip, Instant now,
                              std::vector<ChunkRef>& lost) {
    fates_ = {};
    own_acked_.clear();
    flow_control_.note_ack();
    const auto is_acked = [&](const Sent& packet) { return acknowledges(ack, packet.number); };
    if (ack.ranges.empty()) return;
    const auto named_end = std::upper_bound(
        sent_.begin(), sent_.end(), ack.ranges.front().last,
        [](std::uint64_t number, const Sent& packet) { return number < packet.number; });
    const auto newest = std::find_if(std::make_reverse_iterator(named_end), sent_.rend(), is_acked);
    if (newest == sent_.rend()) return;

    if (newest->number == ack.ranges.front().last) {
        const Duration took = now - newest->sent_at;
        const Duration held = std::chrono::microseconds(ack.delay_us);
        const Duration extra = newest->may_wait
                                   ? std::clamp(held - RoundTrip::kAckDelayMax, Duration::zero(),
                                                RoundTrip::kAckDelayExtra)
                                   : Duration::zero();
        if (!cross_traffic().is_disturbed(newest->sent_at))
            round_trip.add_sample(took - extra, held);
        const Duration travelled = held < took ? took - held : took;
        window_.note_round_trip(travelled, now);
        delay_window_.handle_acked(newest->sent_at, travelled, weight_, round_trip, now);
        window_.set_sharing(delay_window_.is_sharing());
    }
    largest_acked_ = std::max(largest_acked_, newest->number);
    probe_count_ = 0;
    progress_at_ = now;
    const bool was_full = 2 * weight_ >= window_.size();
    const auto settled = static_cast<std::size_t>(sent_.rend() - newest);
    const PeakRate::Acked acked = take_acked(ack, settled);
    window_.handle_acked(acked.weight, was_full);
    delay_window_.peak_rate().note_acked(acked, now);
    find_lost(round_trip, now, lost);
}

// Of the first `count` packets, those the ack names. Mostly all are, so the few that stay move and
// not the many behind them.
PeakRate::Acked LossRecovery::take_acked(const wire::Ack& ack, std::size_t count) {
    auto range = ack.ranges.begin();
    std::size_t kept = 0;
    PeakRate::Acked acked;
    for (std::size_t i = count; i-- > 0;) {  // both fall
        while (range != ack.ranges.end() && range->first > sent_[i].number) ++range;
        const bool is_acked = range != ack.ranges.end() && sent_[i].number <= range->last;
        if (!is_acked) {
            sent_[count - ++kept] = sent_[i];
            continue;
        }
        acked.first_sent_at = sent_[i].sent_at;
        acked.bytes += sent_[i].size;
        acked.weight += weight_of(sent_[i].size);
        const auto first = first_chunk_of(sent_[i]);
        std::copy_if(first, first + sent_[i].chunk_count, std::back_inserter(own_acked_),
                     [](const ChunkRef& chunk) { return chunk.is_own; });
        fates_.largest_acked = std::max<std::size_t>(fates_.largest_acked, sent_[i].size);
        fates_.has_acked_segment |= sent_[i].is_segment;
    }
    weight_ -= acked.weight;
    forget_first(count - kept);
    return acked;
}

// They are settled.
void LossRecovery::forget_first(std::size_t count) {
    sent_.erase(sent_.begin(), sent_.begin() + static_cast<std::ptrdiff_t>(count));
    const std::uint64_t begin =
        sent_.empty() ? chunks_begin_ + chunks_.size() : sent_.front().first_chunk;
    chunks_.erase(chunks_.begin(),
                  chunks_.begin() + static_cast<std::ptrdiff_t>(begin - chunks_begin_));
    chunks_begin_ = begin;
}

void LossRecovery::find_lost(const RoundTrip& round_trip, Instant now,
                             std::vector<ChunkRef>& lost) {
    // RFC 9002 6.1.2: 9/8 of the longer of the latest and the smoothed round trip.
    const Duration patience = std::max(round_trip.smoothed(), round_trip.latest()) * 9 / 8 +
                              std::chrono::milliseconds(1);
    Instant newest_lost{};
    std::size_t count = 0;
    // Numbers and times rise, so what is lost comes first.
    while (count < sent_.size() && sent_[count].number < largest_acked_) {
        const Sent& packet = sent_[count];
        const bool is_lost = largest_acked_ - packet.number >= kPacketThreshold ||
                             packet.sent_at + patience <= now;
        if (!is_lost) break;
        newest_lost = packet.sent_at;
        give_up(packet, lost);
        ++count;
    }
    if (count == 0) return;
    forget_first(count);
    losses_.note_loss();
    window_.handle_lost(newest_lost, round_trip, now);
}

// Whoever calls it forgets the packet then.
void LossRecovery::give_up(const Sent& packet, std::vector<ChunkRef>& lost) {
    ++lost_count_;
    weight_ -= weight_of(packet.size);
    copy_chunks(packet, lost);
    fates_.largest_lost = std::max<std::size_t>(fates_.largest_lost, packet.size);
    fates_.has_lost_segment |= packet.is_segment;
    // The short end of a bundle may well have arrived, and must not hide that large ones do not.
    if (packet.ends_bundle && packet.size <= wire::kDatagramSizeDefault) return;
    std::size_t& smallest = fates_.smallest_lost;
    smallest = smallest == 0 ? packet.size : std::min<std::size_t>(smallest, packet.size);
}

std::deque<ChunkRef>::const_iterator LossRecovery::first_chunk_of(const Sent& packet) const {
    return chunks_.begin() + static_cast<std::ptrdiff_t>(packet.first_chunk - chunks_begin_);
}

void LossRecovery::copy_chunks(const Sent& packet, std::vector<ChunkRef>& chunks) const {
    const auto first = first_chunk_of(packet);
    chunks.insert(chunks.end(), first, first + packet.chunk_count);
}

std::optional<Instant> LossRecovery::loss_deadline(const RoundTrip& round_trip) const {
    if (sent_.empty() || sent_.front().number >= largest_acked_) return std::nullopt;
    return sent_.front().sent_at + std::max(round_trip.smoothed(), round_trip.latest()) * 9 / 8 +
           std::chrono::milliseconds(1);
}

Instant LossRecovery::probe_deadline(const RoundTrip& round_trip) const {
    const Sent& last = sent_.back();
    return last.sent_at + round_trip.probe_timeout() * (1U << std::min(probe_count_, 6U)) +
           (last.may_wait ? RoundTrip::kAckDelayExtra : Duration::zero());
}

std::optional<Instant> LossRecovery::next_deadline(const RoundTrip& round_trip) const {
    if (sent_.empty()) return std::nullopt;
    const Instant probe = probe_deadline(round_trip);
    const std::optional<Instant> loss = loss_deadline(round_trip);
    return loss ? std::min(*loss, probe) : probe;
}

// A probe sends the two oldest packets' chunks again rather than a ping: on a LAN a spare copy
// costs less than another round trip (RFC 9002 6.2.4 allows both). Only the last
// packet of a bundle has its chunks, so it may take more packets to find any.
void LossRecovery::handle_timeout(const RoundTrip& round_trip, Instant now,
                                  std::vector<ChunkRef>& lost) {
    fates_ = {};
    if (sent_.empty()) return;
    if (const auto loss = loss_deadline(round_trip); loss && *loss <= now)
        find_lost(round_trip, now, lost);
    if (sent_.empty() || probe_deadline(round_trip) > now) return;
    ++probe_count_;
    probed_at_ = now;
    flow_control_.note_probe_timeout();
    losses_.note_loss();
    const std::size_t before = lost.size();
    for (int i = 0; (i < 2 || lost.size() == before) && !sent_.empty(); ++i) {
        give_up(sent_.front(), lost);
        forget_first(1);
    }
}

void LossRecovery::take_all(std::vector<ChunkRef>& chunks) {
    for (const Sent& packet : sent_) copy_chunks(packet, chunks);
    forget_first(sent_.size());
    weight_ = 0;
    flow_control_.note_ack();  // none is awaited any more
}

}  // namespace hearsay::gossip
