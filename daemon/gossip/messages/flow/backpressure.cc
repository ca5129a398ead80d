#include "daemon/gossip/messages/flow/backpressure.h"

#include <algorithm>

namespace hearsay::gossip {

Backpressure::Told& Backpressure::entry_of(std::vector<Told>& list,
                                           const crypto::NodeId& publisher) {
    const auto found = std::find_if(list.begin(), list.end(), [&](const Told& told) {
        return told.publisher == publisher;
    });
    if (found != list.end()) return *found;
    if (list.size() < kPublishersMax) return list.emplace_back(Told{publisher});
    Told& oldest = *std::min_element(list.begin(), list.end(), [](const auto& a, const auto& b) {
        return a.at < b.at;
    });
    oldest = Told{publisher};
    return oldest;
}

void Backpressure::note_received(const Link& from, const crypto::NodeId& publisher, Instant now) {
    entry_of(sides_[from.slot()].brings, publisher).at = now;
}

LinkMask Backpressure::bringers(const crypto::NodeId& publisher, Instant now) const {
    LinkMask mask = 0;
    links_.for_each([&](const Link& link) {
        for (const Told& told : sides_[link.slot()].brings)
            if (told.publisher == publisher && now - told.at < kRecently) mask |= link.mask();
    });
    return mask;
}

void Backpressure::handle_credits(const Link& from, std::span<const wire::Credit> credits,
                                  Instant now) {
    for (const wire::Credit& credit : credits) {
        Told& told = entry_of(sides_[from.slot()].credits, credit.publisher);
        const bool goes_on = told.bytes <= kLeast && now - told.at < kBelievedFor;
        if (credit.bytes > kLeast || !goes_on) {
            told.low_since = now;
            told.is_doubted = false;
        } else if (!told.is_doubted && now - told.low_since >= kJamMax) {
            told.is_doubted = true;
            core_.count(Counter::jams_doubted);
        }
        told.bytes = credit.bytes;
        told.at = now;
    }
}

Backpressure::Room Backpressure::room(const crypto::NodeId& publisher, LinkMask but,
                                      std::size_t jammed_at, Instant now) {
    const LinkMask skipped = tree_.lazy(publisher, now) | but;
    const auto counts = [&](const Link& link) {
        return (skipped & link.mask()) == 0 && link.is_waited_for() && !link.is_slow();
    };
    const Lane lane{flow_of(publisher), jammed_at};
    // Several links that stall together share a bottleneck, which is worth waiting for.
    std::size_t stalled = 0;
    links_.for_each([&](const Link& link) {
        if (counts(link) && link.is_stalled(now)) ++stalled;
    });
    Room room;
    links_.for_each([&](const Link& link) {
        if (!counts(link)) return;
        Instant& excused_until = sides_[link.slot()].excused_until;
        if (stalled == 1 && link.is_stalled(now))
            excused_until = std::max(excused_until, now + 2 * link.unacknowledged_for(now));
        if (is_excused(link, now) && link.chunks_queued() < kExcusedQueueMax) return;
        if (link.drain().is_narrow(now) && publisher == core_.self_id) return;
        const std::uint32_t before = std::min(room.queued, room.told);
        const std::size_t left = kQueueMax - std::min(queued_for(link, lane, now), kQueueMax);
        room.queued = std::min(room.queued, static_cast<std::uint32_t>(left) * kChunkBytes);
        for (const Told& told : sides_[link.slot()].credits)
            if (told.publisher == publisher && !told.is_doubted && now - told.at < kBelievedFor)
                room.told = std::min(room.told, told.bytes);
        if (std::min(room.queued, room.told) < before) room.narrowest = &link;
    });
    return room;
}

bool Backpressure::has_room(Instant now, bool is_flood) {
    const std::size_t most = is_flood ? kFloodQueueMax : kOwnQueueMax;
    const Room left = room(core_.self_id, 0, most, now);
    if (left.narrowest != nullptr) narrowest_ = left.narrowest->id();
    return left.queued > kFull - most * kChunkBytes &&
           (left.told > kLeast || now - published_at_ >= kToldPause);
}

std::size_t Backpressure::length_of(const Link& link, Lane lane) {
    const std::size_t all = link.chunks_queued();
    return all >= kAllQueuedMax ? all : link.chunks_queued(lane.flow);
}

bool Backpressure::is_jammed(const Link& link, Lane lane) {
    return length_of(link, lane) >= lane.jammed_at;
}

// As far as it counts.
std::size_t Backpressure::queued_for(const Link& link, Lane lane, Instant now) {
    auto& jams = sides_[link.slot()].jammed_since;
    if (!is_jammed(link, lane))
        jams.erase(lane);
    else if (now - jams.try_emplace(lane, now).first->second >= kJamMax)
        return 0;
    return length_of(link, lane);
}

void Backpressure::update(Instant now) {
    // In most turns nothing is near a jam, and room() would look at every link for every link.
    bool may_be_low = false;
    links_.for_each([&](const Link& link) {
        Side& side = sides_[link.slot()];
        std::erase_if(side.jammed_since,
                      [&](const auto& jam) { return !is_jammed(link, jam.first); });
        may_be_low |= link.chunks_queued() > kQueueMax / 2;
        for (const Told& told : side.credits) may_be_low |= now - told.at < kBelievedFor;
        for (const Told& told : side.brings) may_be_low |= told.bytes < kFull / 2;
    });
    if (!may_be_low) return;
    links_.for_each([&](Link& link) {
        for (Told& told : sides_[link.slot()].brings) {
            if (now - told.at >= kRecently) continue;
            const Room found = room(told.publisher, link.mask(), kQueueMax / 2 + 1, now);
            const std::uint32_t left = std::min(found.queued, found.told);
            const bool is_low = left < kFull / 2;
            const bool was_low = told.bytes < kFull / 2;
            if (!is_low && !was_low) continue;
            // Who waits for room has sent nothing that an ack would answer.
            told.bytes = is_low ? left : kFull;
            link.tell_credit({told.publisher, told.bytes}, was_low != is_low, now);
        }
    });
}

}  // namespace hearsay::gossip
