#include "daemon/gossip/engine/parts.h"

// The way of what a neighbour says, once it has been opened.
namespace hearsay::gossip {

void Engine::Parts::handle_plaintext(Link& link, Channel& channel, const wire::Sealed& packet,
                                     ByteView plaintext, Now now) {
    wire::Codec* codec = core.codecs->find(packet.codec);
    if (codec == nullptr) return core.count(Counter::refused_codec);
    arena.reset();
    intake.look_ahead(plaintext, *codec, arena);
    arena.reset();
    wire::PlaintextReader reader(plaintext, *codec, arena);
    wire::Frame frame;
    bool elicits_ack = false;
    const crypto::NodeId peer = link.id();
    while (true) {
        const auto step = reader.next(frame);
        if (step == wire::PlaintextReader::Step::end) break;
        if (step == wire::PlaintextReader::Step::malformed) {
            core.count(Counter::refused_malformed_frames);
            break;
        }
        if (step == wire::PlaintextReader::Step::unreadable) {
            core.count(Counter::refused_malformed_frames);
            continue;
        }
        if (step == wire::PlaintextReader::Step::extra) {
            handle_extra(link, reader.extra(), reader.extra_bytes(), now);
            continue;
        }
        elicits_ack |= std::holds_alternative<wire::Chunk>(frame);
        handle_frame(link, channel, frame, now);
        // A Close, or what made us close, ends the link and all that is left of the datagram.
        if (links.find(peer) != &link) return;
    }
    channel.note_received(packet.counter, elicits_ack || reader.is_padded(), now.monotonic);
}

void Engine::Parts::handle_frame(Link& link, Channel& channel, const wire::Frame& frame, Now now) {
    const bool is_heard = link.service() != Link::Service::nothing ||
                          std::holds_alternative<wire::Ack>(frame) ||
                          std::holds_alternative<wire::Heartbeat>(frame) ||
                          std::holds_alternative<wire::Close>(frame);
    if (!is_heard) return;
    if (const auto* chunk = std::get_if<wire::Chunk>(&frame))
        intake.handle_chunk(link, *chunk, now);
    else if (const auto* ack = std::get_if<wire::Ack>(&frame))
        handle_ack(link, channel, *ack, now.monotonic);
    else if (const auto* have = std::get_if<wire::Have>(&frame))
        repair.handle_have(link, *have, now);
    else if (const auto* want = std::get_if<wire::Want>(&frame))
        repair.handle_want(link, *want, now.monotonic);
    else if (const auto* heartbeat = std::get_if<wire::Heartbeat>(&frame))
        handle_heartbeat(link, *heartbeat, now);
    else if (const auto* close = std::get_if<wire::Close>(&frame))
        handle_close(link, *close, now);
    else if (const auto* prune = std::get_if<wire::Prune>(&frame))
        spread.handle_prune(link, prune->publisher, now.monotonic);
    else if (const auto* graft = std::get_if<wire::Graft>(&frame))
        tree.handle_graft(link, graft->publisher);
}

void Engine::Parts::handle_ack(Link& link, Channel& channel, const wire::Ack& ack, Instant now) {
    link.handle_ack(channel, ack, now);
    backpressure.handle_credits(link, ack.credits, now);
}

void Engine::Parts::handle_heartbeat(Link& link, const wire::Heartbeat& heartbeat, Now now) {
    watch_for_rollback(heartbeat.known_epoch, now);
    link.handle_heartbeat(heartbeat, now);
    pings.handle_heartbeat(link, heartbeat, now.monotonic);
    repair.handle_known_of_us(link, heartbeat.known_epoch, heartbeat.known_version, now.monotonic);
}

}  // namespace hearsay::gossip
