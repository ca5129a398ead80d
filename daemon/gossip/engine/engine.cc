#include "daemon/gossip/engine/engine.h"

#include "base/byte_io.h"
#include "base/insist.h"
#include "daemon/gossip/engine/parts.h"
#include "daemon/gossip/engine/saved_progress.h"
#include "daemon/gossip/messages/delivery/start_closing.h"
#include "daemon/gossip/overlay/ways.h"
#include "daemon/gossip/types/sealed.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

std::int64_t signed_ms(Duration duration) {
    return std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
}

MemberSnapshot snapshot_of(const Member& member, const Links& links, Ways& ways, Instant now) {
    MemberSnapshot result;
    result.id = member.id;
    result.is_linked = member.is_linked;
    result.state = member.state;
    result.name = member.presence().name;
    result.addresses = ways.to(member);
    // A link may well use a link-local address, but people and other programs rarely can.
    std::stable_partition(result.addresses.begin(), result.addresses.end(),
                          [](const Endpoint& at) { return !at.is_link_local(); });
    result.tags = member.presence().tags;
    result.software = member.presence().software;
    result.has_presence = member.spoken != nullptr;
    result.is_leaf = member.has_flag(wire::kFlagLeaf);
    result.is_auto_leaf = member.has_feature(kFeatureIsAutoLeaf);
    result.epoch = member.epoch;
    result.version = member.version;
    result.age = now - member.since;
    result.last_heard = now - member.heard;
    if (member.presence_at != Instant{}) {
        result.presence_age = now - member.presence_at;
        result.presence_hops = member.presence_hops;
    }
    if (const Link* link = links.find(member.id)) {
        result.rtt = link->round_trip();
        result.clock_offset_ms = link->clock_offset_ms();
    }
    return result;
}

std::optional<TurnedAway> turned_away(const std::optional<Core::Sighting>& sighting, Instant now) {
    if (!sighting) return std::nullopt;
    return TurnedAway{sighting->at, now - sighting->when, sighting->clock_offset_ms,
                      sighting->codecs};
}

// The list of recipients in the letter counts towards the size too.
std::optional<Refusal> check_sealed(ByteView payload, const PublishOptions& options) {
    if (!options.letter || !options.letter->is_sealed) return std::nullopt;
    const std::size_t count = options.letter->recipients.size();
    // Durable messages and jobs are stored by hosts that may run 0.6.0, so they share no key.
    const bool is_well_formed = options.letter->has_shared_key()
                                    ? !payload.empty() && payload[0] == crypto::kSharedKeyVersion &&
                                          !is_kept(options.lifetime) && !options.is_job
                                    : crypto::SealedText::parse(payload, count).has_value();
    if (count == 0 || count > kSealedRecipientsMax || !is_well_formed) return refusals::kNotSealed;
    const std::size_t size = payload.size() + count * sizeof(std::uint64_t);
    if (size > wire::kPayloadSizeMax) return refusals::kSealedTooLarge;
    if (is_kept(options.lifetime) &&
        size + options.letter->headers.size() > KeptMessage::kPayloadSizeMax)
        return refusals::kSealedKeptTooLarge;
    return std::nullopt;
}

}  // namespace

Engine::Engine(EngineSetup setup, Now now) {
    const Bytes saved = std::move(setup.saved);
    const auto roll_since_day = setup.roll_since_day;
    const SavedDeliveries deliveries{std::move(setup.saved_deliveries),
                                     std::move(setup.saved_topics)};
    const Bytes progress = std::move(setup.saved_progress);
    const Bytes questions = std::move(setup.questions);
    const bool is_first_start = setup.is_first_start;
    INSIST(setup.signer != nullptr && setup.sealer != nullptr && setup.codecs != nullptr);
    INSIST(!setup.network.secrets.empty() && !setup.codecs->all().empty());
    const std::uint64_t last_epoch = setup.last_epoch;
    KeepingSetup keeping = std::move(setup.keeping);
    const Bytes values = std::move(setup.values);
    KeptRecords kept_before = std::move(setup.kept);
    const bool has_lost_kept = setup.has_lost_kept;
    SyncState::Remembered remembered = std::move(setup.last_seen_hosts);
    const bool expects_others = setup.expects_others;
    parts_ = std::make_unique<Parts>(std::move(setup), now);
    parts_->roll_since_day = roll_since_day;
    parts_->keeping.begin(std::move(keeping), now);
    parts_->core.outbox.take();  // decisions from the disk are no news
    parts_->board.begin(values, now);
    parts_->kept.begin(std::move(kept_before), now);
    if (has_lost_kept) parts_->deliverer.expect_kept_repeats(now.wall);
    restore_progress(parts_->streams.progress(), progress, saved, now);
    parts_->previous_run.restore(saved, deliveries, questions, last_epoch, is_first_start, now);
    if (remembered.empty())
        for (const Whereabouts& member : parts_->overlay.remembered())
            remembered.emplace(member.id, false);
    parts_->sync.begin(std::move(remembered), expects_others,
                       std::bind_front(&Engine::is_unlisted, this), now.monotonic);
    parts_->route_table.begin(now);
    parts_->route_fetcher.begin(now);
}

Engine::~Engine() = default;

// The way of a datagram, cheapest check first; every step that refuses counts why.
//   version, type -> known session -> AEAD and replay window -> frames with their limits
//   anything else -> the source's bucket -> a handshake by stateless cookie, or a beacon
Outputs Engine::handle_datagram(const Endpoint& from, ByteView datagram, Now now,
                                const Endpoint& local) {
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
        parts_->handle_sealed({local, from}, datagram, now);
    } else if (!parts_->sources.take(from, now.monotonic, parts_->beacons.is_on_link(from))) {
        core.count(Counter::refused_source_rate);
    } else if (!parts_->departure.has_said_goodbye()) {
        parts_->handle_unsealed(*type, {local, from}, datagram, now);
        if (parts_->handshakes.take_proof())
            parts_->sources.note_member(from, now.monotonic, parts_->beacons.is_on_link(from));
    }
    return finish(now);
}

Outputs Engine::handle_verified(VerifyTicket ticket, bool is_valid, Now now) {
    parts_->begin(now);
    if (const auto claim = parts_->desk.settle(ticket)) parts_->apply(*claim, is_valid, now);
    return finish(now);
}

Outputs Engine::handle_timeout(Now now) {
    parts_->begin(now);
    parts_->handle_timeout(now);
    Outputs outputs = finish(now);
    parts_->expected = next_deadline();
    if (parts_->expected) parts_->expected = std::max(*parts_->expected, now.monotonic);
    return outputs;
}

Outputs Engine::finish(Now now) {
    parts_->settle(now);
    Core& core = parts_->core;
    core.count(Counter::datagrams_sent, core.outbox.datagram_count());
    core.count(Counter::bytes_sent, core.outbox.byte_count());
    const Outputs outputs = core.outbox.take();
    for (const Event& event : outputs.events)
        if (event.kind == EventKind::withdrawn)
            parts_->deliverer.history().note_withdrawn(event.id.uid);
    return outputs;
}

SyncStatus Engine::sync() const { return parts_->core.sync; }

std::optional<Instant> Engine::next_deadline() const {
    if (parts_->is_due_now || !parts_->core.outbox.has_room()) return parts_->last_call;
    if (!parts_->is_deadline_known) {
        parts_->deadline = parts_->find_deadline();
        parts_->is_deadline_known = true;
    }
    return parts_->deadline;
}

// ---- what the host asks for ---------------------------------------------------------------------

Outputs Engine::add_candidate(const Endpoint& at, LearntFrom source, Now now) {
    parts_->begin(now);
    parts_->overlay.add(at, source, std::nullopt, now.monotonic);
    return finish(now);
}

void Engine::handle_refused_size(const Endpoint& to, std::size_t size, Now now) {
    parts_->is_deadline_known = false;
    parts_->links.for_each([&](Link& link) {
        if (link.at() == to) link.handle_refused_size(size, now.monotonic);
    });
}

Outputs Engine::handle_interfaces(std::span<const Interface> interfaces, Now now) {
    parts_->begin(now);
    parts_->beacons.set_interfaces(interfaces, now.monotonic);
    parts_->paths.set_interfaces(interfaces);
    parts_->announce_addresses(now.monotonic);
    return finish(now);
}

Result<PublishTicket, Refusal> Engine::publish(std::string_view topic, ByteView payload,
                                               const PublishOptions& options, Now now) {
    Parts& parts = *parts_;
    const config::Flood& flood = parts.core.config.flood;
    const std::int64_t lifetime = signed_ms(options.lifetime.value_or(flood.lifetime));
    if (const auto refused = check_sealed(payload, options)) return *refused;
    if (payload.size() > wire::kPayloadSizeMax) return refusals::kPayloadTooLarge;
    const bool needs_topic = !options.letter || options.letter->kind < Letter::Kind::answer;
    if (needs_topic && !wire::is_valid_topic(topic)) return refusals::kBadTopic;
    const bool may_be_kept = !options.letter || options.letter->kind == Letter::Kind::message;
    if (lifetime < wire::kLifetimeMsMin ||
        lifetime > (may_be_kept ? KeptMessage::kLifetimeMsMax : wire::kLifetimeMsMax))
        return refusals::kBadLifetime;
    // A host that stops still tells askers to go elsewhere.
    const bool is_answer = options.letter && options.letter->kind == Letter::Kind::answer;
    if (is_answer ? parts.departure.has_said_goodbye() : parts.departure.is_asked())
        return refusals::kLeaving;
    if (!parts.skew_found) parts.skew_found = is_clock_skewed();
    if (*parts.skew_found) {
        parts.core.count(Counter::clock_refused_publish);
        return refusals::kClockSkewed;
    }
    // Whoever gets a report judges it by its order, which may have expired here by now.
    const bool is_report = is_kept(options.lifetime) && Kept::order_reported_on(topic);
    if (const auto refused = parts.keeping.refuse_own(is_report ? "" : topic)) return *refused;
    if (is_kept(options.lifetime)) {
        if (const auto refused =
                parts.kept.publish(topic, payload, options, ++parts.last_ticket, now))
            return *refused;
    } else {
        const auto push = [&](auto& to) {
            return to.push(topic, payload, static_cast<std::uint32_t>(lifetime), options,
                           ++parts.last_ticket, now);
        };
        if (!(DirectLetters::takes(options) ? push(parts.direct) : push(parts.gate)))
            return refusals::kBusy;
    }
    parts.is_due_now = true;
    parts.last_call = std::max(parts.last_call, now.monotonic);
    return PublishTicket{parts.last_ticket};
}

void Engine::configure(const config::Gossip& config) {
    parts_->core.config = config;
    parts_->skew_found.reset();
    parts_->desk.configure();
    parts_->intake.configure();
    parts_->gate.configure();
    parts_->links.for_each([](Link& link) { link.touch(); });
    parts_->is_due_now = true;
}

void Engine::set_tags(std::vector<config::Tag> tags) {
    parts_->tags = std::move(tags);
    parts_->is_due_now = true;
}

void Engine::set_name(std::string name) {
    parts_->name = std::move(name);
    parts_->is_due_now = true;
}

void Engine::set_readers(std::set<std::string> patterns, Now now) {
    // A program may have had the reply to its subscription a moment before this call.
    constexpr Duration kCallDelay = std::chrono::milliseconds(500);
    Parts& parts = *parts_;
    // Those that are there at the start have been there before, like durable subscriptions.
    const bool is_start = parts.streams.progress().was_joining(now.monotonic);
    parts.wants.set_readers(patterns, is_start ? Instant::min() : now.monotonic - kCallDelay,
                            parts.links.size() > 0, now.monotonic);
    parts.auto_leaf.set_readers(std::move(patterns));
    parts.is_due_now |= parts.core.is_auto_leaf || parts.route_table.is_in_use(now.monotonic);
}

void Engine::require_signed_questions(bool is_required) {
    parts_->core.needs_signed_questions = is_required;
}

bool Engine::look_back(std::span<const std::string> patterns, const ReplayStart& start, Now now) {
    parts_->is_due_now |= parts_->route_table.is_in_use(now.monotonic);
    Deliveries& history = parts_->deliverer.history();
    std::optional<Instant> left_at;
    if (start.after)
        left_at = history.arrival_of(start.after->uid);
    else if (start.is_resuming)
        left_at = now.monotonic - start.since.value_or(Duration{});
    bool has_gap = parts_->route_fetcher.look_back(patterns, start, left_at, now.monotonic);
    if (left_at) has_gap |= parts_->gaps.ask_for_spared(*left_at, now.monotonic);
    if (start.in_order) {
        parts_->auto_leaf.add_readers(patterns, now.monotonic);
        history.look_back(now.monotonic);
    }
    return has_gap;
}

bool Engine::is_looking_back() const { return parts_->route_fetcher.is_looking_back(); }

void Engine::set_network(const crypto::Network& network) {
    parts_->core.network = network.clone();
    parts_->handshakes.reset();  // at once: a packet or verdict may come before the next timeout
    parts_->secrets_changed = true;
    parts_->is_due_now = true;
}

void Engine::set_network_synced(bool is_synced, Now now) {
    parts_->secrets.set_synced(is_synced, now.monotonic);
    parts_->is_due_now = true;
}

std::optional<crypto::Network> Engine::take_network() { return parts_->secrets.take_network(); }

bool Engine::is_outdated(const crypto::Network& token) const {
    return parts_->secrets.is_outdated(token);
}

crypto::Secret Engine::draw_secret() { return parts_->secrets.draw_secret(); }

bool Engine::disconnect(const crypto::NodeId& member) {
    if (parts_->links.find(member) == nullptr) return false;
    parts_->disconnects.push_back(member);
    parts_->is_due_now = true;
    return true;
}

std::optional<PublishTicket> Engine::ping(const crypto::NodeId& member, Now now) {
    Parts& parts = *parts_;
    Link* link = parts.links.find(member);
    if (parts.departure.is_asked() || link == nullptr ||
        !parts.pings.start(parts.last_ticket + 1, *link, now.monotonic))
        return std::nullopt;
    parts.is_due_now = true;
    parts.last_call = std::max(parts.last_call, now.monotonic);
    return ++parts.last_ticket;
}

void Engine::leave(bool has_seeds) {
    parts_->deliverer.history().mark_stop();
    parts_->departure.begin(has_seeds);
    parts_->is_due_now = true;
}

Cursor Engine::begin_replay(const ReplayStart& start, Now now) const {
    return parts_->deliverer.history().begin(start, now.monotonic);
}

ReplayStep Engine::replay(Cursor& cursor, const ReplayFilter& filter, std::size_t& looks) const {
    return parts_->deliverer.replay(cursor, filter, looks);
}

ReplayState Engine::state_of(const Cursor& cursor) const {
    return parts_->deliverer.history().state_of(cursor);
}

std::optional<std::span<const Delivery>> Engine::replay_batch(const Position& position) const {
    return parts_->deliverer.replay_batch(position);
}

bool Engine::has_batch(const Position& position) const {
    return parts_->deliverer.history().entry_at(position) != nullptr;
}

Cut Engine::lower_cut(const ReplayStart& from, bool is_shared, Now now) const {
    return parts_->deliverer.history().lower_cut(from, is_shared, now.monotonic);
}

bool Engine::close_start(Start& start, Now now) const {
    return gossip::close_start(start, parts_->core, parts_->links, parts_->streams.progress(),
                               parts_->kept.shelf(), is_looking_back(), now);
}

Duration Engine::age_of(WallTime date, Now now) const {
    return age_by_fastest_clock(date, parts_->core, parts_->links, now);
}

LeavingBatches Engine::take_leaving(bool retains) {
    return parts_->deliverer.history().take_leaving(retains);
}

// Of what this host was spared, or was not running for, others have the default lifetime's worth.
Duration Engine::reach_back(Duration since, const ReplayFilter& filter, Now now) const {
    const Deliveries& history = parts_->deliverer.history();
    const bool is_spared =
        parts_->core.is_auto_leaf || parts_->route_table.is_in_use(now.monotonic);
    const Instant had_all_since = is_spared ? now.monotonic : history.started();
    const Instant from =
        std::max(now.monotonic - since, had_all_since - parts_->core.config.flood.lifetime);
    return now.monotonic - std::min(now.monotonic, history.complete_since(from, filter));
}

std::optional<Bytes> Engine::export_batch(const crypto::Uid& uid) const {
    return parts_->deliverer.export_batch(uid);
}

std::unique_ptr<const OpenedBatch> Engine::open_batch(Bytes bytes,
                                                      const crypto::Verifier* verifier) const {
    return parts_->deliverer.open_batch(std::move(bytes), verifier);
}

std::unique_ptr<const OpenedBatch> Engine::reopen_batch(const crypto::Uid& uid, Bytes bytes,
                                                        const crypto::Verifier& verifier,
                                                        Now now) const {
    return parts_->deliverer.reopen_batch(uid, std::move(bytes), verifier, now.wall);
}

bool Engine::allows(const crypto::NodeId& host, std::string_view topic) const {
    return !parts_->keeping.refusal(host, topic);
}

bool Engine::allows_former(const crypto::NodeId& host, std::string_view topic, WallTime now) const {
    return parts_->keeping.allows_former(host, topic, now);
}

bool Engine::has_left() const { return parts_->departure.has_left(); }
std::map<std::string, std::size_t> Engine::unsent() const { return parts_->departure.unsent(); }
bool Engine::is_clock_skewed() const {
    return gossip::is_clock_skewed(parts_->core, parts_->links);
}
std::size_t Engine::link_count() const { return parts_->links.size(); }
std::size_t Engine::alive_count() const { return parts_->membership.alive_count(); }
const Counters& Engine::counters() const { return parts_->core.counters; }

Snapshot Engine::snapshot(Now now) const {
    const Parts& parts = *parts_;
    Snapshot result;
    result.self = parts.core.self_id;
    result.epoch = parts.core.epoch;
    result.counters = parts.core.counters;
    result.batches_stored = parts.store.size();
    result.bytes_stored = parts.store.bytes();
    result.streams = parts.streams.size();
    result.dedup_entries = parts.intake.dedup().size();
    result.verifications_pending = parts.desk.pending();
    result.clock_offset_ms = parts.links.clock_offset_ms();
    result.candidates = parts.overlay.snapshot(now.monotonic);
    result.kept = parts.kept.use(now);
    result.waiting = parts.gate.snapshot(now.monotonic);
    result.delivery.auto_leaf = parts.auto_leaf.snapshot(now.monotonic);
    result.delivery.losses = parts.gaps.losses(now.monotonic);
    result.refused_hosts = parts.refused_hosts.running(now.monotonic);
    result.delivery.slow_hosts = parts.throttle.slow_hosts(now.monotonic);
    result.delivery.congested_for = parts.congestion.congested_for(now.monotonic);
    result.routing = parts.router.snapshot(now);
    result.scan = parts.scan.snapshot(now.monotonic);

    Ways ways(parts.membership);
    MemberSnapshot self;
    self.id = parts.core.self_id;
    self.is_self = true;
    self.state = parts.departure.is_asked() ? MemberState::left : MemberState::alive;
    self.name = parts.membership.own().says().name;
    self.addresses = ways.to_self();
    self.tags = parts.membership.own().says().tags;
    self.software = parts.membership.own().says().software;
    self.is_leaf = parts.core.is_leaf();
    self.is_auto_leaf = parts.core.is_auto_leaf;
    self.epoch = parts.core.epoch;
    self.version = parts.membership.own().version();
    self.age = now.monotonic - parts.membership.own().started();
    result.members.push_back(std::move(self));
    for (const auto& [id, member] : parts.membership.all())
        if (!parts.keeping.is_hidden(member))
            result.members.push_back(snapshot_of(member, parts.links, ways, now.monotonic));
    std::sort(result.members.begin() + 1, result.members.end(), [](const auto& a, const auto& b) {
        return std::tie(a.name, a.id) < std::tie(b.name, b.id);
    });
    parts.links.for_each([&](const Link& link) {
        if (parts.core.is_leaf() && !link.is_leaf()) result.delivery.hubs.push_back(link.id());
        LinkSnapshot snapshot = link.snapshot(now.monotonic);
        snapshot.is_behind_nat = parts.overlay.is_behind_nat(link);
        if (const Interface* interface = parts.paths.interface_with(snapshot.local))
            snapshot.interface = interface->name;
        if (const Member* member = parts.membership.find(link.id()))
            snapshot.name = member->presence().name;
        result.links.push_back(std::move(snapshot));
    });
    std::sort(result.links.begin(), result.links.end(), [](const auto& a, const auto& b) {
        return std::tie(a.name, a.id) < std::tie(b.name, b.id);
    });
    return result;
}

DiscoverySnapshot Engine::discovery(Now now) const {
    const Parts& parts = *parts_;
    DiscoverySnapshot result;
    result.ears = parts.beacons.ears(now.monotonic);
    for (HeardSnapshot& heard : parts.beacons.heard(now.monotonic)) {
        if (result.heard.size() == DiscoverySnapshot::kHeardShown) break;
        const Member* member = parts.membership.find(heard.id);
        // What it said before it was lost does not show that it still speaks.
        const bool is_lost = member != nullptr && member->state != MemberState::alive &&
                             heard.age >= now.monotonic - member->since;
        if (is_lost) continue;
        heard.is_linked = parts.links.find(heard.id) != nullptr;
        heard.is_alive = member != nullptr && member->state == MemberState::alive;
        result.heard.push_back(heard);
    }
    parts.links.for_each([&](const Link& link) {
        const Interface* interface = parts.beacons.interface_of(link.at());
        result.neighbours.push_back({link.at(), interface == nullptr ? 0 : interface->index,
                                     now.monotonic - link.opened_at, link.at() != link.origin()});
    });
    result.wrong_network = turned_away(parts.core.sightings.wrong_network, now.monotonic);
    result.wrong_secret = turned_away(parts.core.sightings.wrong_secret, now.monotonic);
    result.wrong_clock = turned_away(parts.core.sightings.wrong_clock, now.monotonic);
    result.no_common_codec = turned_away(parts.core.sightings.no_common_codec, now.monotonic);
    return result;
}

void Engine::check_invariants() const {
    parts_->intake.check_invariants();
    parts_->fetch.check_invariants();
}

// ---- who belongs --------------------------------------------------------------------------------

std::optional<Refusal> Engine::decide(const Order& order, Now now, std::string_view user) {
    parts_->is_due_now = true;
    parts_->departure.note_statement(now.monotonic);
    if (const auto* change = std::get_if<ChangeSecret>(&order))
        return parts_->secrets.decide(*change, now, user);
    return parts_->keeping.decide(order, now, user);
}

void Engine::set_keeper(const crypto::Signer& keeper, Now now) {
    parts_->is_due_now = true;
    parts_->keeping.set_keeper(keeper, now);
}

bool Engine::follow_keeper(const crypto::NodeId& keeper, Now now) {
    parts_->is_due_now = true;
    return parts_->keeping.follow(keeper, now);
}

void Engine::set_pass(Bytes pass, Now now) {
    parts_->is_due_now = true;
    parts_->keeping.set_pass(std::move(pass), now);
}

KeepingSnapshot Engine::keeping() const {
    KeepingSnapshot snapshot = parts_->keeping.snapshot();
    parts_->secrets.describe(snapshot);
    snapshot.has_compared = parts_->sync.has_compared();
    return snapshot;
}

Bytes Engine::save_decisions() const { return parts_->keeping.save(); }
bool Engine::take_decisions_changed(bool is_awaited) {
    return parts_->keeping.take_changed(is_awaited);
}

// ---- members that are gone for good -------------------------------------------------------------

bool Engine::forget(const crypto::NodeId& member, Now now) {
    parts_->begin(now);
    parts_->is_due_now = true;
    if (member == parts_->core.self_id) return false;
    parts_->sync.hurry();
    if (parts_->membership.find(member) != nullptr) return parts_->forgetting.forget(member, 0);
    // An epoch is the time of a start, so any later start of that host outweighs this.
    parts_->forgetting.forget_absent(member, now.wall.ms, 0);
    return true;
}

bool Engine::take_forgotten_changed() { return parts_->forgetting.take_changed(); }

RollNews Engine::take_roll_news() { return std::exchange(parts_->roll_news, {}); }

void Engine::tell_roll(const crypto::NodeId& neighbour, std::vector<Bytes> parts) {
    Link* const link = parts_->links.find(neighbour);
    if (link == nullptr || parts.empty()) return;
    for (Bytes& part : parts) link->queue_extra(wire::Extra::roll, std::move(part));
    parts_->is_due_now = true;
    parts_->is_deadline_known = false;
}

// ---- values -------------------------------------------------------------------------------------

std::optional<Refusal> Engine::set_value(const ValueOrder& order, Now now) {
    if (parts_->departure.is_asked()) return refusals::kLeaving;
    parts_->is_due_now = true;
    parts_->watch_clock(now);  // or it would seem to be of the time before a step
    parts_->departure.note_statement(now.monotonic);
    return parts_->board.set(order, now);
}

std::optional<Refusal> Engine::unset_value(const std::string& key, Now now) {
    if (parts_->departure.is_asked()) return refusals::kLeaving;
    parts_->is_due_now = true;
    parts_->watch_clock(now);
    parts_->departure.note_statement(now.monotonic);
    return parts_->board.unset(key, now);
}

bool Engine::has_used_key(const crypto::NodeId& host, const std::string& key) const {
    return parts_->board.has_record(host, key);
}

// Who was forgotten says nothing any more, and what a program held ends with its host.
std::vector<const Value*> Engine::values(Now now, const std::string* key) const {
    std::vector<const Value*> result =
        key == nullptr ? parts_->board.list(now) : parts_->board.list(*key, now);
    std::erase_if(result, [&](const Value* value) {
        if (value->host == parts_->core.self_id) return false;
        const Member* member = parts_->membership.find(value->host);
        return member == nullptr || member->is_forgotten || (value->is_held && member->is_gone());
    });
    return result;
}

Bytes Engine::save_values() const { return parts_->board.save(); }
bool Engine::take_values_changed(bool is_awaited) { return parts_->board.take_changed(is_awaited); }

// ---- kept messages ------------------------------------------------------------------------------

KeptRecords Engine::take_kept_records() { return parts_->kept.take_new_records(); }
void Engine::take_back_kept() { parts_->kept.take_back(); }
KeptRecords Engine::kept_records() const { return parts_->kept.shelf().records(); }
std::size_t Engine::kept_record_bytes() const { return parts_->kept.shelf().record_bytes(); }

std::vector<ListedKept> Engine::kept(Now now) const {
    std::vector<ListedKept> all = parts_->kept.list(now);
    for (ListedKept& one : all)
        if (one.message->letter.is_sealed && !one.message->letter.headers.empty())
            one.open_headers = [this, message = one.message] {
                Bytes headers;
                return parts_->kept.open(*message, &headers) ? headers : Bytes();
            };
    return all;
}

KeptReceipt Engine::receipt_of(const crypto::NodeId& host) const {
    return parts_->kept.receipt_of(host);
}

bool Engine::opens_shared_keys(const crypto::NodeId& host) const {
    const Member* const member = parts_->membership.find(host);
    return host == parts_->core.self_id ||
           (member != nullptr && !member->is_gone() && member->has_feature(kFeatureSharedKeys));
}

std::optional<Bytes> Engine::open_kept(const KeptMessage& message) const {
    return parts_->kept.open(message);
}

std::optional<Refusal> Engine::withdraw(const crypto::Uid& kept, Now now) {
    if (parts_->departure.is_asked()) return refusals::kLeaving;
    parts_->is_due_now = true;
    parts_->departure.note_statement(now.monotonic);
    return parts_->kept.withdraw(kept, now);
}

bool Engine::is_dismissed(const crypto::NodeId& host) const {
    const Member* member = parts_->membership.find(host);
    return parts_->keeping.is_out(host) ||
           (member != nullptr ? member->is_forgotten : parts_->forgetting.is_forgotten(host));
}

bool Engine::is_unlisted(const crypto::NodeId& host) const {
    if (is_dismissed(host)) return true;
    if (const Member* member = parts_->membership.find(host))
        return parts_->keeping.is_hidden(*member);
    // Who came with a passing invitation is not expected back.
    const Decisions& decisions = parts_->keeping.decisions();
    const SignedDecision* const admission = decisions.admission_of(host);
    if (admission == nullptr || admission->says.about != About::admission) return false;
    const SignedDecision* const invitation =
        decisions.find(About::invitation, subject_of(invitation_of(admission->says)));
    return invitation != nullptr && invitation->says.is_passing;
}

// ---- over a restart -----------------------------------------------------------------------------

std::optional<Patch> Engine::take_questions_patch() {
    return parts_->deliverer.questions().take_patch();
}

bool Engine::needs_questions_after_stop(Now now) const {
    return now.wall.ms <= parts_->deliverer.repeats_until_ms();
}

Bytes Engine::save_members(Now) const {
    SavedState state;
    state.members = parts_->overlay.remembered();
    return encode_state(state);
}

Bytes Engine::save(Now) const {
    SavedState state;
    state.members = parts_->overlay.remembered();
    state.has_streams = true;
    state.repeats_until_ms = parts_->deliverer.repeats_until_ms();
    state.is_clock_unchecked = !state.members.empty() && parts_->deliverer.is_clock_unchecked();
    const auto awaited = parts_->deliverer.history().awaited();
    for (const auto& [key, stream] : parts_->streams.all()) {
        StreamWindow settled = stream.settled;
        if (const auto found = awaited.find(key); found != awaited.end())
            for (const std::uint64_t seq : found->second) settled.settle(seq);
        state.streams.push_back({key, settled.complete_to(), settled.settled_ranges(SIZE_MAX)});
    }
    return encode_state(state);
}

Bytes Engine::save_progress(ByteView saved, Now now) const {
    return encode_progress(parts_->streams.progress(), saved, now);
}

Engine::SavedDeliveries Engine::save_deliveries(ByteView saved, Now now) const {
    PastDeliveries past = parts_->deliverer.history().save(now);
    past.epoch = parts_->core.epoch;
    past.unsent = encode_unsent(parts_->streams.progress(), now);
    SavedDeliveries files{encode_deliveries(past, saved), {}};
    files.topics = encode_delivered_topics(past, files.names);
    return files;
}

}  // namespace hearsay::gossip
