#include "daemon/gossip/messages/flow/queue_watch.h"

namespace hearsay::gossip {

void QueueWatch::handle_link_down(std::size_t slot) {
    peers_[slot] = {};
    queued_ &= ~mask_of(slot);
}

void QueueWatch::update(Instant now) {
    const Duration step = now - std::exchange(updated_at_, now);
    const LinkMask before = std::exchange(queued_, 0);
    links_.for_each([&](const Link& link) {
        if ((before & link.mask()) != 0) peers_[link.slot()].queued_for += step;
        if (link.live_chunks_queued() > SendQueue::kShortLane) queued_ |= link.mask();
    });
    const Duration span = now - period_began_;
    if (span < kPeriod) return;
    period_began_ = now;
    links_.for_each([&](Link& link) {
        const Peer& peer = peers_[link.slot()];
        const bool is_too_slow =
            (peer.queued_for >= span * 3 / 4 && is_to_blame(link)) ||
            (peer.queued_for >= span / 8 && congestion_.is_paced_for(link, now));
        if (is_too_slow) link.queue_extra(wire::Extra::too_slow, {0});
    });
    links_.for_each([&](const Link& link) { peers_[link.slot()] = {{}, link.bytes_sent()}; });
}

bool QueueWatch::is_to_blame(const Link& link) const {
    const auto sent_to = [&](const Link& one) {
        return one.bytes_sent() - peers_[one.slot()].sent_before;
    };
    const Duration queued_for = peers_[link.slot()].queued_for;
    bool is_shared = false;
    bool has_faster = false;
    links_.for_each([&](const Link& other) {
        if (&other == &link) return;
        const bool is_free = peers_[other.slot()].queued_for <= queued_for / 4;
        const bool is_loaded = sent_to(other) >= sent_to(link) / 2;
        is_shared |= is_loaded || !is_free;
        // Links get unequal shares of a full uplink, but its queue delays them all alike.
        has_faster |= is_loaded && is_free && other.queueing_delay() <= link.queueing_delay() / 4;
    });
    return has_faster || !is_shared;
}

}  // namespace hearsay::gossip
