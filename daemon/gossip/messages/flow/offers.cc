#include "daemon/gossip/messages/flow/offers.h"

#include <algorithm>

namespace hearsay::gossip {

bool Offers::may_wait(const Link& link, Instant now) const {
    return offers_.size() < kOffersMax && !link.is_leaf() && !link.is_slow() &&
           !link.drain().is_narrow(now) && (core_.sites.outside & link.mask()) == 0;
}

Offers::Offer* Offers::find(const StoredBatch& batch) {
    const auto found = std::ranges::find(offers_, batch.ref(0), &Offer::batch);
    return found == offers_.end() ? nullptr : &*found;
}

void Offers::begin(StoredBatch& batch, LinkMask to, Instant now) {
    const Instant all_at = now + kAllAfter;
    offers_.push_back({batch.ref(0), to, 0, all_at, all_at});
    if (batch.is_whole()) go_on(offers_.back(), batch, now);
}

void Offers::note_flowing(const StoredBatch& batch, Instant now) {
    if (Offer* const offer = find(batch)) offer->next_at = std::min(offer->next_at, now);
}

void Offers::note_want(const Link& from, const StoredBatch& batch,
                       const wire::WantedChunks& wanted) {
    Offer* const offer = find(batch);
    if (offer == nullptr) return;
    offer->left &= ~from.mask();
    offer->takers |= from.mask();
    if (wanted.last + 1U >= batch.chunks.size()) offer->takers &= ~from.mask();
}

void Offers::go_on(Offer& offer, StoredBatch& batch, Instant now) {
    offer.left &= ~batch.chunks[0].held_by;
    std::vector<Link*> left;
    links_.for_each([&](Link& link) {
        if ((offer.left & link.mask()) != 0) left.push_back(&link);
    });
    int count = now >= offer.all_at ? int{kLinksMax} : kTakersMax - std::popcount(offer.takers);
    offer.left = 0;
    offer.next_at = now + kAnswerTime;
    for (; count > 0 && !left.empty(); --count) {
        std::swap(left[core_.random.below(left.size())], left.back());
        Link& link = *left.back();
        left.pop_back();
        link.queue_chunk(batch, 0);
        offer.next_at = std::max(offer.next_at, now + 3 * link.round_trip().value_or(Duration{}));
    }
    for (const Link* const link : left) offer.left |= link->mask();
}

void Offers::handle_link_down(std::size_t slot) {
    for (Offer& offer : offers_) {
        offer.left &= ~mask_of(slot);
        offer.takers &= ~mask_of(slot);
    }
}

void Offers::handle_timeout(Instant now) {
    for (Offer& offer : offers_) {
        if (offer.due_at() > now) continue;
        if (StoredBatch* const batch = store_.find(offer.batch))
            go_on(offer, *batch, now);
        else
            offer.left = 0;
    }
    std::erase_if(offers_, [](const Offer& offer) { return offer.left == 0; });
}

std::optional<Instant> Offers::next_deadline() const {
    std::optional<Instant> next;
    for (const Offer& offer : offers_) next = earliest(next, offer.due_at());
    return next;
}

}  // namespace hearsay::gossip
