#pragma once

#include "crypto/ids.h"

namespace hearsay::gossip {

struct MessageId {
    crypto::Uid uid;
    std::uint32_t index = 0;  // of the message in its batch
    auto operator<=>(const MessageId&) const = default;
};

}  // namespace hearsay::gossip
