#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "crypto/ids.h"
#include "daemon/gossip/types/refusal.h"

namespace hearsay::gossip {

// What a host says about a key, to be read by everybody for as long as it stands.
struct Value {
    // Of key and text together: with its signature it fits one frame.
    static constexpr std::size_t kSizeMax = 900;

    crypto::NodeId host;
    std::string key;            // as a topic
    std::string text;           // UTF-8
    std::uint64_t version = 0;  // the newest of a host and key counts; Unix time in ms, or above it
    std::uint64_t since_ms = 0;  // Unix time it was set
    std::uint64_t until_ms = 0;  // 0: until it is unset
    bool is_set = true;          // false: it was unset
    bool is_held = false;        // by a running program: gone with its host
    // A later `set` has replaced it. Board::list() works that out; it is not signed or sent.
    mutable bool is_superseded = false;

    bool operator==(const Value&) const = default;
};

struct ValueOrder {
    std::string key;
    std::string text;
    std::uint64_t until_ms = 0;
    bool is_held = false;
    bool is_of_daemon = false;  // it takes none of the keys that programs may set
};

}  // namespace hearsay::gossip
