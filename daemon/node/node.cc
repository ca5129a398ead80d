#include "daemon/node/node.h"

#include <unistd.h>

#include <algorithm>
#include <tuple>
#include <utility>
#include <variant>

#include "base/insist.h"
#include "base/installation.h"
#include "config/keys.h"
#include "config/load.h"
#include "config/text/endpoint.h"
#include "config/text/escape.h"
#include "config/text/hint.h"
#include "config/validate.h"
#include "config/version.h"
#include "crypto/keeping.h"
#include "daemon/loop/memory_limit.h"
#include "daemon/messaging/hosts/draining.h"
#include "daemon/messaging/hosts/labels.h"
#include "daemon/node/codec_plugins.h"
#include "daemon/node/facts.h"
#include "daemon/node/findings.h"
#include "daemon/node/parts.h"
#include "daemon/state/keeper_key.h"
#include "os/socket_address.h"

namespace hearsay::host {
namespace {

gossip::MemberSnapshot self_snapshot(const config::Config& config,
                                     const std::vector<config::Tag>& tags,
                                     const crypto::NodeId& id) {
    gossip::MemberSnapshot self;
    self.id = id;
    self.is_self = true;
    self.name = node_name(config);
    self.tags = tags;
    self.software = software_name();
    return self;
}

// While both are there, either finds a new sign of the other about once a minute.
constexpr Duration kDuplicateShown = std::chrono::minutes(3);

void copy_key(const config::Key& key, config::Config& from, config::Config& to) {
    const config::Field source = key.field(from);
    const config::Field target = key.field(to);
    std::visit([&](auto* value) { *std::get<decltype(value)>(target) = *value; }, source);
}

}  // namespace

Node::Node(Loop& loop, const config::Config& config, std::string config_file)
    : parts_(std::make_unique<Parts>(*this, loop, config, std::move(config_file))) {
    Parts& p = *parts_;
    p.sockets.on_too_large = [&p](const Endpoint& to, std::size_t size) {
        if (p.engine) p.engine->handle_refused_size(to, size, Loop::both());
    };
    if (p.network) {
        p.start_engine();
    } else {
        p.log.info("", refusals::kNoNetwork.text(config::hint::sudo()));
        p.read_interfaces();
    }
    p.keep_house();
}

Node::~Node() = default;

std::optional<Refusal> Node::publish(std::string_view topic, ByteView payload,
                                     const gossip::PublishOptions& options,
                                     gossip::PublishTicket& ticket) {
    Parts& p = *parts_;
    INSIST(!p.is_acting);
    if (!p.engine || !p.network) return refusals::kNoNetwork;
    const bool is_kept = gossip::is_kept(options.lifetime);
    if (is_kept) p.write_kept();  // what is not of this message
    if (!p.published_at) p.published_at = Loop::both();
    const auto accepted = p.engine->publish(topic, payload, options, *p.published_at);
    if (accepted && is_kept && !p.kept_file->try_append(p.engine->take_kept_records())) {
        p.engine->take_back_kept();
        return refusals::kCannotWriteState;
    }
    if (accepted) {
        p.touch();
        ticket = *accepted;
        return std::nullopt;
    }
    if (accepted.error() == refusals::kBusy) {
        p.was_busy = true;
        p.may_have_room = false;
    }
    return accepted.error();
}

std::optional<Refusal> Node::set_value(const gossip::ValueOrder& order) {
    Parts& p = *parts_;
    INSIST(!p.is_acting);
    if (!p.engine || !p.network) return refusals::kNoNetwork;
    p.touch();
    return p.engine->set_value(order, Loop::both());
}

std::optional<Refusal> Node::unset_value(const std::string& key) {
    Parts& p = *parts_;
    INSIST(!p.is_acting);
    if (!p.engine || !p.network) return refusals::kNoNetwork;
    p.touch();
    return p.engine->unset_value(key, Loop::both());
}

std::vector<const gossip::Value*> Node::values() const {
    if (!parts_->engine) return {};
    return parts_->engine->values(Loop::both());
}

std::vector<const gossip::Value*> Node::values_of(const std::string& key) const {
    if (!parts_->engine) return {};
    return parts_->engine->values(Loop::both(), &key);
}

gossip::SyncStatus Node::sync() const {
    return parts_->engine ? parts_->engine->sync() : gossip::SyncStatus{};
}

bool Node::has_used_key(const crypto::NodeId& host, const std::string& key) const {
    return parts_->engine && parts_->engine->has_used_key(host, key);
}

std::vector<gossip::ListedKept> Node::kept() const {
    if (!parts_->engine) return {};
    return parts_->engine->kept(Loop::both());
}

gossip::KeptReceipt Node::receipt_of(const crypto::NodeId& host) const {
    if (!parts_->engine) return {};
    return parts_->engine->receipt_of(host);
}

std::optional<Refusal> Node::withdraw(const crypto::Uid& kept) {
    Parts& p = *parts_;
    INSIST(!p.is_acting);
    if (!p.engine || !p.network) return refusals::kNoNetwork;
    const auto refusal = p.engine->withdraw(kept, Loop::both());
    p.write_kept();
    p.touch();
    return refusal;
}

void Node::when_saved(std::string_view file, OnSaved on_saved) {
    Parts& p = *parts_;
    if (p.engine) p.save_changes(file);
    if (file == "kept" && p.kept_file) return p.kept_file->sync_now(std::move(on_saved));
    p.state.when_saved(file, std::move(on_saved));
}

gossip::Snapshot Node::expected_hosts() const {
    return parts_->engine ? parts_->call_roll() : snapshot();
}

bool Node::is_dismissed(const crypto::NodeId& host) const {
    return parts_->engine && parts_->engine->is_dismissed(host);
}

std::vector<RememberedHost> Node::remembered_hosts() const {
    if (!parts_->engine) return {};
    if (parts_->names_timer.due()) parts_->call_roll();  // members have changed since
    std::vector<RememberedHost> hosts = parts_->roll.all();
    std::erase_if(hosts,
                  [&](const auto& host) { return parts_->engine->is_unlisted(host.member.id); });
    return hosts;
}

bool Node::opens_shared_keys(const crypto::NodeId& host) const {
    return parts_->engine && parts_->engine->opens_shared_keys(host);
}

std::optional<Bytes> Node::open_kept(const gossip::KeptMessage& message) const {
    return parts_->engine ? parts_->engine->open_kept(message) : std::nullopt;
}

gossip::Cursor Node::begin_replay(const gossip::ReplayStart& start) const {
    if (!parts_->engine) return {start, Loop::now()};
    return parts_->engine->begin_replay(start, Loop::both());
}

gossip::ReplayStep Node::replay(gossip::Cursor& cursor, const gossip::ReplayFilter& filter,
                                std::size_t& looks) const {
    INSIST(!parts_->is_acting);  // its outputs would lie on what is read
    if (!parts_->engine) return {};
    return parts_->engine->replay(cursor, filter, looks);
}

gossip::Cut Node::lower_cut(const gossip::ReplayStart& from, bool is_shared) const {
    return parts_->engine ? parts_->engine->lower_cut(from, is_shared, Loop::both())
                          : gossip::Cut{};
}

bool Node::close_start(gossip::Start& start) const {
    start.waits = false;
    return parts_->engine && parts_->engine->close_start(start, Loop::both());
}

Duration Node::age_of(WallTime date) const {
    return parts_->engine ? parts_->engine->age_of(date, Loop::both()) : Duration{};
}

gossip::ReplayState Node::state_of(const gossip::Cursor& cursor) const {
    return parts_->engine ? parts_->engine->state_of(cursor) : gossip::ReplayState::end;
}

std::optional<std::span<const gossip::Delivery>> Node::replay_batch(
    const gossip::Position& position) const {
    INSIST(!parts_->is_acting);
    return parts_->engine ? parts_->engine->replay_batch(position) : std::nullopt;
}

bool Node::has_batch(const gossip::Position& position) const {
    return parts_->engine && parts_->engine->has_batch(position);
}

gossip::LeavingBatches Node::take_leaving(bool retains) {
    return parts_->engine ? parts_->engine->take_leaving(retains) : gossip::LeavingBatches();
}

Duration Node::reach_back(Duration since, const gossip::ReplayFilter& filter) const {
    return parts_->engine ? parts_->engine->reach_back(since, filter, Loop::both()) : Duration();
}

std::unique_ptr<const gossip::OpenedBatch> Node::reopen_batch(const crypto::Uid& uid,
                                                              const Bytes& bytes) const {
    if (!parts_->engine) return nullptr;
    return parts_->engine->reopen_batch(uid, bytes, parts_->verifier, Loop::both());
}

std::optional<Bytes> Node::export_batch(const crypto::Uid& uid) const {
    return parts_->engine ? parts_->engine->export_batch(uid) : std::nullopt;
}

std::unique_ptr<const gossip::OpenedBatch> Node::open_batch(Bytes bytes, bool verifies) const {
    if (!parts_->engine) return nullptr;
    return parts_->engine->open_batch(std::move(bytes), verifies ? &parts_->verifier : nullptr);
}

bool Node::allows(const crypto::NodeId& host, std::string_view topic) const {
    return parts_->engine && parts_->engine->allows(host, topic);
}

bool Node::allows_former(const crypto::NodeId& host, std::string_view topic) const {
    return parts_->engine && parts_->engine->allows_former(host, topic, Loop::both().wall);
}

void Node::set_readers(std::set<std::string> patterns) {
    Parts& p = *parts_;
    if (p.readers == patterns) return;
    p.readers = std::move(patterns);
    if (!p.engine) return;
    p.engine->set_readers(p.readers, Loop::both());
    p.touch();
}

void Node::require_signed_questions(bool is_required) {
    parts_->needs_signed_questions = is_required;
    if (parts_->engine) parts_->engine->require_signed_questions(is_required);
}

bool Node::look_back(std::span<const std::string> patterns, const gossip::ReplayStart& start) {
    if (!parts_->engine) return false;
    const bool may_have_lost = parts_->engine->look_back(patterns, start, Loop::both());
    parts_->touch();
    return may_have_lost;
}

bool Node::is_looking_back() const { return parts_->engine && parts_->engine->is_looking_back(); }

const config::Config& Node::config() const { return parts_->config; }
os::Log& Node::log() { return parts_->log; }

std::string Node::summary() const {
    const Parts& p = *parts_;
    if (!p.network) return "in no network";
    if (!p.engine) return "leaving";
    const std::size_t members = p.engine->alive_count();
    const std::size_t links = p.engine->link_count();
    return "network " + p.network->name + ": " + std::to_string(members) +
           (members == 1 ? " member, " : " members, ") + std::to_string(links) +
           (links == 1 ? " link" : " links");
}

void Node::stop() {
    if (parts_->move_timer.due()) parts_->begin_move();
    parts_->begin_leaving(true);
}

// ---- networks and tokens ------------------------------------------------------------------------

std::optional<Refusal> Node::create_network(const std::string& name,
                                            std::optional<gossip::Revision> plan,
                                            std::string_view user) {
    Parts& p = *parts_;
    if (!crypto::is_valid_network_name(name)) return refusals::kBadName;
    if (p.network) return refusals::kAlreadyInNetwork;
    if (p.leaving != Parts::Leaving::no) return refusals::kLeavingNetwork;
    crypto::Network network = crypto::Network::create(name, p.random);
    const crypto::Secret keeper = p.random.secret();
    network.id = crypto::kept_network_id(crypto::Ed25519Signer(keeper).id());
    // First the key: a network whose keeper was lost could never be mended.
    if (!p.state.save_keeper(network.id, keeper)) return refusals::kCannotWriteState;
    if (!plan) return p.enter(std::move(network));

    // The token comes last, since it is what a restart goes by. No neighbour waits for the disk
    // yet.
    p.network = std::move(network);
    p.start_engine();
    p.state.write_aside(false);
    plan->closes = true;
    for (gossip::Revision::Host& host : plan->hosts) host.name = host.name.value_or("");
    auto refusal = decide(std::move(*plan), user);
    if (!refusal) p.save_changes("decisions");
    if (!refusal && !(p.state.problem().empty() && p.state.save_network(*p.network)))
        refusal = refusals::kCannotWriteState;
    if (refusal) {
        p.state.forget_history();
        p.quit_network();
    }
    p.state.write_aside(true);
    return refusal;
}

std::optional<Refusal> Node::open_network(const std::string& name) {
    if (!crypto::is_valid_network_name(name)) return refusals::kBadName;
    return parts_->enter(crypto::Network::open(name));
}

std::optional<Refusal> Node::join_network(std::string_view token,
                                          const std::vector<config::HostPort>& seeds) {
    auto decoded = crypto::decode_any_token(token);
    if (!decoded) return refusals::kBadToken;
    Parts& p = *parts_;
    if (p.move) return refusals::kLeavingNetwork;
    crypto::Token& joined = *decoded;
    crypto::Network& network = joined.network;
    const bool is_known = p.network && p.network->id == network.id;
    if (p.network && !is_known) return refusals::kAlreadyInNetwork;
    const Bytes pass = joined.invitation ? p.pass_by(*joined.invitation, network.id) : Bytes();
    if (joined.invitation && !p.state.save_pass(pass)) return refusals::kCannotWriteState;
    // The token of the network it is in: how a rotated secret is brought to the other hosts.
    if (is_known && p.leaving == Parts::Leaving::no) {
        // A playbook still has the token from before `network rotate`.
        if (!p.engine->is_outdated(network) && !p.set_secrets(std::move(network)))
            return refusals::kCannotWriteState;
    } else if (const auto refused = p.enter(std::move(network))) {
        return refused;
    }
    if (joined.invitation) {
        p.engine->follow_keeper(joined.invitation->keeper, Loop::both());
        p.engine->set_pass(pass, Loop::both());
    }
    if (!seeds.empty()) {
        p.joined_seeds = seeds;
        p.state.save_seeds(seeds);
        p.set_seeds(false);
    }
    p.touch();
    return std::nullopt;
}

Result<std::string, Refusal> Node::replace_network(std::string_view token,
                                                   const std::vector<config::HostPort>& seeds) {
    auto next = crypto::decode_any_token(token);
    if (!next) return refusals::kBadToken;
    Parts& p = *parts_;
    const std::string name = next->network.name;
    if (p.move && p.move->network.id != next->network.id) return refusals::kLeavingNetwork;
    if (!p.network || p.network->id == next->network.id) {
        if (const auto refused = join_network(token, seeds)) return *refused;
        return std::string();
    }
    if (const auto refused = p.plan_move(std::move(*next), seeds)) return *refused;
    return name;
}

std::optional<Refusal> Node::leave_network() {
    Parts& p = *parts_;
    if (p.leaving != Parts::Leaving::no || p.move) return refusals::kLeavingNetwork;
    if (!p.network) return refusals::kNoNetwork;
    if (!p.state.forget_network()) return refusals::kCannotWriteState;
    p.joined_seeds.clear();
    p.quit_network();
    return std::nullopt;
}

std::optional<Refusal> Node::rotate_network(Rotation step) {
    Parts& p = *parts_;
    if (!p.network) return refusals::kNoNetwork;
    if (p.network->is_open) return refusals::kNetworkIsOpen;
    crypto::Network rotated = p.network->clone();
    auto& secrets = rotated.secrets;
    switch (step) {
        case Rotation::add:
            if (secrets.size() >= crypto::kNetworkSecretsMax) return refusals::kTooManySecrets;
            secrets.insert(secrets.begin() + 1,
                           p.engine ? p.engine->draw_secret() : p.random.secret());
            break;
        case Rotation::promote:
            if (secrets.size() < 2) return refusals::kNoSecondSecret;
            std::swap(secrets[0], secrets[1]);
            break;
        case Rotation::finish:
            secrets.resize(1);
            break;
    }
    if (!p.set_secrets(std::move(rotated))) return refusals::kCannotWriteState;
    return std::nullopt;
}

// ---- who belongs --------------------------------------------------------------------------------

gossip::KeepingSnapshot Node::keeping() const {
    return parts_->engine && parts_->network ? parts_->engine->keeping()
                                             : gossip::KeepingSnapshot{};
}

std::optional<Refusal> Node::decide(const gossip::Order& order, std::string_view user) {
    Parts& p = *parts_;
    if (std::holds_alternative<gossip::ChangeSecret>(order) && p.network) {
        if (p.network->is_open) return refusals::kNetworkIsOpen;
        if (!keeping().keeper) return refusals::kRotateByHand;
    }
    if (const auto refused = p.refuse_deciding()) return refused;
    const auto* ban = std::get_if<gossip::BanHost>(&order);
    if (ban != nullptr && ban->host == p.signer.id() && !ban->is_sure) return refusals::kOwnBan;
    if (const auto error = p.engine->decide(order, Loop::both(), user)) return *error;
    p.touch();
    if (!p.follow_secrets()) return refusals::kCannotWriteState;
    return std::nullopt;
}

Result<std::string, Refusal> Node::invite(const Invitation& invitation) {
    Parts& p = *parts_;
    if (const auto refused = p.refuse_deciding()) return *refused;
    const Now now = Loop::both();
    // Its key follows from its time, and the oldest are forgotten: whatever the clock says.
    const std::uint64_t made_ms = std::max(now.wall.ms, p.engine->keeping().invited_ms + 1);
    crypto::Secret seed = crypto::invitation_seed(p.keeper->seed, made_ms);
    gossip::Invite invite{crypto::Ed25519Signer(seed).id(),
                          invitation.roles,
                          0,
                          invitation.is_passing,
                          made_ms,
                          invitation.name};
    if (invitation.ends_after)
        invite.until_ms = now.wall.ms + static_cast<std::uint64_t>(*invitation.ends_after /
                                                                   std::chrono::milliseconds(1));
    if (const auto error = p.engine->decide(invite, now, invitation.user)) return *error;
    p.touch();
    return crypto::encode_invitation(*p.network, {std::move(seed), p.keeper->signer.id()});
}

Result<std::string, Refusal> Node::network_token(std::string_view invitation) const {
    const Parts& p = *parts_;
    if (!p.network) return refusals::kNoNetwork;
    if (p.keeper && p.engine)
        for (const auto& open : p.engine->keeping().invitations) {
            crypto::Secret seed = crypto::invitation_seed(p.keeper->seed, open.since_ms);
            if (open.name == invitation && crypto::Ed25519Signer(seed).id() == open.id)
                return crypto::encode_invitation(*p.network,
                                                 {std::move(seed), p.keeper->signer.id()});
        }
    if (!invitation.empty()) return p.refuse_deciding().value_or(refusals::kNoSuchInvitation);
    return crypto::encode_token(*p.network);
}

std::optional<Refusal> Node::create_keeper() {
    Parts& p = *parts_;
    if (!p.network || !p.engine) return refusals::kNoNetwork;
    if (p.engine->keeping().keeper) return refusals::kHasKeeper;
    return p.keep_network(p.random.secret());
}

std::optional<Refusal> Node::follow_keeper(const crypto::NodeId& keeper) {
    Parts& p = *parts_;
    if (!p.network || !p.engine) return refusals::kNoNetwork;
    if (!p.engine->follow_keeper(keeper, Loop::both())) return refusals::kOtherKeeper;
    p.touch();
    return std::nullopt;
}

Result<std::string, Refusal> Node::export_keeper() const {
    if (const auto refused = parts_->refuse_deciding()) return *refused;
    return encode_keeper_key(parts_->keeper->seed);
}

std::optional<Refusal> Node::import_keeper(std::string_view key) {
    Parts& p = *parts_;
    if (!p.network || !p.engine) return refusals::kNoNetwork;
    auto seed = decode_keeper_key(key);
    if (!seed) return refusals::kBadKeeperKey;
    const crypto::NodeId id = crypto::Ed25519Signer(*seed).id();
    if (p.keeper && p.keeper->signer.id() == id) return std::nullopt;
    if (p.keeper || !p.engine->follow_keeper(id, Loop::both())) return refusals::kOtherKeeper;
    return p.keep_network(std::move(*seed));
}

std::optional<Refusal> Node::recover_keeper(std::string_view key, std::string_view user) {
    Parts& p = *parts_;
    if (!p.network || !p.engine) return refusals::kJoinToRecover;
    const auto seed = decode_keeper_key(key);
    if (!seed) return refusals::kBadRecoveryLine;
    const crypto::NodeId id = crypto::Ed25519Signer(*seed).id();
    if (crypto::kept_network_id(id) != p.network->id && p.engine->keeping().keeper != id)
        return refusals::kOtherKeeper;
    if (const auto refused = import_keeper(key)) return refused;
    return decide(gossip::NoteKeyPutAway{}, user);
}

std::optional<Refusal> Node::forget(const crypto::NodeId& member) {
    Parts& p = *parts_;
    if (!p.network || !p.engine) return refusals::kNoNetwork;
    if (!p.engine->forget(member, Loop::both())) return refusals::kStillThere;
    p.save_roll();
    p.touch();
    return std::nullopt;
}

const NetworkTrust& Node::trust() const { return parts_->trust; }

std::optional<Refusal> Node::set_trust(NetworkTrust trust) {
    Parts& p = *parts_;
    const bool is_saved = p.state.save_trust(trust);
    // A first pin is better in memory alone than not at all.
    if (is_saved || (trust.is_pinned && !p.trust.is_pinned)) p.trust = std::move(trust);
    return is_saved ? std::nullopt : std::optional(refusals::kCannotWriteState);
}

// ---- interfaces, seeds, connect -----------------------------------------------------------------

std::optional<Refusal> Node::connect(const config::HostPort& at) {
    Parts& p = *parts_;
    if (!p.engine || !p.network) return refusals::kNoNetwork;
    if (p.leaving != Parts::Leaving::no) return refusals::kLeavingNetwork;
    if (const auto endpoint = parse_numeric(at)) {
        if (!endpoint->is_dialable()) return refusals::kBadAddress;
        if (endpoint->is_link_local() && endpoint->scope == 0) return refusals::kNoScope;
        if (p.is_own(*endpoint)) return refusals::kOwnAddress;
        p.add_candidate(*endpoint, gossip::LearntFrom::operator_);
        return std::nullopt;
    }
    const bool is_accepted = p.connects.resolve(at, [&p, at](const std::vector<Endpoint>& found) {
        if (found.empty()) p.log.warning("connect", "cannot resolve the host " + at.host);
        for (const Endpoint& endpoint : found)
            p.add_candidate(endpoint, gossip::LearntFrom::operator_);
    });
    return is_accepted ? std::nullopt : std::optional(refusals::kBadAddress);
}

std::optional<Refusal> Node::disconnect(const crypto::NodeId& member) {
    Parts& p = *parts_;
    if (!p.engine) return refusals::kNoNetwork;
    p.touch();
    return p.engine->disconnect(member) ? std::nullopt : std::optional(refusals::kNotLinked);
}

// ---- tags, pings, names -------------------------------------------------------------------------

const std::vector<config::Tag>& Node::tags() const { return parts_->tags; }

const std::vector<config::Tag>& Node::persistent_tags() const { return parts_->persistent_tags; }

std::optional<Refusal> Node::set_tags(std::vector<config::Tag> tags,
                                      std::vector<config::Tag> persistent) {
    Parts& p = *parts_;
    if (p.leaving != Parts::Leaving::no) return refusals::kLeavingNetwork;
    if (config::size_of(tags) > config::kTagsSizeMax) return refusals::kTagsTooLarge;
    // A full disk is a reason to drain a host, so it must not stand in the way.
    if (has_draining_tag(persistent) != has_draining_tag(p.persistent_tags))
        p.state.save_tags_when_possible(persistent);
    else if (persistent != p.persistent_tags && !p.state.save_tags(persistent))
        return refusals::kCannotWriteState;
    p.persistent_tags = std::move(persistent);
    p.tags = std::move(tags);
    if (!p.engine) return std::nullopt;
    p.engine->set_tags(p.tags);
    p.touch();
    return std::nullopt;
}

std::optional<gossip::PublishTicket> Node::ping(const crypto::NodeId& member) {
    Parts& p = *parts_;
    if (!p.engine) return std::nullopt;
    p.touch();
    return p.engine->ping(member, Loop::both());
}

// ---- status -------------------------------------------------------------------------------------

std::string software_name() { return std::string("hearsay ") + config::kVersion; }

std::string node_name(const config::Config& config) {
    if (!config.node.name.empty()) return config.node.name;
    std::array<char, 256> host{};
    if (gethostname(host.data(), host.size() - 1) != 0) return "unnamed";
    std::string name = std::string(host.data()).substr(0, 63);
    for (char& c : name)
        if (!config::is_valid_node_name(std::string_view(&c, 1))) c = '-';
    return config::is_valid_node_name(name) ? name : "unnamed";
}

NodeIdentity Node::identity() const {
    return {parts_->signer.id(), parts_->started, parts_->started_wall,
            parts_->network ? parts_->network->id : crypto::NetworkId{}};
}

NodeStatus Node::status() const {
    const Parts& p = *parts_;
    NodeStatus status;
    status.id = p.signer.id();
    status.name = node_name(p.config);
    status.version = config::kVersion;
    status.bound = p.sockets.bound();
    if (p.network) {
        status.network = p.network->name;
        status.network_id = crypto::network_tag_text(p.network->id);
        status.whole_network_id = p.network->id;
        status.network_is_open = p.network->is_open;
        status.network_secrets = static_cast<std::uint32_t>(p.network->secrets.size());
    }
    status.is_leaving = p.leaving == Parts::Leaving::network;
    status.is_clock_skewed = p.engine && p.engine->is_clock_skewed();
    status.was_alone = p.roll.is_alone();
    status.started = p.started;
    status.started_wall = p.started_wall;
    status.receive_buffer = p.sockets.receive_buffer();
    status.sockets = p.sockets.counts();
    status.receive_dropped = status.sockets.receive_dropped;
    status.sends_together = p.sockets.sends_together();
    status.receives_together = p.sockets.receives_together();
    status.loop_lag_max = p.lag.longest(Loop::now());
    return status;
}

gossip::Snapshot Node::snapshot() const {
    const Parts& p = *parts_;
    if (p.engine) return p.engine->snapshot(Loop::both());
    gossip::Snapshot snapshot;
    snapshot.self = p.signer.id();
    snapshot.members.push_back(self_snapshot(p.config, p.tags, p.signer.id()));
    return snapshot;
}

// ---- what findings judge by ---------------------------------------------------------------------

NodeFacts Node::facts() const {
    const Parts& p = *parts_;
    const Now now = Loop::both();
    NodeFacts facts;
    facts.status = status();
    facts.snapshot = snapshot();
    facts.keeping = keeping();
    const std::vector<RememberedHost> roll = p.roll.all();
    for (const RememberedHost& host : roll) {
        facts.remembered_names.emplace(host.member.id, host.member.name);
        if (host.is_inherited) facts.inherited_hosts.emplace(host.member.id, host.is_replaced);
    }
    facts.trust = p.trust;
    facts.interfaces = p.interfaces;
    facts.seeds = p.seeds.facts();
    if (p.engine) {
        facts.discovery = p.engine->discovery(now);
        // A daemon of --dev is meant to work by itself.
        if (p.engine->alive_count() <= 1 && !Installation::current().is_dev())
            facts.alone_for = now.monotonic - p.alone_since;
        facts.is_sole_member =
            facts.keeping.is_keeper && facts.snapshot.members.size() == 1 && roll.empty() &&
            std::ranges::all_of(facts.keeping.hosts,
                                [&](const auto& host) { return host.id == facts.status.id; });
    }
    facts.our_codecs = codec_names(p.codecs);
    if (facts.discovery.no_common_codec)
        facts.their_codecs = codec_names(facts.discovery.no_common_codec->codecs, p.codecs);
    facts.duplicate_at = p.duplicate_at;
    facts.duplicate_ago = now.monotonic - p.duplicate_seen;
    facts.has_duplicate = p.has_duplicate && facts.duplicate_ago < kDuplicateShown;
    facts.dropped_lately = p.sockets.counts().receive_dropped - p.drops_before;
    facts.send_failed = p.sockets.counts().send_failed;
    facts.has_evicted_streams = p.streams_evicted.has_risen(now.monotonic);
    facts.has_refused_kept = p.kept_refused.has_risen(now.monotonic);
    facts.offload_lost_to = p.offload_lost_to;
    facts.beacon_problem = p.sockets.beacon_problem();
    facts.missing_interfaces = missing_interfaces(p.config.discovery);
    facts.disk_problem = p.state.problem();
    if (facts.disk_problem.empty() && p.kept_file) facts.disk_problem = p.kept_file->problem();
    // Commands such as `setup` take their files back after a refusal, and do not reload again.
    facts.is_config_refused = p.was_reload_refused && !p.load_config().is_good();
    facts.needs_restart = p.needs_restart;
    // A secret that everybody can work out needs no hiding.
    if (p.network && !p.network->is_open && p.state.is_network_exposed())
        facts.exposed_network_file = p.state.network_file();
    if (p.network && p.state.is_keeper_exposed(p.network->id))
        facts.exposed_network_file = p.state.keeper_file(p.network->id);
    return facts;
}

// ---- reload -------------------------------------------------------------------------------------

namespace {

void warn_of_overrides(const std::vector<config::Tag>& configured,
                       const std::vector<config::Tag>& stored, std::vector<std::string>& warnings) {
    for (const config::Tag& tag : configured) {
        const auto other = std::ranges::find(stored, tag.key, &config::Tag::key);
        if (other == stored.end() || *other == tag) continue;
        warnings.push_back("the tag " + other->key + "=" + other->value +
                           " overrides node.tags; to end that, run `" + config::hint::sudo() +
                           "hearsay tags set " + config::shell_word(tag.key + "=" + tag.value) +
                           '`');
    }
}

}  // namespace

ReloadResult Node::reload() {
    Parts& p = *parts_;
    ReloadResult result;
    config::Loaded loaded = p.load_config();
    p.was_reload_refused = !loaded.is_good();
    for (const auto& problem : loaded.problems) {
        result.problems.push_back(config::to_text(problem));
        p.log.error("", result.problems.back());
    }
    for (const auto& doubt : loaded.doubts) p.log.warning("", config::to_text(doubt));
    if (!loaded.is_good()) {
        p.log.error("", "the configuration was not reloaded: the previous one stays in effect");
        return result;
    }
    result.is_ok = true;
    if (const auto limit = memory_limit()) fit_into_memory(loaded.config, *limit);
    for (const std::string& path : config::changed_keys(p.config, loaded.config)) {
        // A leaf that is to become a full host needs its filter until the restart.
        const bool is_filter_needed =
            path == "flood.topics" && p.config.flood.leaf && !loaded.config.flood.leaf;
        if (!config::is_reloadable(path) || is_filter_needed) {
            result.needs_restart.push_back(path);
            p.log.warning("", path + " has changed and needs a restart");
            continue;
        }
        copy_key(*config::find_key(path), loaded.config, p.config);
        result.changed.push_back(path);
        p.log.info("", path + " has changed");
    }
    p.needs_restart = result.needs_restart;
    if (on_reload) result.warnings = on_reload();
    const bool has_new_tags = std::ranges::count(result.changed, "node.tags") > 0;
    if (has_new_tags) warn_of_overrides(p.config.node.tags, p.persistent_tags, result.warnings);
    for (const std::string& warning : result.warnings) p.log.warning("", warning);
    if (p.follow_name()) result.changed.push_back("node.name");
    if (result.changed.empty()) return result;
    p.log.set_level(p.config.log.level);
    if (has_new_tags) p.tags = p.starting_tags();
    if (p.engine) {
        p.engine->configure(p.config.gossip());
        p.engine->set_tags(p.tags);
        p.touch();
    }
    p.read_interfaces();
    p.set_seeds(false);
    return result;
}

}  // namespace hearsay::host
