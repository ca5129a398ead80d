#pragma once

#include <vector>

#include "daemon/gossip/types/outputs.h"
#include "tests/bench/relay/peer.h"

namespace hearsay::relay {

// What a publisher's neighbour would send, made before the clock runs.
struct Traffic {
    std::vector<Bytes> plaintexts;            // of datagrams, in order
    std::vector<gossip::VerifyJob> checks;    // of the signatures in them
    std::size_t messages = 0;
};

// `batches` of `messages` each, on one topic, signed by `publisher`.
Traffic make_traffic(Peer& publisher, std::size_t batches, std::size_t messages,
                     std::size_t payload_size);
// Without a presence its rate would be that of strangers.
Bytes presence_of(Peer& publisher);

}  // namespace hearsay::relay
