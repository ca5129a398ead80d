#pragma once

#include "crypto/signing.h"
#include "daemon/gossip/statements/durable/kept_statement.h"
#include "daemon/gossip/store/chunk_store.h"

// The bytes of daemon/gossip/types/portable_batch.h.
namespace hearsay::gossip {

// Precondition: it is whole.
Bytes to_portable(const StoredBatch& batch);
Bytes to_portable(const KeptStatement& message);

struct PortableBatch {
    wire::BatchHeader header;
    crypto::Uid uid;
    ByteView body;
    crypto::Signature signature{};
    crypto::Hash root{};
    ByteView cuts{};
};

// Its chunks, without headers and paths, and their tree. nullopt: they do not have its root.
struct PortableChunks {
    std::vector<wire::Chunk> chunks;
    crypto::PartialTree tree;
};
std::optional<PortableChunks> chunks_of(const PortableBatch& batch);

// The reverse of to_portable(), for a batch outside the store. The signature is not checked, and
// the header views `bytes`. nullopt: they are damaged.
std::optional<StoredBatch> from_portable(ByteView bytes, const crypto::NetworkId& network);

// Both return nullopt if the bytes are of the other kind or damaged. With a `verifier` they also
// prove that the publisher has signed them for this network. The first views `bytes`.
std::optional<PortableBatch> read_portable_batch(ByteView bytes, const crypto::NetworkId& network,
                                                 const crypto::Verifier* verifier);
std::optional<KeptStatement> read_portable_kept(ByteView bytes, const crypto::NetworkId& network,
                                                const crypto::Verifier* verifier);

}  // namespace hearsay::gossip
