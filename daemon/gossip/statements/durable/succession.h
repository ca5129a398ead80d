#pragma once

#include "daemon/gossip/statements/access/decisions.h"
#include "daemon/gossip/statements/durable/shelf.h"

namespace hearsay::gossip {

// The name under which a person has accepted the host; empty: none has. A keeper also signs by
// itself whatever name an invited host gives, and that proves no reinstall.
inline std::string_view accepted_name(const Decisions& decisions, const crypto::NodeId& host) {
    const SignedDecision* const decided = decisions.find(About::host, subject_of(host));
    if (decided == nullptr || decided->says.is_out || decided->says.number == 0) return {};
    return decided->says.name;
}

// Whether a kept message passes to a host from the key that had its name before a reinstall. What
// the former key has acknowledged is done, and is not delivered again.
inline bool inherits(const Decisions& decisions, const crypto::NodeId& host,
                     const KeptMessage& message, const Shelf& shelf) {
    if (message.letter.named.empty()) return false;
    const crypto::NodeId* const former = message.letter.key_named(accepted_name(decisions, host));
    if (former == nullptr) return false;
    const KeptStatement* const receipt = shelf.find(KeptStatement::place_of_receipt(*former));
    return receipt == nullptr || !receipt->covers(message);
}

}  // namespace hearsay::gossip
