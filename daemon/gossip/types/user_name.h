#pragma once

#include <string>
#include <string_view>

#include "base/byte_io.h"

// The local account that a host names in a letter or a decision:  size u8 | name
// It is that host's claim: good for logs, never for a permission.
namespace hearsay::gossip {

// Twice what useradd allows, for the ann@example.org of directory services.
inline constexpr std::size_t kUserSizeMax = 64;

// `name` as it can travel: UTF-8 without control characters, within the bound. Any other name is
// cut, and has '?' for each byte that is not printable ASCII.
std::string fit_user_name(std::string_view name);

void write_user_name(ByteWriter& writer, std::string_view name);
// Empty unless it is as fit_user_name() leaves it. The letter or decision stands either way, as it
// does on hosts that ignore the name.
std::string read_user_name(ByteReader& reader);

}  // namespace hearsay::gossip
