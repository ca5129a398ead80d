#pragma once

#include "crypto/hash.h"

// BLAKE2b (RFC 7693) of several inputs side by side, in the lanes of vector registers. Nothing that
// is hashed here is secret.
namespace hearsay::crypto {

// The head and then the body are hashed. A head has at most 128 bytes, and is not empty.
struct HashInput {
    ByteView head;
    ByteView body;
};

// Precondition: 2 to hash_lanes() inputs, whose heads have one size and whose bodies have one size.
// All inputs are read before the first hash is written.
void vector_blake2b(std::span<const HashInput> inputs, std::span<Hash> hashes);

}  // namespace hearsay::crypto
