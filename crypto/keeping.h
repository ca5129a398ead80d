#pragma once

#include <optional>

#include "crypto/labels.h"
#include "crypto/network.h"

// Who keeps a network, and how others are let in. The keeper key is an Ed25519 key of its own: it
// signs decisions (gossip::Decision) and nothing else, and stays on the hosts that keep the
// network. An invitation is another one, whose seed travels in a token.
namespace hearsay::crypto {

inline constexpr Label kKeptNetworkLabel = label("hearsay/v1/kept-network");
inline constexpr Label kInvitationLabel = label("hearsay/v1/invitation");
inline constexpr Label kDecisionLabel = label("hearsay/v1/decision");
inline constexpr Label kSecretPrintLabel = label("hearsay/v1/secret-print");

// The id of a network made with its keeper, H(kKeptNetworkLabel | keeper): whoever knows the id can
// check who keeps it, and no member can claim it.
NetworkId kept_network_id(const NodeId& keeper);

struct Invitation {
    Secret seed;    // of its key, with which whoever joins signs its own
    NodeId keeper;  // who keeps the network: one made without a keeper proves it by nothing else
};

// The seed of the invitation that a keeper made at that time, Unix time: nothing has to be stored
// to show its token again.
Secret invitation_seed(const Secret& keeper, std::uint64_t made_ms);

struct Token {
    Network network;
    std::optional<Invitation> invitation;
};

// A token of version 2: that of encode_token() with the invitation behind the secrets.
std::string encode_invitation(const Network& network, const Invitation& invitation);
// Reads both versions.
Result<Token, TokenError> decode_any_token(std::string_view text);

}  // namespace hearsay::crypto
