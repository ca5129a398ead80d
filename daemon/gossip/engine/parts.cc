#include "daemon/gossip/engine/parts.h"

#include "base/byte_io.h"
#include "base/insist.h"
#include "daemon/gossip/overlay/ways.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

// A host that calls this much later than it was asked to was itself asleep or starved.
constexpr Duration kLateness = 250ms;

Core make_core(EngineSetup setup, Now now) {
    crypto::Random random = setup.seed ? crypto::Random(*setup.seed) : crypto::Random();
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
    core.receive_budget.set_buffer_size(setup.receive_buffer);
    return core;
}

// An outcast may have been let in by a decision that this host has missed. So long it has to show
// it.
constexpr Duration kTrialTime = 300ms;
constexpr std::size_t kTrialsMax = 4;  // each takes the place of a link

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
      secrets(core, links, membership, keeping, now.monotonic),
      board(core, links, desk, keeping),
      kept(core, links, membership, desk, keeping),
      tree(core, links),
      backpressure(core, links, tree),
      fetch(core, store, links),
      deliverer(core, store, streams, membership, keeping, kept, direct_links),
      spread(core, links, store, tree, fetch, offers, filters, deliverer.history(), membership),
      intake(core, message_parts(), spread, deliverer),
      repair(core, message_parts(), intake, spread, deliverer.history().refetch()),
      start_queries(core, message_parts(), deliverer, now.monotonic),
      beacons(core, now.monotonic),
      overlay(core, links, membership, handshakes, now.monotonic, &beacons),
      sweep(core, links, membership, handshakes),
      scan(core, links, handshakes, overlay, beacons, now.monotonic),
      sources({}, core.hash_key),
      last_epoch(core.epoch),
      last_call(now.monotonic) {
    streams.progress().is_running = [this](const StreamKey& key) {
        const std::uint64_t run = wire::run_of(key.epoch);
        if (key.publisher == core.self_id) return run == core.epoch;
        const Member* const member = membership.find(key.publisher);
        return member != nullptr && !member->is_gone() && member->epoch == run;
    };
    handshakes.is_linked_elsewhere = std::bind_front(&Parts::is_linked_elsewhere, this);
    handshakes.source_for = std::bind_front(&PathSelector::source_for, &paths);
    paths.is_direct_link_stalled = [this](const Link& link, Instant at) {
        const DirectLink* const beside = direct_links.find(link.id());
        return beside != nullptr && beside->facts().path() == link.path() && beside->is_stalled(at);
    };
    direct.addresses_of = std::bind_front(&Parts::direct_addresses, this);
    direct_links.take_unsigned = std::bind_front(&DirectLetters::take_unsigned, &direct);
    direct_links.take_routed = std::bind_front(&RouteCarrier::handle_batch, &route_carrier);
    deliverer.take_route_letter = std::bind_front(&Parts::take_route_letter, this);
    deliverer.note_arrival = std::bind_front(&Wants::note_arrival, &wants);
    deliverer.question_gate = &start_queries;
    gaps.route_search = std::bind_front(&RouteFetcher::search_of, &route_fetcher);
    gate.routes = &router;
}

void Engine::Parts::handle_unsealed(wire::PacketType type, const NetworkPath& path,
                                    ByteView datagram, Now now) {
    const Endpoint& from = path.remote;
    switch (type) {
        case wire::PacketType::hello:
        case wire::PacketType::hello2:
            return handshakes.handle_hello(from, datagram, now.monotonic, path.local);
        case wire::PacketType::cookie:
            return handshakes.handle_cookie(from, datagram, now.monotonic, path.local);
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
    if (!hint) return;
    const Member* member = membership.find(hint->node);
    const bool is_alive = member != nullptr && member->state == MemberState::alive;
    if (member != nullptr && !is_alive) beacons.note_return(hint->node, member->since);
    if (links.find(hint->node) != nullptr) return;
    if (is_alive && !overlay.is_small()) return;  // chosen from the directory, or not
    if (is_alive && overlay.is_spared_leaf(*member) && links.size() > 0) return;
    // All who hear a newcomer need not dial it at once: four of them are enough.
    const std::size_t known = membership.alive_count();
    if (known > 4 && core.random.below(known) >= 4) return;
    const Duration delay = hint->is_copy ? Overlay::kHintCopyDelay : 0ms;
    overlay.add_hint(hint->at, hint->node, now.monotonic + delay);
}

void Engine::Parts::handle_sealed(const NetworkPath& path, ByteView datagram, Now now) {
    const auto packet = wire::parse_sealed(datagram);
    if (!packet || packet->sealed.size() > wire::kPlaintextSizeMax + crypto::kTagSize)
        return core.count(Counter::refused_malformed_packet);
    Link* link = links.find(packet->session);
    if (link == nullptr) {
        if (direct_links.handle_packet(path.remote, *packet, now.monotonic)) return;
        links.answer_closed(packet->session, now);
        return core.count(Counter::refused_unknown_session);
    }
    Channel& channel = *link->channel(packet->session);
    const bool is_probe = packet->codec == wire::kPathProbeCodec;
    if (path.remote != channel.facts().at && !is_probe)
        return core.count(Counter::refused_unknown_session);

    alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeMax + crypto::kTagSize> plain;
    const auto opened = channel.open(*packet, plain);
    if (!opened) {
        core.count(opened.error() == crypto::OpenError::replayed ? Counter::refused_replayed
                                                                 : Counter::refused_forged);
        return;
    }
    if (is_probe) {
        const auto probe = wire::decode_path_probe(ByteView(plain).first(*opened));
        if (!probe) return core.count(Counter::refused_malformed_frames);
        return paths.handle_probe(*link, path, *probe, now.monotonic);
    }
    link->note_received(datagram.size(), now.monotonic);
    if (&channel != &link->current()) link->follow_neighbour(channel, now.monotonic);
    membership.note_heard(link->slot(), now.monotonic);
    handle_plaintext(*link, channel, *packet, ByteView(plain).first(*opened), now);
}

void Engine::Parts::apply(const VerifyDesk::Claim& claim, bool is_valid, Now now) {
    switch (claim.purpose) {
        case VerifyDesk::Purpose::batch:
            return intake.handle_verdict(claim.key, is_valid, now);
        case VerifyDesk::Purpose::handshake:
            return handshakes.handle_verdict(claim.key, is_valid);
        case VerifyDesk::Purpose::decision:
            return keeping.handle_verdict(claim.key, is_valid, now);
        case VerifyDesk::Purpose::kept:
            return kept.handle_verdict(claim.key, is_valid, now);
        case VerifyDesk::Purpose::value:
            return board.handle_verdict(claim.key, is_valid, now);
        case VerifyDesk::Purpose::direct:
            return direct.handle_verdict(claim.key, is_valid);
        case VerifyDesk::Purpose::routed:
            return route_carrier.handle_verdict(claim.key, is_valid, now);
    }
}

void Engine::Parts::handle_timeout(Now now) {
    is_due_now = false;
    watch_clock(now);
    run_commands(now);
    for (const VerifyDesk::Claim& claim : desk.expire(now.monotonic)) {
        if (claim.purpose == VerifyDesk::Purpose::batch) intake.forget_check(claim.key);
        if (claim.purpose == VerifyDesk::Purpose::decision) keeping.forget_check(claim.key);
        if (claim.purpose == VerifyDesk::Purpose::value) board.forget_check(claim.key);
        if (claim.purpose == VerifyDesk::Purpose::kept) kept.forget_check(claim.key);
        if (claim.purpose >= VerifyDesk::Purpose::direct) apply(claim, false, now);
    }
    links.handle_timeout(now);
    pings.handle_timeout(now.monotonic);
    membership.handle_timeout(now.monotonic);
    failure_reports.handle_timeout(now.monotonic);
    forgetting.handle_timeout(now.monotonic);
    intake.handle_timeout(now.monotonic);
    sync.handle_timeout(now);
    keeping.handle_timeout(now);
    secrets.handle_timeout(now.monotonic);
    board.handle_timeout(now);
    kept.handle_timeout(now);
    deliverer.deliver_kept(now);
    follow_mode(now);
    filters.handle_timeout(now.monotonic);
    inventory.handle_timeout(now.monotonic);
    gaps.handle_timeout(now.monotonic);
    start_queries.handle_timeout(now.monotonic);
    tree.handle_timeout(now.monotonic);
    repair.handle_timeout(now.monotonic);
    fetch.handle_timeout(now.monotonic);
    offers.handle_timeout(now.monotonic);
    handshakes.handle_timeout(now.monotonic);
    if (!departure.has_said_goodbye()) {
        overlay.handle_timeout(now);
        beacons.handle_timeout(now, membership.all());
        scan.handle_timeout(now.monotonic);
        sweep.handle_timeout(now.monotonic);
    }
    paths.handle_timeout(now.monotonic);
    rekey(now);
    settle(now);
    backpressure.update(now.monotonic);
    congestion.update(now.monotonic);
    core.receive_budget.set_session_count(links.size() + direct_links.size());
    links.flush(now);
    direct_links.handle_timeout(now.monotonic, gate.paid_up_at());
    queue_watch.update(now.monotonic);
    gate.handle_links_flushed(now.monotonic);
}

void Engine::Parts::follow_mode(Now now) {
    if (links.size() > 0 && route_table.is_in_use(now.monotonic))
        membership.own().set_clock_skewed(gossip::is_clock_skewed(core, links), now.monotonic);
    const std::string_view why = auto_leaf.handle_timeout(now.monotonic);
    if (why.empty()) return;
    handshakes.reset();  // they say the old mode
    membership.own().tell_mode(std::string(why), now.monotonic);
    gaps.hurry(now.monotonic);
    overlay.handle_mode_changed(now.monotonic);
}

void Engine::Parts::run_commands(Now now) {
    if (tags) {
        kept.judge_again(now);
        membership.own().set_tags(*std::exchange(tags, {}), now.monotonic);
        filters.handle_tags_changed();
    }
    if (name) membership.own().set_name(*std::exchange(name, {}), now.monotonic);
    for (const crypto::NodeId& id : std::exchange(disconnects, {}))
        if (Link* link = links.find(id)) {
            overlay.avoid(id, true, now.monotonic);
            links.close(*link, wire::CloseReason::asked, "an operator closed it", now);
            direct_links.close_if([&](const Established& facts) { return facts.peer == id; },
                                  wire::CloseReason::asked, now.monotonic);
        }
    if (std::exchange(secrets_changed, false)) {
        secrets.handle_network_set(now.monotonic);
        links.for_each([&](Link& link) {
            if (link.uses_removed_secret())
                links.close(link, wire::CloseReason::secret_removed,
                            "its network secret was removed", now);
        });
        direct_links.close_if(
            [&](const Established& facts) { return facts.uses_removed_secret(core.network); },
            wire::CloseReason::secret_removed, now.monotonic);
    }
    run_routes(now);
    direct.handle_timeout(now);
    if (!departure.has_said_goodbye()) run_publishes(now);
    if (departure.is_asked()) pings.give_up();
    departure.handle_timeout(now);
    if (departure.has_left())
        direct_links.close_if([](const Established&) { return true; }, wire::CloseReason::leaving,
                              now.monotonic);
}

// Carries from part to part what the last input caused, until nothing is left.
void Engine::Parts::settle(Now now) {
    for (Established& established : handshakes.take_established())
        if (established.is_too_old)
            refuse_too_old(std::move(established), now);
        else if (established.is_direct)
            open_direct_link(std::move(established), now.monotonic);
        else
            open_link(std::move(established), now);
    for (const FailedDial& failed : handshakes.take_failed()) {
        if (failed.why == FailedDial::Why::self)
            membership.own().note_clone(failed.at, failed.epoch);
        overlay.handle_failed_dial(failed, now.monotonic);
    }
    for (const Endpoint& at : handshakes.take_answers()) {
        scan.handle_answer(at, now.monotonic);
        overlay.handle_answer(at, now.monotonic);
        sweep.handle_answer(at, now.monotonic);
    }
    for (const Identity& identity : handshakes.take_identities())
        sweep.handle_identity(identity, now.monotonic);
    enforce_decisions(now);
    if (decided != keeping.decisions().digest()) {
        decided = keeping.decisions().digest();
        board.handle_decided(now);
        direct_links.close_if([&](const Established& to) { return !keeping.is_heard(to.peer); },
                              wire::CloseReason::asked, now.monotonic);
        kept.judge_again(now);
        for (const auto& [key, lost] : intake.judge_again(now))
            gaps.report(key, lost, now.monotonic);
    }
    handle_closed(now.monotonic);
    for (std::size_t i = membership.take_departures(); i > 0; --i)
        sweep.handle_departure(now.monotonic);
    if (const std::size_t count = membership.take_signs_of_life(); count > 0)
        health.note_presences(count, membership.alive_count(), now.monotonic);
    for (const crypto::NodeId& id : membership.take_news())
        learn_addresses(id, now.monotonic);
    for (const Whereabouts& reaped : membership.take_reaped()) overlay.handle_reaped(reaped);
    if (core.epoch != last_epoch) intake.start_own_stream();
    last_epoch = core.epoch;
    for (const Publication& publication : membership.take_publications())
        intake.publish_record(publication, now);
}

void Engine::Parts::begin(Now now) {
    core.outbox.begin();
    skew_found.reset();
    if (std::exchange(is_deadline_known, false) && deadline)
        health.note_lateness(now.monotonic - std::max(*deadline, last_call), now.monotonic);
    core.grace = health.grace(now.monotonic);
    // We were asleep or starved: what the neighbours sent meanwhile waits to be read, so their
    // silence proves nothing (Lifeguard). Some heartbeat is due within its interval of any call.
    const Instant due = last_call + core.config.link.heartbeat_interval * 11 / 10;
    const Duration lateness = now.monotonic - std::min(expected.value_or(due), due);
    if (lateness > kLateness) {
        links.forgive(now.monotonic);
        direct_links.forgive(now.monotonic);
        sweep.note_slept();
    }
    if (lateness > core.config.link.dead_after / 2)
        membership.note_slept(lateness, now.monotonic);
    expected.reset();
    last_call = std::max(last_call, now.monotonic);
}

std::optional<Instant> Engine::Parts::find_deadline() const {
    // g++ copies an optional through memory at each step, which took a tenth of an idle engine's
    // time.
    Instant next = earliest(Instant::max(), links.next_deadline());
    next = earliest(next, membership.next_deadline());
    next = earliest(next, intake.next_deadline());
    next = earliest(next, pings.next_deadline());
    next = earliest(next, failure_reports.next_deadline());
    next = earliest(next, sync.next_deadline());
    next = earliest(next, keeping.next_deadline());
    next = earliest(next, secrets.next_deadline());
    next = earliest(next, board.next_deadline());
    next = earliest(next, kept.next_deadline());
    for (const auto& [id, until] : trials) next = earliest(next, until);
    next = earliest(next, repair.next_deadline());
    next = earliest(next, filters.next_deadline());
    next = earliest(next, gaps.next_deadline());
    next = earliest(next, start_queries.next_deadline());
    next = earliest(next, auto_leaf.next_deadline());
    next = earliest(next, fetch.next_deadline());
    next = earliest(next, offers.next_deadline());
    next = earliest(next, handshakes.next_deadline());
    next = earliest(next, paths.next_deadline());
    next = earliest(next, desk.next_deadline());
    next = earliest(next, direct_links.next_deadline());
    next = earliest(next, direct.next_deadline());
    next = earliest(next, route_table.next_deadline());
    next = earliest(next, route_carrier.next_deadline());
    if (!departure.is_asked()) next = earliest(next, route_fetcher.next_deadline());
    if (!departure.has_said_goodbye()) {
        next = earliest(next, overlay.next_deadline());
        next = earliest(next, beacons.next_deadline());
        next = earliest(next, scan.next_deadline());
        next = earliest(next, sweep.next_deadline());
        next = earliest(next, gate.next_deadline());
    }
    next = earliest(next, departure.next_deadline());
    return next == Instant::max() ? std::nullopt : std::optional(next);
}

// ---- what a neighbour says ----------------------------------------------------------------------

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
    std::uint8_t hints = 0;
    bool is_acknowledged = true;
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
        if (step == wire::PlaintextReader::Step::frame) {
            elicits_ack |= std::holds_alternative<wire::Chunk>(frame);
            handle_frame(link, channel, frame, now);
        } else if (reader.extra() == wire::Extra::fragment) {
            elicits_ack = true;
            is_acknowledged &= handle_fragment(link, *codec, reader.extra_bytes(), now);
        } else if (reader.extra() == wire::Extra::hints) {
            hints |= reader.extra_bytes().front();
        } else if (reader.extra() == wire::Extra::window) {
            link.handle_window(channel, reader.extra_bytes(), now.monotonic);
        } else {
            handle_extra(link, reader.extra(), reader.extra_bytes(), now);
        }
        // A Close, or what made us close, ends the link and all that is left of the datagram.
        if (links.find(peer) != &link) return;
    }
    if ((hints & wire::kHintPathTooNarrow) != 0) link.check_path(now.monotonic);
    if (is_acknowledged)
        channel.note_received(packet.counter, elicits_ack || reader.is_padded(), now.monotonic,
                              hints);
}

bool Engine::Parts::handle_fragment(Link& link, wire::Codec& codec, ByteView bytes, Now now) {
    if (link.service() == Link::Service::nothing) return true;
    const auto fragment = wire::decode_fragment(bytes);
    const ByteView whole = fragment ? link.bundles_received().add(*fragment) : ByteView();
    if (fragment && whole.empty()) return !fragment->is_last();
    if (fragment && wire::decode_bundle(whole, codec, arena, bundle))
        intake.handle_bundle(link, bundle, now);
    else
        core.count(Counter::refused_malformed_frames);
    return true;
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
        handle_have(link, *have, now);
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

// False: it is malformed.
bool Engine::Parts::handle_delivery_extra(Link& link, wire::Extra extra, ByteView bytes,
                                          Instant now) {
    using wire::Extra;
    const auto pass = [](const auto& frame, const auto& handle) {
        if (frame) handle(*frame);
        return frame.has_value();
    };
    if (extra == Extra::filter)  // also before it is admitted: it is told only once
        return pass(decode_filter(bytes), [&](auto& it) { handle_filter(link, it, now); });
    if (link.service() != Link::Service::all) return true;
    if (extra == Extra::heads)
        return pass(decode_heads(bytes), [&](auto& it) { inventory.handle_heads(link, it, now); });
    if (extra == Extra::inquiry)
        return pass(decode_inquiry(bytes),
                    [&](auto& it) { inventory.handle_inquiry(link, it, now); });
    if (extra == Extra::listing)
        return pass(decode_listing(bytes), [&](auto& it) { handle_listing(link, it, now); });
    if (extra == Extra::request_numbers)
        return pass(decode_request_numbers(bytes),
                    [&](auto& it) { inventory.handle_request_numbers(it); });
    if (extra == Extra::checkpoint_request)
        return pass(decode_checkpoint_request(bytes),
                    [&](auto& it) { inventory.handle_checkpoint_request(link, it, now); });
    if (extra == Extra::checkpoint)
        return pass(decode_checkpoint(bytes), [&](auto& it) { gaps.handle_checkpoint(link, it); });
    if (extra == Extra::start_query)
        return pass(decode_start_query(bytes),
                    [&](auto& it) { start_queries.handle_query(link, it, now); });
    if (extra == Extra::congestion)
        return pass(decode_notice(bytes),
                    [&](auto& it) { congestion.handle_notice(link, it, now); });
    if (extra == Extra::receive_rate && bytes.size() == sizeof(std::uint32_t)) {
        congestion.handle_receive_rate(link, ByteReader(bytes).u32());
        return true;
    }
    if (extra == Extra::mixing_notice)
        return pass(decode_mixing_notice(bytes), [&](auto& it) { mixing.handle_notice(it, now); });
    if (extra == Extra::too_slow) {
        auto_leaf.handle_too_slow(now);
        return true;
    }
    if (extra != Extra::backlog || bytes.size() != 1) return false;
    congestion.handle_backlog(link, bytes[0] != 0, now);
    repair.handle_backlog(link, now);
    auto_leaf.abort_try(now);  // on a narrow link this comes sooner than Extra::too_slow
    return true;
}

void Engine::Parts::handle_filter(Link& from, Filter filter, Instant now) {
    const bool was_leaf = from.is_leaf();
    filters.handle_filter(from, std::move(filter), now);
    if (from.is_leaf() == was_leaf) return;
    tree.handle_link_down(from.slot());
    from.told = {};
}

void Engine::Parts::handle_listing(const Link& from, const Listing& listing, Instant now) {
    auto_leaf.handle_listing(from, listing, now);
    gaps.handle_listing(from, listing, now);
}

void Engine::Parts::handle_have(Link& from, const wire::Have& have, Now now) {
    auto_leaf.handle_have(from, have, now.monotonic);
    // The flood may have to pass through this host, which would not ask for what it has.
    for (const wire::StreamRanges& stream : have.streams)
        if (wire::route_of(stream.epoch) != 0)
            for (const wire::NumberRange& range : stream.ranges)
                intake.flood({stream.publisher, stream.epoch}, range, now.monotonic);
    repair.handle_have(from, have, now);
}

void Engine::Parts::handle_ack(Link& link, Channel& channel, const wire::Ack& ack, Instant now) {
    link.handle_ack(channel, ack, now);
    for (const ChunkRef& own : channel.recovery().own_acked())
        if (StoredBatch* const batch = store.find(own)) {
            StoredChunk& chunk = batch->chunks[own.index];
            (link.is_leaf() ? chunk.is_acked_by_leaf : chunk.is_acked) = true;
        }
    backpressure.handle_credits(link, ack.credits, now);
}

void Engine::Parts::handle_heartbeat(Link& link, const wire::Heartbeat& heartbeat, Now now) {
    previous_run.watch_for_rollback(heartbeat.known_epoch, now);
    link.handle_heartbeat(heartbeat, now);
    pings.handle_heartbeat(link, heartbeat, now.monotonic);
    repair.handle_known_of_us(link, heartbeat.known_epoch, heartbeat.known_version, now.monotonic);
}

// ---- what the host asks for ---------------------------------------------------------------------

// One batch in a call: to sign, seal and send it takes up to a millisecond where neighbours are
// many, and what others have sent waits for that.
void Engine::Parts::run_publishes(Now now) {
    mixing.handle_timeout(now.monotonic);
    auto batch = gate.take(now.monotonic);
    if (!batch) return;
    router.plan(*batch, now);
    Event event;
    event.kind = EventKind::accepted;
    event.member = core.self_id;
    event.id = intake.publish(*batch, now);
    StoredBatch& stored = *store.find(event.id.uid);
    if (stored.own_messages > 0) {
        event.epoch = stored.header.epoch;
        event.seq = stored.header.seq;
        event.name = batch->topic;
    }
    router.send(stored, now.monotonic);
    if (batch->has_jobs) event.batch = deliverer.export_batch(event.id.uid).value_or(Bytes());
    for (auto next = batch->tickets.begin(); next != batch->tickets.end(); next += event.count) {
        const auto end = std::find_if(next + 1, batch->tickets.end(),
                                      [](PublishTicket one) { return one != Draft::kFurther; });
        event.ticket = *next;
        event.count = static_cast<std::uint32_t>(end - next);
        core.outbox.tell(event);
        event.batch.clear();
        event.name.clear();
        event.epoch = event.seq = 0;
        event.id.index += event.count;
    }
}

// It is answered at the next timeout, since it comes in the middle of a delivery.
void Engine::Parts::take_route_letter(const crypto::NodeId& sender, ByteView payload) {
    auto letter = decode_route_letter(payload);
    if (!letter) return core.count(Counter::refused_bad_body);
    if (sender != core.self_id) route_letters.emplace_back(sender, std::move(*letter));
    is_due_now = true;
}

void Engine::Parts::run_routes(Now now) {
    route_table.handle_timeout(now);
    router.handle_timeout(now);
    route_carrier.handle_timeout(now.monotonic);
    route_fetcher.follow_changes(now.monotonic);
    for (const auto& [sender, letter] : std::exchange(route_letters, {}))
        if (const auto* const request = std::get_if<RouteRequest>(&letter))
            route_server.handle_request(sender, *request, now);
        else
            route_fetcher.handle_reply(sender, std::get<RouteReply>(letter), now);
    if (!departure.is_asked()) route_fetcher.handle_timeout(now);
}

// ---- links as they come and go ------------------------------------------------------------------

void Engine::Parts::handle_close(Link& link, const wire::Close& close, Now now) {
    for (const Endpoint& at : close.candidates)
        overlay.add(at, LearntFrom::close, std::nullopt, now.monotonic);
    const bool keeps_away =
        close.reason == wire::CloseReason::asked || close.reason == wire::CloseReason::misbehaved;
    if (keeps_away) overlay.avoid(link.id(), false, now.monotonic);
    if (close.reason == wire::CloseReason::full) overlay.note_full(link.id(), now.monotonic);
    links.handle_close(link, close.reason);
}

void Engine::Parts::handle_closed(Instant now) {
    for (ClosedLink& closed : links.take_closed()) {
        keeping.handle_link_down(closed.slot);
        sync.handle_link_down(closed.slot);
        filters.handle_link_down(closed.slot);
        if (trials.erase(closed.id) != 0) continue;  // nobody has heard of it
        repair.handle_link_down(closed.slot);
        tree.handle_link_down(closed.slot);
        backpressure.handle_link_down(closed.slot);
        fetch.handle_link_down(closed.slot);
        offers.handle_link_down(closed.slot);
        congestion.handle_link_down(closed.slot);
        queue_watch.handle_link_down(closed.slot);
        auto_leaf.handle_link_down(closed.slot);
        gaps.handle_link_down(closed.slot);
        kept.handle_link_down(closed.slot, now);
        membership.handle_link_down(closed.id, closed.slot, closed.is_silent, now);
        sweep.handle_link_down(closed, now);
        const Member* member = membership.find(closed.id);
        const bool said_goodbye = member != nullptr && member->state == MemberState::left;
        overlay.handle_link_down(closed, said_goodbye, now);
        Event event;
        event.kind = EventKind::link_lost;
        event.member = closed.id;
        event.at = closed.at;
        event.text = std::move(closed.why);
        core.outbox.tell(std::move(event));
    }
}

void Engine::Parts::open_link(Established established, Now now) {
    const crypto::NodeId id = established.peer;
    const auto [local, at] = established.path();
    if (departure.has_said_goodbye()) return;
    if (established.is_initiator) overlay.note_reached(id, at);
    const bool is_out = keeping.is_out(id);
    if (overlay.is_refused(id, now.monotonic) || (is_out && !may_try(id)))
        return refuse_link(std::move(established), now);
    const Link* const known = links.find(id);
    if (known == nullptr && !is_out) overlay.make_room(now);
    if (known != nullptr && known->path() != established.path()) direct_links.note_moved();
    bool is_new = false;
    Link* link = links.establish(std::move(established), now.monotonic, is_new);
    handle_closed(now.monotonic);  // a restarted neighbour's old link, before its slot is used
    if (link == nullptr) return;
    if (is_out) return is_new ? try_outcast(*link, now) : void();
    overlay.handle_link_up(id, at);
    deliverer.history().note_neighbour(now.monotonic);
    if (!is_new) return;  // a move changes no address that other hosts list
    if (announced.note_used(local)) announce_addresses(now.monotonic);
    introduce(*link, now);
}

void Engine::Parts::open_direct_link(Established established, Instant now) {
    const crypto::NodeId& id = established.peer;
    if (!departure.has_said_goodbye() && keeping.is_heard(id) && !overlay.is_refused(id, now))
        direct_links.establish(std::move(established), now);
}

// The way of a link is open, also through a NAT.
std::vector<Endpoint> Engine::Parts::direct_addresses(const Member& member, Instant now) const {
    if (overlay.is_refused(member.id, now)) return {};
    if (const Link* const link = links.find(member.id)) return {link->at()};
    std::vector<Endpoint> addresses = Ways(membership).to(member);
    paths.rank(addresses);
    return addresses;
}

void Engine::Parts::introduce(Link& link, Now now) {
    const crypto::NodeId& id = link.id();
    list_as_linked(link, now.monotonic);
    if (const Record* record = records.find(id))
        link.set_known_record(record->epoch(), record->version());
    keeping.handle_link_up(link, now);  // first: it may not be told of messages
    tree.handle_link_up(link, now.monotonic);
    repair.handle_link_up(link, now.monotonic);
    spread.handle_link_up(link);
    inventory.handle_link_up(link);
    gaps.handle_link_up(now.monotonic);
    forgetting.handle_link_up(link);
    sync.handle_link_up(now);
    Event event;
    event.kind = EventKind::link_up;
    event.member = id;
    event.at = link.at();
    core.outbox.tell(std::move(event));
}

// Tells it why, or it would believe in a link that is none.
void Engine::Parts::refuse_link(Established established, Now now) {
    handle_closed(now.monotonic);
    bool is_new = false;
    Link* link = links.establish(std::move(established), now.monotonic, is_new);
    handle_closed(now.monotonic);  // the link to its former run, if it has restarted
    if (link != nullptr) links.close(*link, wire::CloseReason::asked, "it was refused", now);
    links.take_closed();  // nobody has heard of it
}

// The reason `asked` keeps the host away for a minute.
void Engine::Parts::refuse_too_old(Established established, Now now) {
    const RefusedHost host{established.peer, established.at};
    if (!keeping.is_out(host.id)) refused_hosts.note(host, established.peer_epoch, now.monotonic);
    overlay.avoid_too_old(host.id, host.at, now.monotonic);
    if (!established.is_direct) return refuse_link(std::move(established), now);
    direct_links.establish(std::move(established), now.monotonic);
    direct_links.close_if(&Established::is_too_old, wire::CloseReason::asked, now.monotonic);
}

bool Engine::Parts::is_linked_elsewhere(const Identity& answer, std::uint64_t epoch, Instant now) {
    const Link* const link = links.find(answer.id);
    if (link == nullptr || link->peer_epoch() != epoch || link->at() == answer.at ||
        !link->is_heard(now))
        return false;
    overlay.handle_link_up(answer.id, answer.at);  // or it would dial that address again
    return true;
}

// A member is listed where its link has opened, whatever path that takes later, until it withdraws
// that address. It never announces its address on a NAT, which only another such address replaces.
void Engine::Parts::list_as_linked(Link& link, Instant now) {
    const Member* const member = membership.find(link.id());
    if (member == nullptr) return;
    const auto announces = [&](const Endpoint& at) {
        return std::ranges::count(member->presence().addresses, at) > 0;
    };
    const Endpoint& origin = link.origin();
    link.was_origin_announced |= announces(origin);
    const bool has_origin = link.was_origin_announced
                                ? announces(origin)
                                : origin.is_link_local() || announces(link.at());
    membership.handle_link_up(link.id(), link.slot(), has_origin ? origin : link.at(), now);
}

void Engine::Parts::learn_addresses(const crypto::NodeId& id, Instant now) {
    if (Link* const link = links.find(id)) list_as_linked(*link, now);
    if (direct_links.find(id) != nullptr) direct_links.note_moved();
    overlay.add_member(id, now);
}

void Engine::Parts::announce_addresses(Instant now) {
    membership.own().set_addresses(announced.choose(beacons.interfaces(), core.self.port), now);
}

void Engine::Parts::rekey(Now now) {
    links.for_each([&](Link& link) {
        if (!link.wants_rekey(now.monotonic)) return;
        handshakes.dial(link.at(), 4, now.monotonic);
        link.postpone_rekey(now.monotonic + 5s);
    });
}

void Engine::Parts::watch_clock(Now now) {
    constexpr Duration kAgainAfter = 1min;
    const bool is_skewed = gossip::is_clock_skewed(core, links);
    if (deliverer.follows_clock()) deliverer.note_clock_offset(links.clock_offset_ms(), now);
    if (const auto step_ms = clock_watch.look(now, is_skewed)) {
        // A presence with a wrong date may have been taken for one of the past.
        if (std::chrono::milliseconds(std::abs(*step_ms)) > core.config.flood.clock_skew_max)
            membership.own().assert_alive(now.monotonic);
        board.handle_clock_change(*step_ms, now);
        kept.handle_clock_change(now);
        sync.handle_clock_change(now.monotonic);
    }
    if (!is_skewed || now.monotonic < clock_told_at) return;
    clock_told_at = now.monotonic + kAgainAfter;
    Event event;
    event.kind = EventKind::clock_skew;
    event.member = core.self_id;
    event.text = std::to_string(*links.clock_offset_ms()) + " ms from the neighbours' median";
    core.outbox.tell(std::move(event));
}

// ---- who belongs --------------------------------------------------------------------------------

void Engine::Parts::handle_extra(Link& link, wire::Extra extra, ByteView bytes, Now now) {
    if (extra == wire::Extra::secret_wanted || extra == wire::Extra::secret)
        return secrets.handle_extra(link, extra, bytes, now.monotonic);
    if (extra == wire::Extra::forget) return forgetting.handle_extra(link, bytes, now.monotonic);
    if ((extra >= wire::Extra::heads && extra <= wire::Extra::congestion) ||
        (extra >= wire::Extra::too_slow && extra <= wire::Extra::start_query)) {
        if (!handle_delivery_extra(link, extra, bytes, now.monotonic))
            core.count(Counter::refused_malformed_frames);
        return;
    }
    if (extra >= wire::Extra::living_digest && extra <= wire::Extra::failures)
        return failure_reports.handle_extra(link, extra, bytes, now.monotonic);
    if (extra == wire::Extra::roll_wanted || extra == wire::Extra::roll)
        return handle_roll(link, extra, bytes);
    if (extra >= wire::Extra::sync_levels && extra <= wire::Extra::catalog_page)
        return sync.handle_extra(link, extra, bytes, now);
    if (extra == wire::Extra::past_record) return handle_past_record(link, bytes, now);
    if (extra == wire::Extra::routes) return overlay.handle_routes(link, bytes, now.monotonic);
    if (extra >= wire::Extra::kept_digest) return kept.handle_extra(link, extra, bytes, now);
    if (extra >= wire::Extra::value) return board.handle_extra(link, extra, bytes, now);
    if (extra != wire::Extra::reads) return keeping.handle_extra(link, extra, bytes, now);
    if (bytes.size() != sizeof(std::uint64_t)) return core.count(Counter::refused_malformed_frames);
    ByteReader reader(bytes);
    const bool was_negotiated = link.is_negotiated();
    link.set_extras_read(reader.u64());
    if (was_negotiated || !link.is_negotiated()) return;
    board.handle_link_up(link, now);
    kept.handle_link_up(link, now);
    failure_reports.handle_link_up(link, now.monotonic);
    sync.hurry();
    if (roll_since_day) {
        Bytes day;
        ByteWriter(day).u64(*roll_since_day);
        link.queue_extra(wire::Extra::roll_wanted, std::move(day));
    }
}

void Engine::Parts::handle_past_record(Link& from, ByteView bytes, Now now) {
    if (from.service() == Link::Service::nothing) return;
    const auto past = decode_past_record(bytes);
    if (!past) return core.count(Counter::refused_malformed_frames);
    const wire::BatchHeader& header = past->chunk.header;
    // A neighbour lives, whatever others say.
    if (header.kind == wire::Kind::presence && links.find(header.publisher) != nullptr) return;
    if (membership.expect(*past, now.monotonic)) intake.handle_chunk(from, past->chunk, now);
}

void Engine::Parts::handle_roll(const Link& from, wire::Extra extra, ByteView bytes) {
    if (keeping.is_out(from.id())) return;
    if (extra == wire::Extra::roll_wanted && roll_news.wanted.size() < kLinksMax)
        roll_news.wanted[from.id()] = ByteReader(bytes).u64();
    if (extra == wire::Extra::roll && roll_news.told.size() < kRollPartsMax)
        roll_news.told.emplace_back(bytes.begin(), bytes.end());
}

bool Engine::Parts::may_try(const crypto::NodeId& outcast) const {
    return trials.contains(outcast) || trials.size() < kTrialsMax;
}

// No other part hears of such a link.
void Engine::Parts::try_outcast(Link& link, Now now) {
    trials[link.id()] = now.monotonic + kTrialTime;
    keeping.handle_link_up(link, now);
}

void Engine::Parts::judge_trials(Now now) {
    std::vector<crypto::NodeId> judged;
    for (const auto& [id, until] : trials)
        if (!keeping.is_out(id) || until <= now.monotonic) judged.push_back(id);
    for (const crypto::NodeId& id : judged) {
        Link* link = links.find(id);
        if (link == nullptr) continue;  // handle_closed() forgets the trial
        if (!keeping.is_out(id)) {
            trials.erase(id);
            introduce(*link, now);
        } else {
            links.close(*link, wire::CloseReason::asked, "it was banned from the network", now);
        }
    }
    if (!judged.empty()) handle_closed(now.monotonic);
}

// This host is out: nobody need be asked in turn. A minute later it looks whether that still holds.
void Engine::Parts::pause_dialling(Now now) {
    for (const auto& [id, member] : membership.all()) overlay.avoid(id, false, now.monotonic);
}

// Each has been told why, in the datagram before the Close.
void Engine::Parts::enforce_decisions(Now now) {
    std::vector<crypto::NodeId> outcasts = keeping.take_outcasts();
    std::erase_if(outcasts, [&](const crypto::NodeId& id) { return trials.contains(id); });
    if (!outcasts.empty()) links.flush(now);
    for (const crypto::NodeId& id : outcasts)
        if (Link* link = links.find(id))
            links.close(*link, wire::CloseReason::asked, "it was banned from the network", now);
    for (const auto& [host, is_in] : keeping.take_verdicts()) {
        is_in ? overlay.welcome(host, now.monotonic) : overlay.shun(host);
        if (host == core.self_id && !is_in) pause_dialling(now);
    }
    judge_trials(now);
}

}  // namespace hearsay::gossip
