#pragma once

#include <optional>
#include <string>
#include <string_view>

// Lets a program check and compare texts and tokens without using crypto/ itself.
namespace hearsay::config {

// 16 hexadecimal digits that change with the text.
std::string checksum_of(std::string_view text);

struct TokenDigest {
    std::string name;     // of the network
    std::string id;       // the same for all tokens of one network
    std::string secrets;  // their checksum; for comparing, never for showing
    bool is_invitation;
};

bool is_network_name(std::string_view name);
// nullopt: the text holds no valid token.
std::optional<TokenDigest> digest_of_token(std::string_view text);

}  // namespace hearsay::config
