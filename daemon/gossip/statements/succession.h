#pragma once

#include "daemon/gossip/statements/shelf.h"

namespace hearsay::gossip {

// Whether a kept message passes to a host from the key that had its name before a reinstall.
// `signed_name` is what the keeper has signed for the host; a name that it only claims never
// counts. What the former key has acknowledged is done, and is not delivered again.
inline bool inherits(std::string_view signed_name, const KeptMessage& message, const Shelf& shelf) {
    const crypto::NodeId* const former = message.letter.key_named(signed_name);
    if (former == nullptr) return false;
    const KeptStatement* const receipt = shelf.find(KeptStatement::place_of_receipt(*former));
    return receipt == nullptr || !receipt->covers(message);
}

}  // namespace hearsay::gossip
