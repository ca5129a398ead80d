#include "daemon/gossip/engine/departure.h"

#include "wire/signed_bytes.h"

namespace hearsay::gossip {

template <typename Visit>
void Departure::for_each_unsent(const Visit& visit) const {
    // Where all others are leaves, those that want a message have been served themselves.
    const bool are_all_leaves =
        std::ranges::all_of(parts_.membership.all(), [](const auto& entry) {
            return entry.second.is_gone() || entry.second.has_flag(wire::kFlagLeaf);
        });
    for (const std::uint64_t epoch : {core_.epoch, core_.epoch | wire::kLetterEpoch}) {
        const Stream* const stream = parts_.streams.find({core_.self_id, epoch});
        if (stream == nullptr) continue;
        for (auto slot = stream->slots.rbegin(); slot != stream->slots.rend(); ++slot) {
            const StoredBatch& batch = parts_.store.at(slot->second);
            if (are_all_leaves && batch.stored_at <= leaf_linked_at_) break;
            if (batch.first_from == 0 && !batch.is_passed_on() && !visit(batch)) return;
        }
    }
}

std::map<std::string, std::size_t> Departure::unsent() const {
    std::map<std::string, std::size_t> counts;
    for_each_unsent([&](const StoredBatch& batch) {
        if (batch.own_messages > 0) counts[batch.topic] += batch.own_messages;
        return true;
    });
    return counts;
}

bool Departure::has_to_wait(Instant now) const {
    const bool has_links = parts_.links.size() > 0;
    const bool is_discovering = core_.config.discovery.beacon &&
                                now - parts_.membership.own().started() < kDiscoveryTime;
    if (!has_links && !has_seeds_ && !is_discovering && !overlay_.knows_anybody()) return false;
    bool has_unsent = !gate_.is_empty() || (has_stated_alone_ && !has_links);
    for_each_unsent([&](const StoredBatch&) {
        has_unsent = true;
        return false;
    });
    return has_unsent;
}

bool Departure::is_serving(Instant now) const {
    bool is_busy = false;
    parts_.links.for_each([&](const Link& link) {
        is_busy |= link.has_chunks_of(flow_of(core_.self_id)) || link.bulk_queued() > 0 ||
                   (has_stated_alone_ && link.has_extras_under_way() && link.is_heard(now));
    });
    return is_busy;
}

void Departure::handle_timeout(Now now) {
    const Instant time = now.monotonic;
    if (parts_.links.leaves() != 0) leaf_linked_at_ = time;
    if (!is_asked_) {
        // Neighbours compare their statements within some round trips of meeting.
        if (has_stated_alone_)
            parts_.links.for_each([&](const Link& link) {
                has_stated_alone_ &= time - link.opened_at < kDrainTimeMax;
            });
        return;
    }
    inventory_.hurry();  // what is still queued may never arrive
    if (!drain_until_) {
        drain_until_ = time + kDrainTimeMax;
        if (parts_.links.size() == 0) overlay_.dial_all(time);
    }
    if (!close_at_) {
        if (time < look_at_) return;
        look_at_ = time + kLookPause;
        if (time < *drain_until_ && has_to_wait(time)) return;
        parts_.membership.own().leave();
        close_at_ = time + kGoodbyeTime;
    }
    if (is_serving(time))
        close_at_ = std::max(*close_at_, std::min(time + kGoodbyeTime, *drain_until_));
    if (*close_at_ > time || std::exchange(has_left_, true)) return;
    parts_.links.for_each([&](Link& link) {
        parts_.links.close(link, wire::CloseReason::leaving, "this node left", now);
    });
}

std::optional<Instant> Departure::next_deadline() const {
    if (!is_asked_ || has_left_) return std::nullopt;
    return close_at_.value_or(look_at_);
}

}  // namespace hearsay::gossip
