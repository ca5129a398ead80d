#include "daemon/gossip/messages/flood/spread.h"

namespace hearsay::gossip {

bool Spread::is_relayed(const StoredBatch& batch) const {
    if (deliveries_.is_awaited(batch.uid)) return false;  // the others have it
    if (!batch.is_message() && (batch.header.flags & wire::kFlagQuiet) != 0) return false;
    return !links_.acts_as_leaf() || batch.first_from == 0;
}

// History is what this node has fetched to catch up. Its neighbours mostly have it.
LinkMask Spread::lazy_for(const StoredBatch& message, Instant now) {
    return message.is_history ? ~LinkMask{0} : tree_.lazy(message.header.publisher, now);
}

// A neighbour that has pruned a quiet publisher has it from two relays or from the publisher
// itself. The announcement seldom matters then, and waits for a heartbeat, which wakes both hosts
// anyway. It does not wait if the message came by repair: the tree has failed, and each hop would
// add its delay. Nor at the publisher. Most hosts dial Overlay::kChosen others, and it is enough
// that those announce. But the publisher's neighbours tell everybody: one of them may be alone in
// having it, and in a full mesh a host may have dialled nobody.
void Spread::announce(const StoredBatch& message, LinkMask to, Instant now) {
    const crypto::NodeId& publisher = message.header.publisher;
    const bool may_wait = message.is_lone() && !message.is_history && publisher != core_.self_id &&
                          (message.first_from & tree_.pruned(publisher)) == 0 &&
                          !tree_.has_single_parents(publisher, now);
    const bool tells_all =
        membership_.alive_count() <= kFullMeshMax || links_.find(publisher) != nullptr;
    links_.for_each([&](Link& link) {
        if ((to & link.mask()) == 0) return;
        if (!may_wait || !link.is_clean(now)) {
            untold_ |= link.mask();
        } else if (tells_all || !link.is_chosen()) {
            untold_until_heartbeat_ |= link.mask();
            link.send_heartbeat_by(now + kAnnounceDelayMax);
        }
    });
}

LinkMask Spread::take_told_with_heartbeat(Instant now) {
    LinkMask due = 0;
    for (LinkMask rest = untold_until_heartbeat_; rest != 0; rest &= rest - 1) {
        const auto slot = static_cast<std::size_t>(std::countr_zero(rest));
        const Link* const link = links_.at(slot);
        if (link == nullptr || link->is_heartbeat_due(now)) due |= mask_of(slot);
    }
    untold_until_heartbeat_ &= ~due;
    return due;
}

void Spread::relay(StoredBatch& batch, std::uint16_t first, std::size_t count, Instant now) {
    if (batch.is_routed) return;
    if (batch.is_large()) {
        if (first > 0 && batch.held_count >= Fetch::kPiece &&
            batch.held_count < Fetch::kPiece + count)
            offers_.note_flowing(batch, now);
        for (std::size_t index = std::max<std::size_t>(first, 1); index < first + count; ++index)
            fetch_.pass_on(batch, static_cast<std::uint16_t>(index));
        if (first > 0) return;
        count = 1;
    }
    if (!is_relayed(batch)) return;
    const wire::BatchHeader& header = batch.header;
    // Records are rare and urgent: everybody sends them to everybody.
    const LinkMask lazy = batch.is_message() ? lazy_for(batch, now) : 0;
    LinkMask skipped = ~LinkMask{0};
    for (const StoredChunk& chunk : std::span(batch.chunks).subspan(first, count))
        skipped &= chunk.held_by;
    if (batch.is_message() && !core_.is_leaf()) skipped |= core_.sites.closed_to(header.publisher);
    // Until note_whole().
    if (batch.is_message() && batch.is_judged_by_body()) skipped |= links_.leaves();
    const bool is_filtered =
        batch.is_message() || (header.kind == wire::Kind::answer && batch.is_whole());
    const bool is_staged = batch.is_message() && !batch.is_history && Offers::is_staged(header);
    LinkMask staged = 0;
    LinkMask only_told = 0;
    links_.for_each([&](Link& link) {
        if ((skipped & link.mask()) != 0) return;
        if (link.is_leaf() && is_filtered && !filters_.is_pushed(link, batch)) return;
        if (is_staged && offers_.may_wait(link, now))
            staged |= link.mask();
        else if ((lazy & link.mask()) != 0)
            only_told |= link.mask();
        else
            push(link, batch, first, count, now);
    });
    if (staged != 0) offers_.begin(batch, staged, now);
    if (only_told != 0) announce(batch, only_told, now);
}

// A batch's first chunk decides for all of it: a part would be of no use.
void Spread::push(Link& link, StoredBatch& batch, std::uint16_t first, std::size_t count,
                  Instant now) {
    if (batch.is_message() && first == 0 && !link.has_time_for(batch, now))
        batch.deferred_for |= link.mask();
    if (batch.is_message() && link.is_slow())
        untold_ |= link.mask();
    else if ((batch.deferred_for & link.mask()) == 0)
        link.queue_chunks(batch, first, count);
}

// What already waits for it would come late as well, and is dropped. A publisher that begins takes
// every link, so that is most of what it costs then.
void Spread::handle_prune(Link& from, const crypto::NodeId& publisher, Instant now) {
    if (from.is_awaited_leaf) return;  // it was sent before that host became a leaf
    tree_.handle_prune(from, publisher, now);
    if (from.drop_chunks_of(publisher, store_)) untold_ |= from.mask();
}

void Spread::note_whole(StoredBatch& message, Instant now) {
    filters_.weigh(message);
    if (message.is_mixed()) filters_.note_mixed(message, now);
    // Those that are not sent a publisher's messages could not have used it before it was whole.
    if (message.is_large()) {
        const LinkMask lazy = lazy_for(message, now);
        links_.for_each([&](const Link& link) {
            if ((lazy & link.mask()) != 0 || link.is_slow()) untold_ |= link.mask();
        });
    }
    if (links_.leaves() == 0 || !is_relayed(message)) return;
    filters_.note_whole(message, now);
    if (!message.is_judged_by_body() || message.is_history) return;
    const std::uint16_t count = message.is_large() ? 1 : message.header.chunk_count;
    links_.for_each([&](Link& link) {
        if (link.is_leaf() && filters_.is_pushed(link, message)) push(link, message, 0, count, now);
    });
}

// Answers go back the way that their question came, link by link: each of a thousand to everybody
// would cost every host a thousand signature checks, 45 ms, and 1.4 MB. Where the way is not known
// any more, and of more than one chunk, they are flooded; who asked reminds those whose answer was
// lost on it.
Link* Spread::way_back(const MessageId& question) {
    const StoredBatch* batch = store_.find(question.uid);
    if (batch == nullptr || batch->first_from == 0) return nullptr;
    return links_.at(static_cast<std::size_t>(std::countr_zero(batch->first_from)));
}

void Spread::relay_answer(StoredBatch& answer, const MessageId& question, Instant now) {
    if (Link* const to = way_back(question))
        to->queue_chunk(answer, 0);
    else
        relay(answer, 0, 1, now);
}

void Spread::note_accusation(const StoredBatch& batch) {
    if (accusations_.size() >= kAccusationsMax) accusations_.pop_front();
    accusations_.push_back(batch.ref(0));
}

void Spread::handle_link_up(Link& link) {
    while (!accusations_.empty() && store_.find(accusations_.front()) == nullptr)
        accusations_.pop_front();
    for (const ChunkRef& accusation : accusations_)
        if (StoredBatch* batch = store_.find(accusation))
            if ((batch->chunks[0].held_by & link.mask()) == 0) link.queue_chunk(*batch, 0);
}

}  // namespace hearsay::gossip
