#include "daemon/node/parts.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <tuple>
#include <utility>
#include <variant>

#include "api/sync.h"
#include "base/insist.h"
#include "base/installation.h"
#include "config/keys.h"
#include "config/load.h"
#include "config/text/endpoint.h"
#include "config/validate.h"
#include "config/version.h"
#include "crypto/keeping.h"
#include "daemon/loop/memory_limit.h"
#include "daemon/messaging/hosts/labels.h"
#include "daemon/node/codec_plugins.h"
#include "daemon/node/delivery_findings.h"
#include "daemon/node/facts.h"
#include "daemon/node/findings.h"
#include "daemon/node/namesakes.h"
#include "daemon/node/node.h"
#include "daemon/state/keeper_key.h"
#include "os/socket_address.h"

namespace hearsay::host {
namespace {

using namespace std::chrono_literals;

crypto::ShortHashKey short_hash_key(crypto::Random& random) {
    crypto::ShortHashKey key;
    random.fill(key);
    return key;
}

// Of one turn; beyond it the loop gets to the sockets and clients first and comes back at once.
// With 16, and up to 32 batches in each, what others say takes 20 ms to pass a node that publishes
// all it can (16 daemons on 2 cores).
constexpr int kRoundsMax = 2;

// A signature that came with so many datagrams is checked before the next: the rest of its batch
// then need not be parked, and no worker has to be woken for a flood. It adds at most a third to
// the time that those datagrams take.
constexpr std::size_t kDatagramsPerCheck = 8;
// What has waited for a link's move arrives in a burst, which worker threads would reorder.
constexpr Duration kBurstAfterMove = 1s;

// The engine has left by then (gossip::Departure), unless the loop is starved.
constexpr Duration kLeaveTime = 2s;
// The sender of a remote command asks for its result every half second at the latest.
constexpr Duration kMoveDelay = 5s;
constexpr Duration kHouseInterval = 5s;
constexpr Duration kMembersSavedEvery = 30s;
constexpr Duration kRollSavedEvery = 1h;  // and with the members; only if it has changed

bool is_same(const gossip::Interface& a, const gossip::Interface& b) {
    return std::tie(a.index, a.name, a.address, a.prefix_size, a.is_multicast) ==
           std::tie(b.index, b.name, b.address, b.prefix_size, b.is_multicast);
}

// Looking for shared names costs a snapshot, and members may come in hundreds at once.
constexpr Duration kNamesPause = 500ms;
// A snapshot and the file `hosts` grow with the members, so the pause does too.
constexpr Duration kNamesPausePerMember = 25ms;
constexpr Duration kNamesPauseMax = 10s;

constexpr std::size_t kTagCountMax = 16;  // as the bound of node.tags in config/keys.cc

// The socket's folder comes first, because systemd empties /dev/shm of the service's files when it
// stops (RemoveIPC=).
std::vector<std::string> memory_folders(const config::Api& api) {
    return {std::filesystem::path(api.socket).parent_path(), "/dev/shm"};
}

// These concern only the sockets and the log, so no program is told.
bool is_about_paths(gossip::EventKind kind) {
    return kind == gossip::EventKind::link_moved || kind == gossip::EventKind::offload_failed;
}

bool changes_names(gossip::EventKind kind) {
    using gossip::EventKind;
    return kind == EventKind::member_joined || kind == EventKind::member_updated ||
           kind == EventKind::member_failed || kind == EventKind::member_left ||
           kind == EventKind::member_recalled || kind == EventKind::admitted ||
           kind == EventKind::banned;
}

}  // namespace

Node::Parts::Parts(Node& owner, Loop& the_loop, const config::Config& initial, std::string file)
    : node(owner),
      loop(the_loop),
      config(initial),
      config_file(std::move(file)),
      log(config.log.level),
      state(loop, config, log),
      signer(state.identity()),
      codecs(make_codecs(config.wire, log)),
      sockets(loop, config.listen, short_hash_key(random),
              [this](const Endpoint& from, ByteView datagram) { handle_datagram(from, datagram); }),
      interface_watch(loop,
                      [this](const GoneInterfaces& gone) {
                          sockets.forget_interfaces(gone);
                          read_interfaces();
                      }),
      seeds(
          loop, log, [this](const Endpoint& at) { add_candidate(at, gossip::LearntFrom::seed); },
          [this](const std::vector<Endpoint>& at) { return is_linked_at(at); }),
      joined_seeds(state.seeds()),
      connects(loop),
      name(node_name(config)),
      persistent_tags(state.tags()),
      tags(starting_tags()),
      network(state.network()),
      turn_end(loop, [this] { end_turn(); }),
      engine_timer(loop, [this] { handle_due(); }),
      house_timer(loop, [this] { keep_house(); }),
      leave_timer(loop, [this] { finish_leaving(); }),
      move_timer(loop, [this] { begin_move(); }),
      names_timer(loop, [this] {
          tell_shared_names();
          if (engine && network) save_roll();
      }) {}

// ---- one turn: inputs into the engine, its outputs into the world -------------------------------

void Node::Parts::handle_datagram(const Endpoint& from, ByteView datagram) {
    if (!engine) return;
    act(engine->handle_datagram(from, datagram, Loop::both(), sockets.receiving_at()));
    if (++datagrams % kDatagramsPerCheck == 0 && jobs.size() == 1)
        handle_verdicts(pool->submit(jobs));
}

void Node::Parts::handle_verdicts(std::span<const Verdict> verdicts) {
    if (!engine) return;
    const Now now = Loop::both();
    for (const Verdict& verdict : verdicts)
        act(engine->handle_verified(verdict.ticket, verdict.is_valid, now));
}

void Node::Parts::handle_due() {
    const Instant now = Loop::now();
    lag.record(now, std::max(now - armed_for, Duration{}));
    touch();
}

// The outputs are views into the engine, which must not be changed before all are used: what a
// callback wants of the node waits for a later turn.
void Node::Parts::act(const gossip::Outputs& outputs) {
    INSIST(!is_acting);
    is_acting = true;
    if (!outputs.deliveries.empty()) write_kept();  // that they were delivered, before they are
    write_questions();
    for (const auto& transmit : outputs.transmits) sockets.send(transmit);
    for (auto& job : outputs.verifications) jobs.push_back(std::move(job));
    for (auto rest = outputs.deliveries; node.on_delivery && !rest.empty();) {
        const auto run = gossip::DeliveryRun::first_of(rest);
        node.on_delivery(run);
        rest = rest.subspan(run.size());
    }
    for (const auto& event : outputs.events) {
        handle_event(event);
        if (node.on_event && !is_about_paths(event.kind)) node.on_event(event);
    }
    is_acting = false;
    may_have_room = true;
    touch();
}

void Node::Parts::end_turn() {
    published_at.reset();
    datagrams = 0;
    if (!std::exchange(is_dirty, false)) return;
    if (engine) run_engine();
    sockets.flush();
    if (engine) arm_timer();
}

void Node::Parts::run_engine() {
    exchange_rolls();
    int rounds = 0;
    while (rounds < kRoundsMax && run_round()) ++rounds;
    if (rounds == kRoundsMax) next_due = Instant{};
    is_dirty = false;
    // Not before the engine has done something since: or asking would go round in circles.
    if (was_busy && may_have_room) {
        was_busy = false;
        loop.post([this, is_alive = std::weak_ptr(alive)] {
            if (!is_alive.expired() && node.on_room) node.on_room();
        });
    }
    save_changes();
    if (engine->take_forgotten_changed()) note_names();
    if (leaving != Leaving::no && engine->has_left()) leave_timer.start_at(Instant{});
}

// Whether there was anything to do.
bool Node::Parts::run_round() {
    const bool has_jobs = !jobs.empty();
    if (has_jobs) handle_verdicts(pool->submit(jobs));
    const Now now = Loop::both();
    next_due = engine->next_deadline();
    if (!next_due || *next_due > now.monotonic) return has_jobs;
    act(engine->handle_timeout(now));
    follow_secrets();
    return true;
}

// A timer that is set for earlier stays: most deadlines move back before they come, and one turn
// for nothing costs less than setting the timer in every turn.
void Node::Parts::arm_timer() {
    if (!next_due || (engine_timer.due() && *engine_timer.due() <= *next_due)) return;
    armed_for = std::max(*next_due, Loop::now());
    engine_timer.start_at(*next_due);
}

// ---- start, leaving and stop; what is saved -----------------------------------------------------

// Precondition: network is set, and no engine is there.
void Node::Parts::start_engine(bool is_joining) {
    StateFolder::Saved saved = state.take_saved();
    gossip::EngineSetup setup;
    setup.config = config.gossip();
    setup.network = network->clone();
    setup.signer = &signer;
    setup.sealer = &sealer;
    if (crypto::AesGcmSealer::is_available()) setup.aes_sealer = &aes_sealer;
    setup.codecs = &codecs;
    keeper.reset();
    if (auto seed = state.keeper(network->id)) keeper = std::make_unique<Keeper>(std::move(*seed));
    setup.keeping = {keeper ? &keeper->signer : nullptr,
                     crypto::node_id_from_text(config.network.keeper), state.pass(),
                     state.decisions()};
    setup.values = state.values();
    kept_file = std::make_unique<KeptFile>(loop, log, state.kept_file(), network->id);
    kept_file->needed = [this] { return engine->kept_records(); };
    KeptFile::Found found = kept_file->read();
    setup.kept = std::move(found.records);
    // A power cut can take the end of the file without a trace.
    setup.has_lost_kept = found.is_damaged || saved.was_cut_off;
    saved_roll = state.hosts();
    roll = Roll(saved_roll);
    is_nobody_offline = false;
    setup.roll_since_day = roll.last_day();
    setup.last_seen_hosts = roll.last_seen();
    // A network begins on the host with its admin key, so any other has got its token from a host.
    const config::Discovery& discovery = config.discovery;
    const bool searches = discovery.beacon || !discovery.scan.empty();
    // An open network needs no token, so this host may be its first.
    const bool has_got_token =
        !network->is_open && (is_joining || (saved.is_first_start && searches));
    const bool is_new = has_got_token || (!joined_seeds.empty() && !state.has_met_hosts());
    setup.expects_others = !keeper && (is_new || !discovery.seeds.empty());
    name = node_name(config);
    setup.self = {name, tags, software_name(), sockets.port()};
    setup.receive_buffer = sockets.receive_buffer();
    setup.saved = std::move(saved.bytes);
    setup.saved_deliveries = std::move(saved.deliveries);
    setup.saved_topics = std::move(saved.topics);
    setup.saved_progress = std::move(saved.progress);
    questions_file.emplace(memory_folders(config.api),
                           "hearsay-" + crypto::short_text(signer.id()) + ".requests");
    setup.questions = questions_file->take_former();
    setup.is_first_start = saved.is_first_start;
    setup.epoch = state.next_epoch(Loop::wall());
    setup.last_epoch = state.last_epoch();

    pool = std::make_unique<VerifyPool>(
        loop, verifier, config.limits.workers,
        [this](std::span<const Verdict> verdicts) { handle_verdicts(verdicts); });
    engine = std::make_unique<gossip::Engine>(std::move(setup), Loop::both());
    write_questions();
    engine->set_readers(readers, Loop::both());
    engine->require_signed_questions(needs_signed_questions);
    state.write_aside(true);
    alone_since = Loop::now();
    log.info("", "in the network " + network->name + " as " + name + " (" +
                     crypto::short_text(signer.id()) + ")");
    read_interfaces();
    set_seeds(true);
    touch();
}

void Node::Parts::begin_leaving(bool is_for_good) {
    const bool is_under_way = leaving != Leaving::no;
    // A stop while leaving a network makes it for good, but keeps what that has decided to
    // forget forgotten: then no network is set.
    if (!is_under_way || is_for_good) leaving = is_for_good ? Leaving::for_good : Leaving::network;
    if (is_under_way) return;
    if (!engine) return leave_timer.start_at(Instant{});
    engine->leave(!seeds.is_empty());
    leave_timer.start_in(kLeaveTime);
    touch();
}

void Node::Parts::finish_leaving() {
    sockets.flush();
    seeds.clear();
    if (const std::string unsent = engine ? unsent_text(engine->unsent()) : ""; !unsent.empty())
        log.warning("", unsent);
    if (engine && network) {
        if (leaving == Leaving::for_good && node.on_last_turn) node.on_last_turn();
        const Now now = Loop::both();
        const Bytes settled = engine->save(now);
        if (state.save_settled(settled)) {
            const auto [names, topics] = engine->save_deliveries(settled, now);
            state.save_deliveries(names, topics);
            state.save_progress(engine->save_progress(settled, now));
            if (!engine->needs_questions_after_stop(now)) questions_file->remove();
        }
        state.save_members(engine->save_members(now));
        state.save_decisions(engine->save_decisions());
        state.save_values(engine->save_values());
        write_kept();
        save_roll();
        if (kept_file) kept_file->save_now();
    }
    if (engine && !network) questions_file->remove();
    questions_file.reset();
    state.write_aside(false);
    kept_file.reset();
    engine_timer.stop();
    jobs.clear();
    pool.reset();
    engine.reset();
    names_timer.stop();
    names_told.clear();
    sockets.set_interfaces(interfaces, false);
    if (node.on_left)
        node.on_left(leaving == Leaving::for_good ? refusals::kLeaving : refusals::kLeavingNetwork);
    if (std::exchange(leaving, Leaving::no) == Leaving::for_good) return loop.stop();
    if (move) finish_move();
}

void Node::Parts::save_members() {
    are_members_dirty = false;
    members_saved = Loop::now();
    state.save_members(engine->save_members(Loop::both()));
    save_roll();
}

void Node::Parts::save_changes(std::string_view awaited_file) {
    if (engine->take_decisions_changed(awaited_file == "decisions") && network)
        state.save_decisions(engine->save_decisions());
    write_kept();
    if (engine->take_values_changed(awaited_file == "values") && network)
        state.patch_values(engine->save_values());
}

void Node::Parts::write_kept() {
    const gossip::KeptRecords records = engine->take_kept_records();
    if (!records.empty() && kept_file) kept_file->append(records);
}

void Node::Parts::write_questions() {
    if (const auto patch = engine->take_questions_patch())
        questions_file->write(patch->offset, patch->bytes);
}

gossip::Snapshot Node::Parts::call_roll() {
    gossip::Snapshot members = engine->snapshot(Loop::both());
    const gossip::KeepingSnapshot keeping = engine->keeping();
    std::set<crypto::NodeId> name_owners;
    for (const gossip::KeepingSnapshot::Host& host : keeping.hosts)
        if (host.is_confirmed) name_owners.insert(host.id);
    roll.note(
        members, [&](const crypto::NodeId& id) { return engine->is_unlisted(id); }, Loop::wall(),
        mere_namesakes(members, keeping), name_owners);
    // Hosts that stop together see each other leave, and neither has gone on without the other.
    const bool has_outlived_others =
        leaving == Leaving::no && engine->sync().members == gossip::SyncStage::current;
    roll.set_alone(engine->alive_count() == 1 && (roll.is_alone() || has_outlived_others ||
                                                  Loop::now() >= alone_since + api::kSyncPatience));
    return roll.with_absent(std::move(members));
}

void Node::Parts::save_roll() {
    roll_saved = Loop::now();
    call_roll();
    Bytes bytes = roll.encode();
    if (bytes == saved_roll || move) return;
    state.save_hosts(bytes);
    saved_roll = std::move(bytes);
}

void Node::Parts::exchange_rolls() {
    const gossip::RollNews news = engine->take_roll_news();
    if (news.told.empty() && (news.wanted.empty() || is_nobody_offline)) return;
    const gossip::Snapshot members = call_roll();
    is_nobody_offline = news.told.empty() && roll.offline_since(0, members).empty();
    for (const auto& [neighbour, day] : news.wanted)
        engine->tell_roll(neighbour, roll.offline_since(day, members));
    const auto is_unwanted = [&](const crypto::NodeId& id) {
        return id == members.self || engine->is_unlisted(id);
    };
    for (const Bytes& part : news.told)
        are_members_dirty |= roll.learn(part, is_unwanted, Loop::wall());
}

void Node::Parts::keep_house() {
    house_timer.start_in(kHouseInterval);
    follow_name();
    log.tell_lost();
    const Instant now = Loop::now();
    if (engine && engine->alive_count() > 1) alone_since = now;
    if (engine && are_members_dirty && leaving == Leaving::no &&
        now - members_saved >= kMembersSavedEvery)
        save_members();
    state.look_for_room();
    if (has_network_sync_failed) await_network_sync();
    if (kept_file) {
        kept_file->keep_house(engine->kept_record_bytes());
        if (now - roll_saved >= kRollSavedEvery) save_roll();
    }
    if (engine) {
        streams_evicted.sample(engine->counters()[gossip::Counter::streams_evicted], now);
        kept_refused.sample(engine->counters()[gossip::Counter::refused_kept], now);
    }

    const std::uint64_t drops = sockets.counts().receive_dropped;
    if (drops > drops_known) {
        log.warning("drops", "the kernel dropped " + std::to_string(drops - drops_known) +
                                 " datagrams: the host is overloaded or listen.receive_buffer "
                                 "is too small");
        drops_seen = now;
    } else if (now - drops_seen > 1min) {
        drops_before = drops;
    }
    drops_known = drops;
}

// ---- networks and tokens ------------------------------------------------------------------------

// Stores the network, then starts to gossip in it.
std::optional<Refusal> Node::Parts::enter(crypto::Network entered) {
    if (leaving != Leaving::no) return refusals::kLeavingNetwork;
    if (network) return refusals::kAlreadyInNetwork;
    if (!state.save_network(entered)) return refusals::kCannotWriteState;
    network = std::move(entered);
    start_engine(true);
    return std::nullopt;
}

void Node::Parts::quit_network() {
    log.info("", "leaving the network " + network->name);
    // Or it would take them over from its neighbours, if it joins again.
    std::vector<std::string> own_keys;
    for (const gossip::Value* value : node.values())
        if (value->host == signer.id()) own_keys.push_back(value->key);
    for (const std::string& key : own_keys) node.unset_value(key);
    network.reset();
    kept_file.reset();
    begin_leaving(false);
}

// From here on a restart ends in the next network, and nothing in the old one can prevent that.
std::optional<Refusal> Node::Parts::plan_move(crypto::Token next,
                                              const std::vector<config::HostPort>& more_seeds) {
    if (leaving != Leaving::no) return refusals::kLeavingNetwork;
    // This file does not name its network, so a restart would take it into the next.
    state.forget_hosts();
    saved_roll.clear();
    const auto& invitation = next.invitation;
    if ((invitation && !state.save_pass(pass_by(*invitation, next.network.id))) ||
        !state.save_network(next.network))
        return refusals::kCannotWriteState;
    if (!more_seeds.empty()) state.save_seeds(joined_seeds = more_seeds);
    move = Move{std::move(next.network),
                invitation ? std::optional(invitation->keeper) : std::nullopt};
    move_timer.start_in(kMoveDelay);
    return std::nullopt;
}

void Node::Parts::begin_move() {
    move_timer.stop();
    for (const gossip::MemberSnapshot& member : engine->snapshot(Loop::both()).members)
        if (!member.is_self && !member.is_gone() && !member.addresses.empty())
            move->members.push_back(member.addresses.front());
    state.forget_history();
    quit_network();
}

void Node::Parts::finish_move() {
    Move next = *std::exchange(move, std::nullopt);
    network = std::move(next.network);
    if (!trust.changed_by.empty())
        node.set_trust({trust.is_pinned, {}});  // root has chosen this one
    start_engine(true);
    if (next.keeper) engine->follow_keeper(*next.keeper, Loop::both());
    for (const Endpoint& at : next.members) add_candidate(at, gossip::LearntFrom::remembered);
}

bool Node::Parts::set_secrets(crypto::Network changed) {
    if (!move && !state.save_network(changed)) return false;
    network = std::move(changed);
    engine->set_network(*network);
    engine->set_network_synced(false, Loop::both());
    await_network_sync();
    touch();
    return true;
}

// A failed write is repeated, but nobody is told when it succeeds. So keep_house() asks again.
void Node::Parts::await_network_sync() {
    has_network_sync_failed = false;
    state.when_saved("network", [this, sync = ++network_syncs_awaited](const std::string& problem) {
        if (sync != network_syncs_awaited || !engine) return;
        has_network_sync_failed = !problem.empty();
        engine->set_network_synced(problem.empty(), Loop::both());
        touch();
    });
}

bool Node::Parts::follow_secrets() {
    auto decided = engine->take_network();
    if (!decided || !network) return true;
    if (!set_secrets(std::move(*decided))) return false;
    if (network->secrets.size() == 1)
        log.info("secret", "the keeper has changed the secret of the network");
    return true;
}

// Signs this host's key with that of the invitation, which is then forgotten: who steals the disk
// can invite nobody.
Bytes Node::Parts::pass_by(const crypto::Invitation& invitation,
                           const crypto::NetworkId& id) const {
    return gossip::make_pass(crypto::Ed25519Signer(invitation.seed), id, signer.id(),
                             node_name(config), Loop::wall().ms);
}

// ---- who belongs --------------------------------------------------------------------------------

// Why this host cannot decide who belongs.
std::optional<Refusal> Node::Parts::refuse_deciding() const {
    if (!engine || !network) return refusals::kNoNetwork;
    const gossip::KeepingSnapshot keeping = engine->keeping();
    if (keeping.is_keeper) return std::nullopt;
    return keeping.keeper ? refusals::kNotKeeper : refusals::kNoKeeper;
}

// First the key on disk: a network whose keeper was lost could never be mended.
std::optional<Refusal> Node::Parts::keep_network(crypto::Secret seed) {
    if (!state.save_keeper(network->id, seed)) return refusals::kCannotWriteState;
    keeper = std::make_unique<Keeper>(std::move(seed));
    if (engine) engine->set_keeper(keeper->signer, Loop::both());
    touch();
    return std::nullopt;
}

// ---- interfaces, seeds, connect -----------------------------------------------------------------

void Node::Parts::read_interfaces() {
    auto found = host::read_interfaces(config.discovery);
    const bool has_changed =
        !std::equal(found.begin(), found.end(), interfaces.begin(), interfaces.end(), is_same);
    interfaces = std::move(found);
    sockets.set_interfaces(interfaces, engine != nullptr);
    const std::string& problem = sockets.beacon_problem();
    if (std::exchange(beacon_problem_told, problem) != problem && !problem.empty())
        log.warning("beacon", problem);
    const auto missing = missing_interfaces(config.discovery);
    if (std::exchange(missing_told, missing) != missing)
        for (const std::string& one : missing)
            log.warning("interfaces",
                        "there is no interface " + one + ", which discovery.interfaces names");
    if (engine) act(engine->handle_interfaces(served_interfaces(), Loop::both()));
    if (has_changed) log.debug("interfaces", "the network interfaces have changed");
}

// Those this node can be reached at: what it is bound to, or all but loopback when that is
// everything; loopback too where the operator has chosen it for beacons. A node bound to nothing
// but loopback is in a network of one host: there it is reached at each address of 127.0.0.0/8,
// though the interface has only the first.
std::vector<gossip::Interface> Node::Parts::served_interfaces() const {
    const std::vector<Endpoint> bound = sockets.bound();
    const auto is_served = [&](const gossip::Interface& interface) {
        return std::any_of(bound.begin(), bound.end(), [&](const Endpoint& at) {
            if (!os::is_unspecified(at)) return interface.address.address == at.address;
            return !interface.address.is_loopback() || interface.is_multicast;
        });
    };
    std::vector<gossip::Interface> result;
    std::copy_if(interfaces.begin(), interfaces.end(), std::back_inserter(result), is_served);
    const bool is_one_host = std::all_of(bound.begin(), bound.end(),
                                         [](const Endpoint& at) { return at.is_loopback(); });
    if (is_one_host && result.empty())
        for (const Endpoint& at : bound) {
            gossip::Interface& interface = result.emplace_back();
            interface.name = "lo";
            interface.address = at.with_port(0);
            interface.prefix_size = 8;
        }
    return result;
}

void Node::Parts::set_seeds(bool tell_all) {
    if (!engine || leaving != Leaving::no) return;
    std::vector<config::HostPort> hosts = config.discovery.seeds;
    hosts.insert(hosts.end(), joined_seeds.begin(), joined_seeds.end());
    seeds.set(hosts, tell_all);
}

void Node::Parts::add_candidate(const Endpoint& at, gossip::LearntFrom source) {
    if (engine) act(engine->add_candidate(at, source, Loop::both()));
}

bool Node::Parts::is_linked_at(const std::vector<Endpoint>& addresses) const {
    if (!engine || engine->link_count() == 0) return false;
    const auto links = engine->snapshot(Loop::both()).links;
    return std::any_of(links.begin(), links.end(), [&](const gossip::LinkSnapshot& link) {
        return std::find(addresses.begin(), addresses.end(), link.at) != addresses.end();
    });
}

bool Node::Parts::is_own(const Endpoint& at) const {
    const std::vector<Endpoint> bound = sockets.bound();
    return std::any_of(bound.begin(), bound.end(), [&](const Endpoint& own) {
        if (own.port != at.port) return false;
        if (!os::is_unspecified(own)) return own.address == at.address;
        return std::any_of(interfaces.begin(), interfaces.end(), [&](const auto& interface) {
            // A link-local one may be another host's on another interface.
            return interface.address.address == at.address &&
                   (at.scope == 0 || at.scope == interface.index);
        });
    });
}

// ---- tags, pings, names -------------------------------------------------------------------------

config::Loaded Node::Parts::load_config() const {
    const bool is_default = config_file == Installation::current().config_file();
    return config::load_files(config_file,
                              is_default ? config::MainFile::optional : config::MainFile::required);
}

// The configuration may have gained tags since the persistent ones were set.
std::vector<config::Tag> Node::Parts::starting_tags() {
    std::vector<config::Tag> merged = config.node.tags;
    for (const config::Tag& tag : persistent_tags) {
        std::vector<config::Tag> more = merged;
        const auto known = std::ranges::find(more, tag.key, &config::Tag::key);
        (known == more.end() ? more.emplace_back() : *known) = tag;
        if (more.size() <= kTagCountMax && config::size_of(more) <= config::kTagsSizeMax)
            merged = std::move(more);
        else
            log.warning("", "the persistent tag " + tag.key +
                                " is not set: there is no room for it beside node.tags");
    }
    return merged;
}

bool Node::Parts::follow_name() {
    std::string found = node_name(config);
    if (found == name) return false;
    log.info("name", "this host is called " + found + ", and was " + name);
    name = std::move(found);
    if (engine) {
        engine->set_name(name);
        touch();
    }
    return true;
}

void Node::Parts::note_names() {
    if (names_timer.due()) return;
    const auto members = static_cast<int>(engine->alive_count());
    names_timer.start_in(std::clamp(kNamesPausePerMember * members, kNamesPause, kNamesPauseMax));
}

// Each name once, until nobody shares it any more.
void Node::Parts::tell_shared_names() {
    if (!engine) return;
    std::set<std::string> shared;
    for (const SharedName& found : find_shared_names(engine->snapshot(Loop::both()))) {
        shared.insert(found.name);
        if (names_told.contains(found.name)) continue;
        gossip::Event event;
        event.kind = gossip::EventKind::duplicate_name;
        event.member = found.members.back();
        event.other = found.members.front();
        event.name = found.name;
        event.text = std::to_string(found.members.size()) + " members are called " + found.name;
        handle_event(event);
        if (node.on_event) node.on_event(event);
    }
    names_told = std::move(shared);
}

// ---- what the engine tells, as log lines --------------------------------------------------------

void Node::Parts::handle_event(const gossip::Event& event) {
    using gossip::EventKind;
    const std::string_view cause = gossip::name_of(event.kind);
    const auto why = [&] { return event.text.empty() ? "" : ": " + event.text; };
    // A name is what its owner says it is: the key is what counts.
    const auto member = [&] {
        const std::string key = crypto::short_text(event.member);
        return event.name.empty() ? key : event.name + " (" + key + ")";
    };
    // Only the keeper key and invitations cause decisions, so each one is logged.
    const auto log_decision = [&](const std::string& text) {
        log.audit(text + (event.user.empty() ? "" : " (by the keeper's user " + event.user + ")"));
    };
    if (changes_names(event.kind)) {
        note_names();
        is_nobody_offline &= event.kind == EventKind::member_joined;
    }
    switch (event.kind) {
        case EventKind::accepted:
        case EventKind::pinged:
        case EventKind::value_changed:
        case EventKind::member_recalled:
        case EventKind::requests_missed:
        case EventKind::sync_changed:
            return;
        case EventKind::member_joined:
            are_members_dirty = true;
            return log.info_lazily(cause, [&] { return member() + " has joined"; });
        case EventKind::member_updated:
            are_members_dirty = true;
            if (!event.text.empty()) return log.info(cause, event.text);
            return log.debug(cause, crypto::short_text(event.member) + " has changed");
        case EventKind::member_suspected:
            return log.debug(cause, crypto::short_text(event.member) + " is suspected by " +
                                        crypto::short_text(event.other) + why());
        case EventKind::member_failed:
            are_members_dirty = true;
            return log.info_lazily(cause, [&] { return member() + " has failed" + why(); });
        case EventKind::member_left:
            are_members_dirty = true;
            return log.info_lazily(cause, [&] { return member() + " has left"; });
        case EventKind::link_up:
            return log.info(cause, "linked with " + crypto::short_text(event.member) + " at " +
                                       config::to_text(event.at));
        case EventKind::link_moved:
            pool->keep_order_until(Loop::now() + kBurstAfterMove);
            return log.info(cause, "the link with " + crypto::short_text(event.member) +
                                       " has moved to " + config::to_text(event.at));
        case EventKind::offload_failed:
            if (!sockets.sends_together()) return;
            sockets.stop_sending_together();
            offload_lost_to = event.at;
            return log.warning(cause, sentence_of(offload_finding(event.at)));
        case EventKind::link_lost:
            return log.info(cause,
                            "lost the link with " + crypto::short_text(event.member) + why());
        case EventKind::duplicate_identity:
            // Not every sign of it says where.
            has_duplicate = true;
            if (event.at.is_dialable()) duplicate_at = event.at;
            duplicate_seen = Loop::now();
            return log.error(
                cause, sentence_of(duplicate_finding(duplicate_at, {}, config.node.state_dir)));
        case EventKind::equivocation:
            return log.warning(cause, member() + " signed two different batches with one number");
        case EventKind::clock_skew:
            return log.warning(cause, "this host's clock is far from its neighbours'" + why());
        case EventKind::duplicate_name:
            return log.warning(cause, event.text + ", among them " + member());
        case EventKind::banned:
            return log_decision(member() + " was put out of the network");
        case EventKind::admitted:
            return log_decision(member() + " was let into the network");
        case EventKind::value_restored:
            return log.warning(cause,
                               "the state directory is older than what this host has set (a "
                               "backup?): the newer value of " +
                                   event.text + " is restored from its neighbours");
        case EventKind::withdrawn:
            return log.info(cause, "the kept message " + crypto::to_hex(event.id.uid.view()) +
                                       " of " + member() + " has ended early");
        case EventKind::decided:
            return log_decision("the keeper has decided" +
                                (event.member.is_zero() ? "" : " for " + member()) + why());
        case EventKind::overruled:  // each one: only a keeper can cause it
            return log.warning("", "keepers have decided apart about " + member() + why());
        case EventKind::messages_missed: {
            const std::string text = "from " + member() + ", " + loss_text(event.missed);
            return event.missed.was_offline ? log.info("missed_offline", text)
                                            : log.warning(cause, text);
        }
        case EventKind::slow_link:
            return log.warning(cause, "slow link with " + crypto::short_text(event.member) + why());
    }
}

}  // namespace hearsay::host
