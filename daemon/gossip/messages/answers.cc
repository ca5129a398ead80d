#include "daemon/gossip/messages/flood.h"

// Answers go back the way that their question came, link by link: each of a thousand to everybody
// would cost every host a thousand signature checks, 45 ms, and 1.4 MB. Where the way is not known
// any more, and of more than one chunk, they are flooded; who asked reminds those whose answer was
// lost on it.
namespace hearsay::gossip {

// The link that brought the question; null: it has gone, or the question.
Link* Flood::way_back(const MessageId& question) {
    const StoredBatch* batch = parts_.store.find(question.uid);
    if (batch == nullptr || batch->first_from == 0) return nullptr;
    return parts_.links.at(static_cast<std::size_t>(std::countr_zero(batch->first_from)));
}

// Without a number: nobody misses it who is not on its way.
std::optional<MessageId> Flood::send_back(wire::BatchHeader header, const BuiltBatch& built,
                                          ByteView letter, Now now) {
    const auto answer = decode_letter(letter);
    const bool is_short = answer && answer->kind == Letter::Kind::answer && !answer->is_again &&
                          built.chunks.size() == 1;
    if (!is_short) return std::nullopt;
    Link* const to = way_back(answer->question);
    if (to == nullptr || !to->reads(wire::Extra::letters)) return std::nullopt;
    header.kind = wire::Kind::answer;
    header.epoch = core_.epoch;
    header.seq = ++sent_back_;
    StoredBatch& batch = sign_and_store(header, built, now.monotonic + kAnswerRelayTime);
    remember_later(batch, now);
    to->queue_chunk(batch, 0);
    core_.count(Counter::batches_published);
    core_.count(Counter::messages_published);
    return MessageId{batch.uid, 0};
}

// False: to be passed on to everybody.
bool Flood::accept_answer(PendingBatch& pending, Now now) {
    if (pending.header.kind != wire::Kind::answer || pending.header.chunk_count != 1) return false;
    StoredBatch& batch = parts_.store.add(pending.header, pending.uid, pending.signature,
                                          pending.tree.root(), now.monotonic + kAnswerRelayTime);
    batch.tree = std::move(pending.tree);
    ParkedChunk& parked = pending.chunks.front();
    wire::Chunk chunk;
    chunk.index = parked.index;
    batch.hops = hops_after(parked.hops);
    parts_.store.add_chunk(batch, chunk, std::move(parked.bytes));
    batch.chunks[0].held_by |= parked.from;
    make_room(batch);
    remember_later(batch, now);
    if (!open_body(batch) || !letter_) {
        core_.count(Counter::refused_bad_body);
        return true;
    }
    if (letter_->asker == core_.self_id) {
        Delivery delivery = delivery_of(batch);
        delivery.payload = payloads_.front();
        core_.outbox.deliver(delivery);
        core_.count(Counter::messages_delivered);
        return true;
    }
    Link* const to = way_back(letter_->question);
    if (to != nullptr && to->reads(wire::Extra::letters))
        to->queue_chunk(batch, 0);
    else
        relay(batch, 0, now.monotonic);
    return true;
}

}  // namespace hearsay::gossip
