#pragma once

#include <memory>

#include "crypto/signing.h"
#include "daemon/gossip/messages/batch/batch_content.h"
#include "daemon/gossip/types/portable_batch.h"

// From the bytes of portable_batch.h to their messages. It needs no engine, so any thread may do
// it.
namespace hearsay::gossip {

// The messages as they were published, so sealed ones stay sealed. Null: the bytes are damaged, or
// the `verifier`, if there is one, finds them forged.
std::unique_ptr<OpenedBatch> open_portable(Bytes bytes, const crypto::NetworkId& network,
                                           const crypto::Verifier* verifier);

// Calls `visit` with each message of the section. `delivery` has what all of its batch share.
template <typename Visit>
void for_each_message(const BatchContent& content, Delivery delivery, const Section& section,
                      const Visit& visit) {
    delivery.run_seq = content.run_seq;
    delivery.topic = section.topic;
    delivery.body_headers = section.headers;
    for (std::size_t i = section.begin; i < section.end; ++i) {
        delivery.id.index = static_cast<std::uint32_t>(i);
        delivery.payload = content.payloads[i];
        delivery.changes_topic = i > 0 && i == section.begin;
        visit(delivery);
    }
}

Bytes from_former_network(const crypto::NetworkId& network, ByteView bytes);

}  // namespace hearsay::gossip
