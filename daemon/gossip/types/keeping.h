#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "crypto/signing.h"
#include "daemon/gossip/types/refusal.h"

// Who keeps the network, who belongs to it and who may say what: as it is told, and as a person
// decides it where the network is kept.
namespace hearsay::gossip {

// What a host brings along when it starts.
struct KeepingSetup {
    const crypto::Signer* keeper =
        nullptr;  // null: it does not keep the network; outlives the engine
    std::optional<crypto::NodeId> followed;  // as a person named it
    Bytes pass;   // make_pass() of the invitation it joined with; or empty
    Bytes saved;  // Engine::save_decisions(); or empty
};
// By which a host lets itself into a network it has an invitation for.
Bytes make_pass(const crypto::Signer& invitation, const crypto::NetworkId& network,
                const crypto::NodeId& host, const std::string& name, std::uint64_t now_ms);

enum class Standing : std::uint8_t {
    in,       // it belongs
    waiting,  // it knows the secret, but the network is closed and nobody has let it in
    out,      // it was banned
};

enum class DecidedBy : std::uint8_t {
    nobody,  // it knows the secret, which is enough while the network is open
    keeper,  // the keeper's daemon listed it as it saw it
    person,
    invitation,  // it joined with one that is open
};

// Whether a host has the secret that is on offer; if none is, the one that this host uses.
enum class HasSecret : std::uint8_t {
    unknown,  // its presence is unknown, as after a long absence
    no,
    yes,
    same,  // and all others of this host, in the same order
};

struct KeepingSnapshot {
    struct Host {
        crypto::NodeId id;
        std::string name;  // as it is called now, or was when that was decided
        Standing standing{};
        DecidedBy by{};
        std::uint64_t since_ms = 0;  // Unix time; 0: not known
        std::vector<std::string> roles;
        bool is_keeper = false;        // it has the keeper key, and decides
        bool is_here = false;          // a living member
        bool is_passing = false;       // it came with an invitation for passing hosts
        HasSecret secret{};
        std::string listed_name = {};  // as the keeper key has signed it; empty: it has not
        bool is_confirmed =
            false;  // a person has given that name to this key, and to no other since
        bool has_invited_roles = false;  // its invitation gave them, and no person has changed any
    };
    struct Rule {
        std::string pattern;             // of topics, with * and ?
        std::vector<std::string> roles;  // one of them is needed to publish there
    };
    struct Invitation {
        crypto::NodeId id;
        std::vector<std::string> roles;  // of whoever joins with it
        std::uint64_t since_ms = 0;
        std::uint64_t until_ms = 0;  // Unix time; 0: it does not end by itself
        bool is_passing = false;
        std::string name = {};
    };
    // Neighbours say that this key keeps the network, whose id proves none.
    struct Claim {
        crypto::NodeId keeper;
        std::vector<crypto::NodeId> by;
    };

    std::optional<crypto::NodeId> keeper;  // none: nobody does, or this host follows nobody yet
    bool is_proven = false;                // the network's id was made from its key
    bool is_keeper = false;                // this host has the key
    bool is_closed = false;                // else everybody belongs who knows the secret
    bool needs_recovery_line = false;      // one host has the key, and no copy was put away
    // Since it started, this host has caught up with the decisions and kept messages of a
    // neighbour. Until then what it knows may be as old as its last stop.
    bool has_compared = false;
    std::uint64_t invited_ms = 0;  // when an invitation was last made or ended
    Standing own = Standing::in;
    std::vector<Host> hosts;              // by name and id
    std::vector<Rule> rules;              // by pattern
    std::vector<Invitation> invitations;  // that are open
    std::vector<Claim> claims;            // four at most; none once a keeper is followed
    // A message from here was refused here, for want of a role.
    std::optional<std::string> refused_topic;
};

inline constexpr std::size_t kAdmittedMax = 4096;
inline constexpr std::size_t kRulesMax = 256;
// Sorts them and drops repeats. A refusal: one is no role, or they are too many.
std::optional<Refusal> put_in_order(std::vector<std::string>& roles);

// What a person decides.
struct BanHost {
    crypto::NodeId host;
    bool is_sure = false;  // needed for a host that keeps the network
};
struct AcceptHost {  // one that waits or is out; of any other it signs the name
    crypto::NodeId host;
    std::optional<std::string> name = std::nullopt;  // in place of the one that it gives itself
};
struct SetRole {
    crypto::NodeId host;
    std::string role;
    bool has_it = true;
};
struct LimitTopics {
    std::string pattern;
    std::vector<std::string> roles;  // none: everybody publishes there
};
struct Invite {
    crypto::NodeId invitation;  // its public key
    std::vector<std::string> roles;
    std::uint64_t until_ms = 0;  // Unix time; 0: it does not end by itself
    bool is_passing = false;     // who joins with it is forgotten once it has gone
    std::uint64_t made_ms = 0;   // Unix time, if that is later than now
    std::string name = {};       // it ends the open invitation of this name, which may be empty
};
struct EndInvitation {
    std::string name;
};
// Many changes that are decided in one step. What it does not name stays as it is.
struct Revision {
    struct Host {
        crypto::NodeId id;
        // With a name the host is admitted, also if it is banned. An empty one confirms nothing.
        std::optional<std::string> name;
        std::vector<std::string> roles;  // all that it is to have, ascending
    };
    std::vector<Host> hosts;  // each key and each name once
    std::vector<crypto::NodeId> bans;
    std::vector<LimitTopics> rules;
    bool closes = false;  // it turns admission control on
};
struct NoteKeyPutAway {};  // a person has a copy of the keeper key
struct ChangeSecret {
    enum class Step : std::uint8_t {
        offer = 1,   // a new one goes to all who belong
        use = 2,     // sessions are made under it
        retire = 3,  // all others are dropped
    };
    Step step{};
};
using Order = std::variant<BanHost, AcceptHost, SetRole, LimitTopics, Invite, NoteKeyPutAway,
                           ChangeSecret, EndInvitation, Revision>;

}  // namespace hearsay::gossip
