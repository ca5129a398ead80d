#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "config/load.h"
#include "crypto/ed25519.h"
#include "crypto/keeping.h"
#include "crypto/random.h"
#include "crypto/session.h"
#include "daemon/gossip/engine/engine.h"
#include "daemon/loop/lag_meter.h"
#include "daemon/net/interfaces.h"
#include "daemon/net/seeds.h"
#include "daemon/net/sockets.h"
#include "daemon/node/node.h"
#include "daemon/node/recent_rise.h"
#include "daemon/node/roll.h"
#include "daemon/node/verify_pool.h"
#include "daemon/state/kept_file.h"
#include "daemon/state/memory_file.h"
#include "daemon/state/state_folder.h"
#include "os/log.h"

// What the sources of Node share; nobody else includes it.
namespace hearsay::host {

// One engine and the world around it: sockets, files, timers and threads. Node is its face for
// the API.
struct Node::Parts {
    Parts(Node& owner, Loop& the_loop, const config::Config& initial, std::string file);

    // One turn.
    void handle_datagram(const Endpoint& from, ByteView datagram);
    void handle_verdicts(std::span<const Verdict> verdicts);
    void handle_due();
    void act(const gossip::Outputs& outputs);
    // The engine has something to do: the end of this turn will see to it.
    void touch() { is_dirty = true; }
    void end_turn();
    void run_engine();
    bool run_round();
    void arm_timer();

    // Start and stop.
    void start_engine(bool is_joining = false);
    void begin_leaving(bool is_for_good);
    void finish_leaving();
    void save_members();
    void keep_house();
    void save_changes(std::string_view awaited_file = {});
    void write_kept();
    void write_questions();
    gossip::Snapshot call_roll();
    void save_roll();
    void exchange_rolls();

    // Networks and tokens.
    std::optional<Refusal> enter(crypto::Network entered);
    void quit_network();
    std::optional<Refusal> plan_move(crypto::Token next,
                                     const std::vector<config::HostPort>& more_seeds);
    void begin_move();
    void finish_move();
    // Both false: they could not be stored, and nothing has changed.
    bool set_secrets(crypto::Network changed);
    bool follow_secrets();  // as the keeper has decided
    void await_network_sync();
    Bytes pass_by(const crypto::Invitation& invitation, const crypto::NetworkId& id) const;

    // Who belongs.
    std::optional<Refusal> refuse_deciding() const;
    std::optional<Refusal> keep_network(crypto::Secret seed);

    // Interfaces and seeds.
    void read_interfaces();
    std::vector<gossip::Interface> served_interfaces() const;
    void set_seeds(bool tell_all);
    void add_candidate(const Endpoint& at, gossip::LearntFrom source);
    bool is_own(const Endpoint& at) const;
    bool is_linked_at(const std::vector<Endpoint>& addresses) const;

    config::Loaded load_config() const;
    // Those of the configuration, overridden by the persistent ones.
    std::vector<config::Tag> starting_tags();

    // Names.
    void note_names();
    void tell_shared_names();
    // The host may get its name after the daemon has started, or another. Whether it has.
    bool follow_name();

    // The log.
    void handle_event(const gossip::Event& event);

    Node& node;
    Loop& loop;
    config::Config config;
    std::string config_file;
    bool was_reload_refused = false;
    std::vector<std::string> needs_restart;  // see NodeFacts
    os::Log log;
    StateFolder state;
    crypto::Random random;
    crypto::Ed25519Signer signer;
    crypto::Ed25519Verifier verifier;
    crypto::ChaChaSealer sealer;
    crypto::AesGcmSealer aes_sealer;
    wire::CodecRegistry codecs;

    Sockets sockets;
    std::vector<gossip::Interface> interfaces;
    std::optional<Endpoint> offload_lost_to;  // see NodeFacts
    std::string beacon_problem_told;
    std::vector<std::string> missing_told;  // of the interfaces that beacons are to use
    InterfaceWatch interface_watch;
    Seeds seeds;
    std::vector<config::HostPort> joined_seeds;  // given with `network join --seed`
    Resolver connects;

    std::string name;                  // as told to others
    std::vector<config::Tag> persistent_tags;
    std::vector<config::Tag> tags;     // as they are; config has those of the file
    std::set<std::string> names_told;  // to be shared by several members

    std::optional<crypto::Network> network;
    std::uint64_t network_syncs_awaited = 0;  // only the last one counts
    bool has_network_sync_failed = false;
    // To the network that the state directory already names.
    struct Move {
        crypto::Network network;
        std::optional<crypto::NodeId> keeper;  // of an invitation
        std::vector<Endpoint> members = {};    // of the old one, which are expected to move too
    };
    std::optional<Move> move;
    NetworkTrust trust = state.trust();
    struct Keeper {
        explicit Keeper(crypto::Secret secret) : seed(std::move(secret)), signer(seed) {}
        crypto::Secret seed;
        crypto::Ed25519Signer signer;
    };
    std::unique_ptr<Keeper> keeper;  // where this host keeps the network; outlives the engine
    // Together: verdicts still under way belong to the engine whose tickets they carry.
    std::unique_ptr<gossip::Engine> engine;
    std::set<std::string> readers{"*"};  // their patterns, for each new engine
    bool needs_signed_questions = false;  // likewise
    std::unique_ptr<VerifyPool> pool;
    std::unique_ptr<KeptFile> kept_file;  // while there is a network too
    std::optional<MemoryFile> questions_file;  // while there is an engine
    Roll roll;
    bool is_nobody_offline = false;  // then a new neighbour's question needs no snapshot
    Bytes saved_roll;
    Instant roll_saved{};
    std::vector<gossip::VerifyJob> jobs;  // collected in this turn
    std::size_t datagrams = 0;            // received in this turn
    std::optional<Now> published_at;      // one look at the clock does for the messages of a turn

    enum class Leaving { no, network, for_good };
    Leaving leaving = Leaving::no;
    bool is_acting = false;
    bool is_dirty = false;
    bool was_busy = false;       // a publish was refused with busy since the last on_room
    bool may_have_room = false;  // the engine has done something since
    bool are_members_dirty = false;

    // For what is posted to the loop and may come after this has gone.
    const std::shared_ptr<const bool> alive = std::make_shared<const bool>(true);
    const Instant started = Loop::now();
    const WallTime started_wall = Loop::wall();
    Instant alone_since = started;
    Instant members_saved{};
    Instant drops_seen{};
    std::uint64_t drops_before = 0;  // a minute ago or at the last look
    std::uint64_t drops_known = 0;
    bool has_duplicate = false;            // of our identity
    std::optional<Endpoint> duplicate_at;  // where, when that is known
    Instant duplicate_seen{};
    RecentRise streams_evicted;
    RecentRise kept_refused;
    LagMeter lag;
    std::optional<Instant> next_due;  // the engine's, as the last round found it
    Instant armed_for{};

    TurnEnd turn_end;
    Timer engine_timer;
    Timer house_timer;
    Timer leave_timer;
    Timer move_timer;
    Timer names_timer;
};

// [node] name, or the host's own, as config::is_valid_node_name wants it.
std::string node_name(const config::Config& config);
// What this program calls itself to others.
std::string software_name();

}  // namespace hearsay::host
