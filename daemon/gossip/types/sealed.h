#pragma once

#include <optional>
#include <string_view>

#include "crypto/sealed.h"
#include "daemon/gossip/types/letter.h"

// Sealed messages: the letter names the recipients, and the payload is a crypto::SealedText with a
// slot for each, in the same order. With a shared key the letter has the slots, and the payloads
// are shared texts. Sealing needs entropy, so the host does it (daemon/node/sealing.h); the engine
// opens.
namespace hearsay::gossip {

// Slots with its first 8 bytes that a host tries. More than one only if keys collide; without a
// bound one message could cost a host 700 key exchanges.
inline constexpr std::size_t kSealedTriesMax = 8;

// What sealing adds to a text. It counts towards the limits of a payload.
constexpr std::size_t sealed_overhead(std::size_t recipients) {
    return crypto::sealed_size(0, recipients) + recipients * sizeof(std::uint64_t);
}

// Where a sealed payload belongs. It opens nowhere else: no member can sign the ciphertext of
// another as its own, or move it to another topic or question.
struct SealedContext {
    const crypto::NetworkId& network;
    const crypto::NodeId& publisher;
    std::string_view topic;
    const Letter& letter;

    //     network[32] | publisher[32] | kind u8 | topic_size u8 | topic
    //     | question: uid[16] | index u32, zeros unless it is an answer | count u16 | recipients
    // With a shared key it ends before the count, so that a message's cost does not grow with it.
    Bytes encode() const;
};

// nullopt: it is not sealed for this host, or was changed.
// `headers`, if given, become those of the letter, opened.
std::optional<Bytes> open_sealed(const SealedContext& context, ByteView payload,
                                 const crypto::Signer& host, Bytes* headers = nullptr);
// The key of the payloads of a letter with a shared head. nullopt: it has no slot for this host.
std::optional<crypto::Secret> unwrap_shared_key(const Letter& letter, const crypto::Signer& host);

}  // namespace hearsay::gossip
