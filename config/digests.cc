#include "config/digests.h"

#include "crypto/hash.h"
#include "crypto/keeping.h"

namespace hearsay::config {

std::string checksum_of(std::string_view text) {
    return crypto::to_hex(crypto::blake2b({bytes_of(text)}).view()).substr(0, 16);
}

bool is_network_name(std::string_view name) { return crypto::is_valid_network_name(name); }

std::optional<TokenDigest> digest_of_token(std::string_view text) {
    const auto token = crypto::decode_any_token(text);
    if (!token) return std::nullopt;
    const crypto::Network& network = token->network;
    return TokenDigest{network.name, crypto::to_hex(network.id.view()),
                       checksum_of(crypto::encode_token(network)), token->invitation.has_value()};
}

}  // namespace hearsay::config
