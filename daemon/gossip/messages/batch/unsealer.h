#pragma once

#include <vector>

#include "daemon/gossip/types/outputs.h"
#include "daemon/gossip/types/sealed.h"

namespace hearsay::gossip {

// Opens the sealed messages of one letter, and holds what they then point to. A reader may take a
// batch in many small steps, so messages that the last call has opened are not decrypted again.
class Unsealer {
public:
    // Makes the payloads and headers of `messages` view `text`. Returns false, and leaves the
    // messages as they are, unless all of them open.
    // Precondition: they are at least one, of one batch, and ordered by their index.
    bool open(const crypto::NetworkId& network, const crypto::Signer& host,
              std::span<Delivery> messages);

    Bytes text;
    Letter letter;  // of the opened messages, addressed to this host alone

private:
    bool has_opened(const Delivery& message) const;
    bool open_single(const SealedContext& context, const crypto::Signer& host, ByteView payload);
    bool open_shared(const SealedContext& context, const crypto::Signer& host,
                     std::span<const Delivery> messages);

    crypto::Uid uid_;
    std::vector<std::optional<crypto::OpenedText>> opened_;  // by the index in the batch
};

}  // namespace hearsay::gossip
