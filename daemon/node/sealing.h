#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "daemon/gossip/types/letter.h"
#include "daemon/gossip/types/refusal.h"

// Seals a message for its recipients (daemon/gossip/types/sealed.h). It is outside the engine
// because it needs entropy and takes about 0.1 ms for each recipient, too long for the event loop.
namespace hearsay::host {

using gossip::kSealedRecipientsMax;

struct Sealing {
    crypto::NetworkId network;
    crypto::NodeId publisher;
    std::string topic;      // as it is given to Engine::publish
    gossip::Letter letter;  // with its headers in the clear; `to` is ignored
    std::vector<crypto::NodeId> recipients;  // 1 to kSealedRecipientsMax, each once
};

// To be given to Engine::publish as they are, also with a kept lifetime. An answer may be published
// again with `is_again` set.
struct SealedLetter {
    gossip::Letter letter;
    Bytes payload;
};

// May be called on any thread.
Result<SealedLetter, gossip::Refusal> seal_letter(const Sealing& sealing, ByteView text);

}  // namespace hearsay::host
