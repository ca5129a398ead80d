#include "daemon/gossip/messages/spread.h"

namespace hearsay::gossip {
namespace {

// The released version 1 passes on several chunks of what it does not know without their paths,
// and whoever gets those takes it for a forger. Letters go round it altogether: it would charge
// them to its publisher's presence.
bool can_take(const Link& link, const StoredBatch& batch) {
    const wire::Kind kind = batch.header.kind;
    if (link.reads_extras() || kind == wire::Kind::message) return true;
    return batch.chunks.size() == 1 && kind != wire::Kind::letter && kind != wire::Kind::answer;
}

}  // namespace

void Spread::relay(StoredBatch& batch, std::uint16_t index, Instant now) {
    if (batch.is_large() && index > 0) return fetch_.pass_on(batch, index);
    const bool is_quiet = !batch.is_message() && (batch.header.flags & wire::kFlagQuiet) != 0;
    if (is_quiet || deliveries_.is_awaited(batch.uid)) return;  // the others have it
    // Records are rare and urgent: everybody sends them to everybody.
    const LinkMask lazy =
        batch.is_message() ? tree_.lazy(batch.header.publisher, now) : LinkMask{0};
    const LinkMask held_by = batch.chunks[index].held_by;
    links_.for_each([&](Link& link) {
        if ((held_by & link.mask()) != 0 || !can_take(link, batch)) return;
        if ((lazy & link.mask()) != 0 || (batch.is_message() && link.is_slow()))
            untold_ |= link.mask();
        else
            link.queue_chunk(batch, index);
    });
}

// What already waits for it would come late as well, and is dropped. A publisher that begins takes
// every link, so that is most of what it costs then.
void Spread::handle_prune(Link& from, const crypto::NodeId& publisher, Instant now) {
    tree_.handle_prune(from, publisher, now);
    if (from.drop_chunks_of(publisher, store_)) untold_ |= from.mask();
}

// Those that are not sent a publisher's messages could not have used it before it was whole.
void Spread::tell_of_large(const StoredBatch& batch, Instant now) {
    const LinkMask lazy = tree_.lazy(batch.header.publisher, now);
    links_.for_each([&](const Link& link) {
        if ((lazy & link.mask()) != 0 || link.is_slow()) untold_ |= link.mask();
    });
}

// Answers go back the way that their question came, link by link: each of a thousand to everybody
// would cost every host a thousand signature checks, 45 ms, and 1.4 MB. Where the way is not known
// any more, and of more than one chunk, they are flooded; who asked reminds those whose answer was
// lost on it.
Link* Spread::way_back(const MessageId& question) {
    const StoredBatch* batch = store_.find(question.uid);
    if (batch == nullptr || batch->first_from == 0) return nullptr;
    Link* const link = links_.at(static_cast<std::size_t>(std::countr_zero(batch->first_from)));
    return link != nullptr && link->reads(wire::Extra::letters) ? link : nullptr;
}

void Spread::relay_answer(StoredBatch& answer, const MessageId& question, Instant now) {
    if (Link* const to = way_back(question))
        to->queue_chunk(answer, 0);
    else
        relay(answer, 0, now);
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
