#include "daemon/gossip/messages/flow/congestion.h"

#include "base/byte_io.h"

namespace hearsay::gossip {
namespace {

// Links that share one bottleneck drain at rates within about this factor. A guess.
constexpr double kSharedRateSpread = 4;

std::uint32_t capped_u32(double value) {
    return static_cast<std::uint32_t>(std::min<double>(value, UINT32_MAX));
}

}  // namespace

void Congestion::update(Instant now) {
    if (const Duration span = now - measured_at_; span >= std::chrono::seconds(1)) {
        receive_rate_ = capped_u32(static_cast<double>(core_.message_bytes - measured_bytes_) /
                                   std::chrono::duration<double>(span).count());
        measured_at_ = now;
        measured_bytes_ = core_.message_bytes;
    }
    links_.for_each([&](Link& link) {
        if (link.is_slow()) return;
        Peer& peer = peers_[link.slot()];
        if (peer.lag_notice_at <= now) tell_of_lags(link, peer, now);
        if (!link.drain().is_narrow(now)) return;
        const std::size_t queued = link.all_chunks_queued();
        if (queued <= SendQueue::kShortLane) return;
        const bool is_long = link.drain().time_for(queued) > Throttle::kQueueTarget;
        if (peer.backlog_at <= now) {
            peer.backlog_at = now + kBacklogInterval;
            link.queue_extra(wire::Extra::backlog, {static_cast<std::uint8_t>(is_long)});
        }
        const bool is_waited_for = link.is_waited_for() && !backpressure_.is_excused(link, now);
        if (is_waited_for && peer.notice_at <= now && is_long) tell_publishers(link, peer, now);
    });
}

void Congestion::tell_publishers(const Link& link, Peer& peer, Instant now) {
    std::vector<SendQueue::Backlog> backlogs = link.backlogs();
    std::ranges::stable_sort(backlogs, std::greater<>(), &SendQueue::Backlog::chunks);
    const double rate = link.drain().bytes_per_second();
    for (const auto& backlog : std::span(backlogs).first(std::min(backlogs.size(), kNoticesMax))) {
        std::size_t ahead = 0;  // publishers take turns
        for (const auto& other : backlogs) ahead += std::min(other.chunks, backlog.chunks);
        const Duration wait = link.drain().time_for(ahead);
        StoredBatch* const batch = store_.find(backlog.newest);
        if (wait <= kWaitMax || batch == nullptr || !batch->is_message()) continue;
        peer.notice_at = now + kInterval;
        if (tell(link, *batch, wait, rate / static_cast<double>(backlogs.size()), now))
            peer.paced_until = now + Throttle::kPacedFor;
    }
}

void Congestion::tell_of_lags(Link& link, Peer& peer, Instant now) {
    const auto lags = link.lags();
    if (lags.empty() || !link.is_waited_for() || link.is_catching_up(now) ||
        link.silence(now) >= Link::kSlowAfter)
        return;
    // Link::is_stalled() comes too late: a fast publisher fills a small store meanwhile.
    const bool is_stalled = link.unacknowledged_for(now) >= LagMeter::kPeriod;
    for (const LagMeter::Lag& lag : lags) {
        StoredBatch* const batch = store_.find(lag.newest);
        if (batch == nullptr) continue;
        // A neighbour that has stalled has taken nothing of what has come since either.
        const std::uint64_t bytes =
            is_stalled ? lag.newest_added_before - lag.oldest_added_before + batch->bytes_since()
                       : lag.bytes;
        if (bytes <= kLagMin || bytes <= store_.room_of(*batch) / 8) continue;
        peer.lag_notice_at = now + kLagInterval;
        // Only a narrow link has a rate at which to pace the publisher afterwards.
        const double share =
            link.drain().is_narrow(now) ? link.drain().bytes_per_second() : UINT32_MAX;
        tell(link, *batch, Throttle::kQueueTarget + 2 * kLagInterval, share, now);
    }
}

bool Congestion::tell(const Link& link, StoredBatch& batch, Duration wait, double share,
                      Instant now) {
    const double least =
        link.drain().is_narrow(now) ? 0 : DrainMeter::kNarrowRate * Backpressure::kChunkBytes;
    const CongestionNotice notice{
        .publisher = batch.header.publisher,
        .batch = batch.uid,
        .host = link.id(),
        .wait_ms = static_cast<std::uint32_t>(wait / std::chrono::milliseconds(1)),
        .share = capped_u32(share),
        .host_rate = std::max(capped_u32(std::max(link.drain().bytes_per_second(), least)),
                              peers_[link.slot()].receive_rate)};
    if (notice.publisher == core_.self_id) return tell_self(link, batch, notice, now);
    send(notice);
    return true;
}

// If no link that carries our messages is much faster, the bottleneck is this host's own uplink.
bool Congestion::tell_self(const Link& link, StoredBatch& batch, CongestionNotice notice,
                           Instant now) {
    const LinkMask unused =
        tree_.lazy(core_.self_id, now) | core_.sites.closed_to(core_.self_id) | link.mask();
    bool has_others = false;
    bool has_faster = false;
    links_.for_each([&](const Link& other) {
        if ((unused & other.mask()) != 0 || other.is_slow() ||
            other.service() != Link::Service::all)
            return;
        if (other.is_leaf() && !(batch.is_whole() && filters_.wants(other, batch))) return;
        has_others = true;
        has_faster |=
            !other.drain().is_narrow(now) ||
            other.drain().bytes_per_second() > kSharedRateSpread * link.drain().bytes_per_second();
    });
    if (has_others && !has_faster) notice.host = core_.self_id;
    throttle_.handle_notice(notice, notice.host, !has_faster, now);
    return notice.host != core_.self_id;
}

// If it finds no way or no room, the publisher is not slowed down, and Gaps reports what is lost.
void Congestion::send(const CongestionNotice& notice) {
    Link* const next = links_.towards(notice.publisher, notice.batch);
    if (next != nullptr) next->queue_extra(wire::Extra::congestion, encode_notice(notice));
}

void Congestion::handle_notice(const Link& from, CongestionNotice notice, Instant now) {
    if (from.is_leaf() || notice.host == notice.publisher) return;
    if (notice.publisher == core_.self_id)
        throttle_.handle_notice(notice, from.id(), false, now);
    else if (notice.hops++ < kHopsMax && forwards_.take(1, now))
        send(notice);
}

void Congestion::handle_backlog(Link& from, bool is_long, Instant now) {
    from.backlog_until = now + kBacklogBelievedFor;
    if (is_long) {
        if (now >= congested_until_) congested_since_ = now;
        congested_until_ = now + Throttle::kCalmAfter;
    }
    Bytes rate;
    ByteWriter(rate).u32(receive_rate_);
    from.queue_extra(wire::Extra::receive_rate, std::move(rate));
}

void Congestion::handle_receive_rate(const Link& from, std::uint32_t rate) {
    peers_[from.slot()].receive_rate = rate;
}

Duration Congestion::congested_for(Instant now) const {
    return now < congested_until_ ? now - congested_since_ : Duration{};
}

}  // namespace hearsay::gossip
