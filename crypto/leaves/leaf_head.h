#pragma once

#include "crypto/hash.h"

namespace hearsay::crypto {

// What is hashed before the two children of a node.
inline constexpr std::array<std::uint8_t, 1> kNodeHead{0x01};

// What is hashed before a leaf's bytes: 0x00 | index u16 | first_message u32 | lead u16.
inline constexpr std::size_t kLeafHeadSize = 9;

inline std::array<std::uint8_t, kLeafHeadSize> leaf_head(const LeafPosition& position) {
    const auto byte = [](std::uint32_t value, unsigned at) {
        return static_cast<std::uint8_t>(value >> (8 * at));
    };
    const std::uint32_t first = position.first_message;
    return {0x00,           byte(position.index, 0), byte(position.index, 1),
            byte(first, 0), byte(first, 1),          byte(first, 2),
            byte(first, 3), byte(position.lead, 0),  byte(position.lead, 1)};
}

}  // namespace hearsay::crypto
