#pragma once

#include <optional>
#include <string>
#include <vector>

#include "crypto/signing.h"

// What the keeper of a network has decided: who belongs, and who may say what. A decision is signed
// by the keeper key (crypto/keeping.h), and so short that it travels any way there is. An admission
// is one by which a host lets itself in, with the key of an invitation that it was handed.
namespace hearsay::gossip {

enum class About : std::uint8_t {
    host = 1,        // its id: in, or out
    roles = 2,       // of a host, by its id: apart from the above, or a role would undo a ban
    invitation = 3,  // its key: open, or ended
    topics = 4,      // a pattern: which roles publish there, or that everybody does
    closing = 5,     // "network": whoever is not decided about belongs no more
    admission = 6,   // a host's id and an invitation's key, which has signed it: that host is in
    keeper = 7,      // a host's id: it has the keeper key; with a number, a copy was put away
    secrets = 8,     // "network": which secrets count (secrets.h)
};

struct Decision {
    About about = About::host;     // one of a later version is kept, passed on and ignored
    bool is_out = false;           // or ended, or lifted
    bool is_passing = false;       // of an invitation: who joins with it is not listed for good
    bool is_merged = false;        // of roles: it lists what keepers that were apart have decided
    std::uint64_t number = 0;      // 0: listed by the keeper's daemon itself; a person's begin at 1
    std::uint64_t decided_ms = 0;  // Unix time, for people
    // When an invitation ends, Unix time, 0 for never; of a closing, how many hosts were decided
    // about by then.
    std::uint64_t limit = 0;
    std::string subject;             // 32 or 64 bytes of keys, or a pattern
    std::string name;                // what the host called itself then, or an invitation's name
    std::vector<std::string> roles;  // ascending
    Bytes detail;                    // of secrets, and of a change of one role (roles.h)
    std::string user;                // who has ordered it on the keeper's host (user_name.h)

    bool operator==(const Decision&) const = default;
};

std::string subject_of(const crypto::NodeId& key);
// Precondition: it is about a host, its roles, an invitation or an admission.
crypto::NodeId key_of(const Decision& decision);
// Precondition: it is an admission.
crypto::NodeId invitation_of(const Decision& decision);
std::string subject_of_admission(const crypto::NodeId& host, const crypto::NodeId& invitation);

inline constexpr std::size_t kDecisionSizeMax = 900;  // as it travels: wire::kChunkBudget
inline constexpr std::size_t kRolesMax = 8;           // of one host, invitation or pattern
inline constexpr std::size_t kRoleSizeMax = 32;

// 1 to 32 characters of a-z, 0-9 and '-'.
bool is_valid_role(std::string_view role);

//     about u8 | flags u8 | number u64 | decided_ms u64 | limit u64
//     | subject_size u8 | subject | name_size u8 | name | role_count u8 | (size u8 | role) x count
//     | detail_size u16 | detail, if bit 2 of the flags is set (0: out, 1: passing, 3: merged)
//     | user_size u8 | user, if bit 4 is set
// and what later versions add behind it. Precondition: what parse_decision() asks for.
Bytes encode_decision(const Decision& decision);
// Nothing when it is cut, over a bound or no decision. Behind the last role anything may follow.
std::optional<Decision> parse_decision(ByteView body);

// As it travels: signature[64] | body. The signature is over label | network id | body.
struct SignedDecision {
    crypto::Signature signature;
    Bytes body;
    Decision says;  // what the body says

    // `signer`: the keeper; of an admission the invitation.
    static SignedDecision make(const Decision& decision, const crypto::Signer& signer,
                               const crypto::NetworkId& network);
    Bytes encode() const;
    // Without a look at the signature.
    static std::optional<SignedDecision> parse(ByteView bytes);
};

Bytes signed_bytes_of(ByteView body, const crypto::NetworkId& network);

// Of two decisions about one subject: the higher number counts, "out" where two are equal, and then
// the bytes, so that all choose alike.
bool outweighs(const SignedDecision& one, const SignedDecision& other);

}  // namespace hearsay::gossip
