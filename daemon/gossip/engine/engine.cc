#include "base/insist.h"
#include "daemon/gossip/engine/parts.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

// A host that calls this much later than it was asked to was itself asleep or starved.
constexpr Duration kLateness = 250ms;
// Leaving: how long the goodbye may spread before the links close.
constexpr Duration kGoodbyeTime = 300ms;

Core make_core(EngineSetup setup, Now now) {
    crypto::Random random(setup.seed);
    Core core{setup.config,
              std::move(setup.network),
              setup.signer,
              setup.sealer,
              setup.aes_sealer,
              setup.codecs,
              std::move(setup.self),
              setup.signer->id(),
              setup.epoch,
              now.wall,
              std::move(random),
              {},
              {},
              {},
              {},
              setup.record_pool};
    core.random.fill(core.hash_key);
    return core;
}

}  // namespace

Engine::Parts::Parts(EngineSetup setup, Now now)
    : core(make_core(std::move(setup), now)),
      store(core.config.limits.store, core.hash_key),
      streams(core, core.config.limits.streams),
      records(core.record_pool),
      membership(core, records, now.monotonic),
      links(core, store),
      pings(core, links),
      desk(core),
      keeping(core, links, membership, desk),
      board(core, links, desk, keeping),
      tree(core, links),
      backpressure(core, links, tree),
      fetch(core, store, links),
      deliverer(core, store, streams, membership, keeping),
      spread(links, store, tree, fetch, deliverer.history()),
      intake(core, message_parts(), spread, deliverer),
      repair(core, message_parts(), intake, spread),
      handshakes(core, desk),
      overlay(core, links, membership, handshakes, now.monotonic),
      beacons(core, now.monotonic),
      sweep(core, membership, handshakes),
      scan(core, links, handshakes, overlay, beacons, now.monotonic),
      sources({}, core.hash_key),
      last_epoch(core.epoch),
      first_epoch(core.epoch),
      last_call(now.monotonic) {}

Engine::Engine(EngineSetup setup, Now now) {
    const Bytes saved = std::move(setup.saved);
    const Bytes deliveries = std::move(setup.saved_deliveries);
    const bool is_first_start = setup.is_first_start;
    INSIST(setup.signer != nullptr && setup.sealer != nullptr && setup.codecs != nullptr);
    INSIST(!setup.network.secrets.empty() && !setup.codecs->all().empty());
    const std::uint64_t last_epoch = setup.last_epoch;
    KeepingSetup keeping = std::move(setup.keeping);
    const Bytes values = std::move(setup.values);
    parts_ = std::make_unique<Parts>(std::move(setup), now);
    parts_->keeping.begin(std::move(keeping), now);
    parts_->board.begin(values, now);
    if (last_epoch > 0) parts_->saved_epoch = last_epoch;
    parts_->restore(saved, deliveries, is_first_start, now);
}

Engine::~Engine() = default;

// The way of a datagram, cheapest check first; every step that refuses counts why.
//   version, type -> known session -> AEAD and replay window -> frames with their limits
//   anything else -> the source's bucket -> a handshake by stateless cookie, or a beacon
Outputs Engine::handle_datagram(const Endpoint& from, ByteView datagram, Now now) {
    parts_->begin(now);
    Core& core = parts_->core;
    core.count(Counter::datagrams_received);
    core.count(Counter::bytes_received, datagram.size());
    const auto type = wire::packet_type(datagram);
    if (!type) {
        switch (type.error()) {
            case wire::PacketError::too_short:
                core.count(Counter::refused_too_short);
                break;
            case wire::PacketError::bad_version:
                core.count(Counter::refused_bad_version);
                break;
            case wire::PacketError::unknown_type:
                core.count(Counter::refused_unknown_type);
                break;
            case wire::PacketError::malformed:
                core.count(Counter::refused_malformed_packet);
                break;
        }
    } else if (*type == wire::PacketType::sealed) {
        parts_->handle_sealed(from, datagram, now);
    } else if (!parts_->sources.take(from, now.monotonic, parts_->beacons.is_on_link(from))) {
        core.count(Counter::refused_source_rate);
    } else if (!parts_->leave_asked) {
        parts_->handle_unsealed(*type, from, datagram, now);
        if (parts_->handshakes.take_proof())
            parts_->sources.note_member(from, now.monotonic, parts_->beacons.is_on_link(from));
    }
    return finish(now);
}

void Engine::Parts::handle_unsealed(wire::PacketType type, const Endpoint& from, ByteView datagram,
                             Now now) {
    switch (type) {
        case wire::PacketType::hello:
        case wire::PacketType::hello2:
            return handshakes.handle_hello(from, datagram, now.monotonic);
        case wire::PacketType::cookie:
            return handshakes.handle_cookie(from, datagram, now.monotonic);
        case wire::PacketType::auth_r:
            return handshakes.handle_auth_r(from, datagram, now.monotonic);
        case wire::PacketType::auth_i:
            return handshakes.handle_auth_i(from, datagram, now.monotonic);
        case wire::PacketType::beacon: return handle_beacon(from, datagram, now);
        case wire::PacketType::sealed: return;
    }
}

void Engine::Parts::handle_beacon(const Endpoint& from, ByteView datagram, Now now) {
    const auto hint = beacons.handle(from, datagram, now);
    if (!hint || links.find(hint->node) != nullptr) return;
    const Member* member = membership.find(hint->node);
    const bool is_alive = member != nullptr && member->state == MemberState::alive;
    if (is_alive && !overlay.is_small()) return;  // chosen from the directory, or not
    // All who hear a newcomer need not dial it at once: four of them are enough.
    const std::size_t known = membership.alive_count();
    if (known > 4 && core.random.below(known) >= 4) return;
    overlay.add(hint->at, LearntFrom::beacon, std::nullopt, now.monotonic);
}

void Engine::Parts::handle_sealed(const Endpoint& from, ByteView datagram, Now now) {
    const auto packet = wire::parse_sealed(datagram);
    if (!packet) return core.count(Counter::refused_malformed_packet);
    Link* link = links.find(packet->session);
    if (link == nullptr) {
        links.answer_closed(packet->session, now);
        return core.count(Counter::refused_unknown_session);
    }
    Channel& channel = *link->channel(packet->session);
    if (from != channel.facts().at) return core.count(Counter::refused_unknown_session);
    if (packet->sealed.size() > wire::kPlaintextSizeMax + crypto::kTagSize)
        return core.count(Counter::refused_malformed_packet);

    alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeMax + crypto::kTagSize> plain;
    const auto opened = channel.open(*packet, plain);
    if (!opened) {
        core.count(opened.error() == crypto::OpenError::replayed ? Counter::refused_replayed
                                                                 : Counter::refused_forged);
        return;
    }
    link->note_received(datagram.size(), now.monotonic);
    membership.note_heard(link->slot(), now.monotonic);
    handle_plaintext(*link, channel, *packet, ByteView(plain).first(*opened), now);
}

Outputs Engine::handle_verified(VerifyTicket ticket, bool is_valid, Now now) {
    parts_->begin(now);
    if (const auto claim = parts_->desk.settle(ticket)) parts_->apply(*claim, is_valid, now);
    return finish(now);
}

void Engine::Parts::apply(const VerifyDesk::Claim& claim, bool is_valid, Now now) {
    switch (claim.purpose) {
        case VerifyDesk::Purpose::batch:
            return intake.handle_verdict(claim.key, is_valid, now);
        case VerifyDesk::Purpose::handshake:
            return handshakes.handle_verdict(claim.key, is_valid);
        case VerifyDesk::Purpose::decision:
            return keeping.handle_verdict(claim.key, is_valid, now);
        case VerifyDesk::Purpose::value:
            return board.handle_verdict(claim.key, is_valid, now);
    }
}

Outputs Engine::handle_timeout(Now now) {
    parts_->begin(now);
    parts_->handle_timeout(now);
    Outputs outputs = finish(now);
    parts_->expected = next_deadline();
    if (parts_->expected) parts_->expected = std::max(*parts_->expected, now.monotonic);
    return outputs;
}

void Engine::Parts::handle_timeout(Now now) {
    is_due_now = false;
    run_commands(now);
    for (const VerifyDesk::Claim& claim : desk.expire(now.monotonic)) {
        if (claim.purpose == VerifyDesk::Purpose::batch) intake.forget_check(claim.key);
        if (claim.purpose == VerifyDesk::Purpose::decision) keeping.forget_check(claim.key);
        if (claim.purpose == VerifyDesk::Purpose::value) board.forget_check(claim.key);
    }
    links.handle_timeout(now);
    pings.handle_timeout(now.monotonic);
    membership.handle_timeout(now.monotonic);
    intake.handle_timeout(now.monotonic);
    keeping.handle_timeout(now);
    board.handle_timeout(now);
    repair.handle_timeout(now.monotonic);
    fetch.handle_timeout(now.monotonic);
    handshakes.handle_timeout(now.monotonic);
    if (!leave_asked) {
        overlay.handle_timeout(now);
        beacons.handle_timeout(now);
        scan.handle_timeout(now.monotonic);
        sweep.handle_timeout(now.monotonic);
    }
    rekey(now);
    watch_clock(now);
    settle(now);
    backpressure.update(now.monotonic);
    links.flush(now);
}

void Engine::Parts::run_commands(Now now) {
    if (tags) membership.own().set_tags(*std::exchange(tags, {}), now.monotonic);
    if (name) membership.own().set_name(*std::exchange(name, {}), now.monotonic);
    for (const crypto::NodeId& id : std::exchange(disconnects, {}))
        if (Link* link = links.find(id)) {
            overlay.avoid(id, true, now.monotonic);
            links.close(*link, wire::CloseReason::asked, "an operator closed it", now);
        }
    if (std::exchange(secrets_changed, false)) {
        links.for_each([&](Link& link) {
            if (link.uses_removed_secret())
                links.close(link, wire::CloseReason::secret_removed,
                            "its network secret was removed", now);
        });
    }
    run_publishes(now);
    if (leave_asked && !close_at) {
        membership.own().leave();
        pings.give_up();
        close_at = now.monotonic + kGoodbyeTime;
    }
    if (close_at && *close_at <= now.monotonic && !has_left) {
        has_left = true;
        links.for_each([&](Link& link) {
            links.close(link, wire::CloseReason::leaving, "this node left", now);
        });
    }
}

// Carries from part to part what the last input caused, until nothing is left.
void Engine::Parts::settle(Now now) {
    for (Established& established : handshakes.take_established())
        open_link(std::move(established), now);
    for (const FailedDial& failed : handshakes.take_failed()) {
        if (failed.why == FailedDial::Why::self)
            membership.own().note_clone(failed.at, failed.epoch);
        overlay.handle_failed_dial(failed, now.monotonic);
    }
    for (const Endpoint& at : handshakes.take_answers()) {
        scan.handle_answer(at, now.monotonic);
        sweep.handle_answer(at);
    }
    enforce_decisions(now);
    handle_closed(now.monotonic);
    for (std::size_t i = membership.take_suspicions(); i > 0; --i)
        sweep.handle_suspicion(now.monotonic);
    for (const crypto::NodeId& id : membership.take_news())
        learn_addresses(id, now.monotonic);
    if (core.epoch != last_epoch) intake.start_own_stream();
    last_epoch = core.epoch;
    for (const Publication& publication : membership.take_publications())
        intake.publish_record(publication, now);
}

void Engine::Parts::begin(Now now) {
    core.outbox.begin();
    is_deadline_known = false;
    // We were asleep or starved: what the neighbours sent meanwhile waits to be read, so their
    // silence proves nothing (Lifeguard). Some heartbeat is due within its interval of any call.
    const Instant due = last_call + core.config.link.heartbeat_interval * 11 / 10;
    const Duration lateness = now.monotonic - std::min(expected.value_or(due), due);
    if (lateness > kLateness) {
        links.forgive(now.monotonic);
        sweep.forget_asked();
    }
    if (lateness > core.config.link.dead_after / 2)
        membership.note_slept(lateness, now.monotonic);
    expected.reset();
    last_call = std::max(last_call, now.monotonic);
}

Outputs Engine::finish(Now now) {
    parts_->settle(now);
    Core& core = parts_->core;
    core.count(Counter::datagrams_sent, core.outbox.datagram_count());
    core.count(Counter::bytes_sent, core.outbox.byte_count());
    return core.outbox.take();
}

std::optional<Instant> Engine::next_deadline() const {
    if (parts_->is_due_now || !parts_->core.outbox.has_room()) return parts_->last_call;
    if (!parts_->is_deadline_known) {
        parts_->deadline = parts_->find_deadline();
        parts_->is_deadline_known = true;
    }
    return parts_->deadline;
}

std::optional<Instant> Engine::Parts::find_deadline() const {
    std::optional<Instant> next = earliest(links.next_deadline(), membership.next_deadline());
    next = earliest(next, intake.next_deadline());
    next = earliest(next, pings.next_deadline());
    next = earliest(next, keeping.next_deadline());
    next = earliest(next, board.next_deadline());
    for (const auto& [id, until] : trials) next = earliest(next, until);
    next = earliest(next, repair.next_deadline());
    next = earliest(next, fetch.next_deadline());
    next = earliest(next, handshakes.next_deadline());
    next = earliest(next, desk.next_deadline());
    if (!leave_asked) {
        next = earliest(next, overlay.next_deadline());
        next = earliest(next, beacons.next_deadline());
        next = earliest(next, scan.next_deadline());
        next = earliest(next, sweep.next_deadline());
    }
    if (close_at && !has_left) next = earliest(next, close_at);
    const auto publishing = publishes.next_deadline(core.config.flood.batch_delay);
    next = earliest(next, publish_again_at ? publish_again_at : publishing);
    return next;
}

}  // namespace hearsay::gossip
