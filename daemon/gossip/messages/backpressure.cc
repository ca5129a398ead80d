#include "daemon/gossip/messages/backpressure.h"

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
                                      Instant now) {
    const LinkMask skipped = tree_.lazy(publisher, now) | but;
    Room room;
    links_.for_each([&](const Link& link) {
        if ((skipped & link.mask()) != 0 || link.is_slow()) return;
        const Side& side = sides_[link.slot()];
        const std::size_t left = kQueueMax - std::min(link.chunks_queued(), kQueueMax);
        if (!side.long_since || now - *side.long_since < kJamMax)
            room.queued = std::min(room.queued, static_cast<std::uint32_t>(left) * kChunkBytes);
        for (const Told& told : side.credits)
            if (told.publisher == publisher && !told.is_doubted && now - told.at < kBelievedFor)
                room.told = std::min(room.told, told.bytes);
    });
    return room;
}

bool Backpressure::may_publish(Instant now) {
    const Room left = room(core_.self_id, 0, now);
    if (left.queued <= kLeast) return false;
    if (left.told <= kLeast && now - published_at_ < kToldPause) return false;
    published_at_ = now;
    return true;
}

void Backpressure::watch_queue(const Link& link, Instant now) {
    auto& since = sides_[link.slot()].long_since;
    if (link.chunks_queued() < kOwnQueueMax)
        since.reset();
    else if (!since)
        since = now;
}

void Backpressure::update(Instant now) {
    links_.for_each([&](const Link& link) { watch_queue(link, now); });
    links_.for_each([&](Link& link) {
        for (Told& told : sides_[link.slot()].brings) {
            if (now - told.at >= kRecently) continue;
            const Room found = room(told.publisher, link.mask(), now);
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
