#pragma once

#include <memory>
#include <optional>
#include <span>

#include "crypto/labels.h"
#include "crypto/secret.h"
#include "crypto/signing.h"

// Encrypts a text for several hosts, as age does: one random content key, wrapped for each of them.
//
//     key | check  BLAKE2b-512 of kSealedLabel, keyed with the content key
//     head         version u8 | check[32] | crypto_box_seal(content key, recipient)[80] for each
//     sealed text  head | ChaCha20-Poly1305(key, nonce 0, kSealedLabel | context | head, text)
//     annex        the same with nonce 1 and without the head: a second text that travels apart
//
// A shared key (version 2) encrypts many texts, and its head travels apart from them:
//
//     shared text  version u8 | nonce u64
//                  | ChaCha20-Poly1305(key, nonce, context, annex_size u16 | annex | text)
//
// `check` commits to the content key. Poly1305 alone does not, so a sender could otherwise give two
// recipients different keys and texts. Nothing here proves the sender: the caller signs the result,
// and names the signer in `context`.
namespace hearsay::crypto {

inline constexpr Label kSealedLabel = label("hearsay/v1/sealed");
inline constexpr std::uint8_t kSealedVersion = 1;
inline constexpr std::uint8_t kSharedKeyVersion = 2;
inline constexpr std::size_t kSealedSlotSize = 80;  // ephemeral key, tag, content key

constexpr std::size_t sealed_head_size(std::size_t recipients) {
    return 1 + 32 + recipients * kSealedSlotSize;
}

constexpr std::size_t sealed_size(std::size_t text_size, std::size_t recipients) {
    return sealed_head_size(recipients) + text_size + 16;
}

// Uses the system's entropy; may be called on any thread. nullopt: a recipient is no valid key.
// An `annex` that is not empty is sealed in place.
std::optional<Bytes> seal_text(std::span<const NodeId> recipients, ByteView context, ByteView text,
                               Bytes* annex = nullptr);

// Views into the bytes that it was parsed from.
struct SealedText {
    ByteView head;
    ByteView ciphertext;

    // nullopt: of another version, or too short for so many recipients.
    static std::optional<SealedText> parse(ByteView bytes, std::size_t recipients);
    // nullopt: that slot is not this host's, or something was changed.
    // An `annex` that is not empty is opened in place, if all is well.
    // Precondition: slot < recipients.
    std::optional<Bytes> open(const Signer& host, std::size_t slot, ByteView context,
                              Bytes* annex = nullptr) const;
};

// The sender's side of a shared key. It counts its own nonces and cannot be copied, so no nonce is
// used twice.
class SharedKey {
public:
    // Uses the system's entropy; may be called on any thread. Null: a recipient is no valid key.
    static std::unique_ptr<SharedKey> wrap(std::span<const NodeId> recipients);

    const Bytes& head() const { return head_; }
    // Precondition: the annex has less than 64 KiB.
    Bytes seal(ByteView context, ByteView annex, ByteView text);

private:
    SharedKey() = default;

    Secret key_;
    Bytes head_;
    std::uint64_t next_nonce_ = 0;
};

// Returns the key of the texts, or nullopt if that slot is not this host's or fails the check.
// Precondition: the head has that slot.
std::optional<Secret> unwrap_head(ByteView head, std::size_t slot, const Signer& host);

struct OpenedText {
    ByteView annex;
    ByteView text;
};
// Decrypts a shared text in place. nullopt: it is of another version, or something was changed.
std::optional<OpenedText> open_shared_text(const Secret& key, ByteView context,
                                           MutableBytes sealed);

}  // namespace hearsay::crypto
