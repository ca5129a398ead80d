#include "crypto/sealed.h"

#include <sodium.h>

#include <map>
#include <utility>

#include "base/byte_io.h"
#include "base/insist.h"
#include "crypto/random.h"
#include "crypto/session.h"

namespace hearsay::crypto {
namespace {

constexpr std::size_t kSealedSlotsAt = 1 + Hash::kSize;
static_assert(kSealedSlotSize == crypto_box_SEALBYTES + Secret::kSize);
static_assert(sealed_size(0, 0) == kSealedSlotsAt + kTagSize);
constexpr std::size_t kSharedCiphertextAt = 1 + sizeof(std::uint64_t);
constexpr std::size_t kConvertedKeysMax = 1024;  // more than one message has recipients

using BoxKey = std::array<std::uint8_t, crypto_box_PUBLICKEYBYTES>;

struct TextKeys {
    Secret key;
    Hash check;
};

TextKeys derive_text_keys(const Secret& content_key) {
    std::array<std::uint8_t, Secret::kSize + Hash::kSize> both{};
    crypto_generichash(both.data(), both.size(), kSealedLabel.bytes.data(), Label::kSize,
                       content_key.view().data(), Secret::kSize);
    TextKeys keys{Secret(ByteView(both).first(Secret::kSize)),
                  Hash::from(ByteView(both).last(Hash::kSize))};
    wipe(both);
    return keys;
}

Bytes associated_bytes(ByteView context, ByteView head) {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.bytes(kSealedLabel.view());
    writer.bytes(context);
    writer.bytes(head);
    return bytes;
}

// Returns null for what is no point of the curve's main subgroup. That test takes as long as a key
// exchange, so each thread remembers its results, which are public.
const BoxKey* converted_key(const NodeId& recipient) {
    thread_local std::map<NodeId, BoxKey> converted;
    if (const auto found = converted.find(recipient); found != converted.end())
        return &found->second;
    BoxKey key{};
    if (crypto_sign_ed25519_pk_to_curve25519(key.data(), recipient.bytes.data()) != 0)
        return nullptr;
    if (converted.size() == kConvertedKeysMax) converted.clear();
    return &(converted[recipient] = key);
}

// Writes the head of a new content key, and returns the key of the texts.
std::optional<Secret> write_head(std::uint8_t version, std::span<const NodeId> recipients,
                                 MutableBytes head) {
    const Secret content_key = random_secret();
    TextKeys keys = derive_text_keys(content_key);
    head[0] = version;
    std::ranges::copy(keys.check.bytes, head.begin() + 1);
    MutableBytes slots = head.subspan(kSealedSlotsAt);
    for (const NodeId& recipient : recipients) {
        const BoxKey* const to = converted_key(recipient);
        if (to == nullptr || crypto_box_seal(slots.data(), content_key.view().data(), Secret::kSize,
                                             to->data()) != 0)
            return std::nullopt;
        slots = slots.subspan(kSealedSlotSize);
    }
    return std::move(keys.key);
}

}  // namespace

std::optional<Secret> unwrap_head(ByteView head, std::size_t slot, const Signer& host) {
    const std::size_t slot_at = sealed_head_size(slot);
    INSIST(slot_at + kSealedSlotSize <= head.size());
    const auto content_key = host.unwrap_key(head.subspan(slot_at, kSealedSlotSize));
    if (!content_key) return std::nullopt;
    TextKeys keys = derive_text_keys(*content_key);
    if (!equal_in_constant_time(keys.check.view(), head.subspan(1, Hash::kSize)))
        return std::nullopt;
    return std::move(keys.key);
}

std::optional<Bytes> seal_text(std::span<const NodeId> recipients, ByteView context, ByteView text,
                               Bytes* annex) {
    Bytes sealed(sealed_size(text.size(), recipients.size()));
    const MutableBytes head = MutableBytes(sealed).first(sealed_head_size(recipients.size()));
    const auto key = write_head(kSealedVersion, recipients, head);
    if (!key) return std::nullopt;
    // The key encrypts nothing else, so the nonces may be constant.
    const Bytes associated = associated_bytes(context, head);
    ChaChaSealer().seal(*key, 0, associated, text, MutableBytes(sealed).subspan(head.size()));
    if (annex == nullptr || annex->empty()) return sealed;
    const Bytes plain = std::exchange(*annex, Bytes(annex->size() + kTagSize));
    ChaChaSealer().seal(*key, 1, associated, plain, *annex);
    return sealed;
}

std::optional<SealedText> SealedText::parse(ByteView bytes, std::size_t recipients) {
    if (bytes.size() < sealed_size(0, recipients) || bytes[0] != kSealedVersion)
        return std::nullopt;
    const std::size_t head_size = sealed_head_size(recipients);
    return SealedText{bytes.first(head_size), bytes.subspan(head_size)};
}

std::optional<Bytes> SealedText::open(const Signer& host, std::size_t slot, ByteView context,
                                      Bytes* annex) const {
    const auto key = unwrap_head(head, slot, host);
    if (!key) return std::nullopt;
    Bytes text(ciphertext.size() - kTagSize);
    const Bytes associated = associated_bytes(context, head);
    if (!ChaChaSealer().open(*key, 0, associated, ciphertext, text)) return std::nullopt;
    if (annex == nullptr || annex->empty()) return text;
    if (annex->size() < kTagSize) return std::nullopt;
    Bytes plain(annex->size() - kTagSize);
    if (!ChaChaSealer().open(*key, 1, associated, *annex, plain)) return std::nullopt;
    *annex = std::move(plain);
    return text;
}

std::unique_ptr<SharedKey> SharedKey::wrap(std::span<const NodeId> recipients) {
    std::unique_ptr<SharedKey> shared(new SharedKey);
    shared->head_.resize(sealed_head_size(recipients.size()));
    auto key = write_head(kSharedKeyVersion, recipients, shared->head_);
    if (!key) return nullptr;
    shared->key_ = std::move(*key);
    return shared;
}

Bytes SharedKey::seal(ByteView context, ByteView annex, ByteView text) {
    INSIST(annex.size() <= UINT16_MAX);
    const std::uint64_t nonce = next_nonce_++;
    const std::size_t size = sizeof(std::uint16_t) + annex.size() + text.size();
    Bytes sealed;
    sealed.reserve(kSharedCiphertextAt + size + kTagSize);
    ByteWriter writer(sealed);
    writer.u8(kSharedKeyVersion);
    writer.u64(nonce);
    writer.u16(static_cast<std::uint16_t>(annex.size()));
    writer.bytes(annex);
    writer.bytes(text);
    sealed.resize(sealed.size() + kTagSize);
    const MutableBytes ciphertext = MutableBytes(sealed).subspan(kSharedCiphertextAt);
    ChaChaSealer().seal(key_, nonce, context, ciphertext.first(size), ciphertext);
    return sealed;
}

std::optional<OpenedText> open_shared_text(const Secret& key, ByteView context,
                                           MutableBytes sealed) {
    ByteReader reader(sealed);
    if (reader.u8() != kSharedKeyVersion) return std::nullopt;
    const std::uint64_t nonce = reader.u64();
    if (!reader.ok()) return std::nullopt;
    const MutableBytes ciphertext = sealed.subspan(kSharedCiphertextAt);
    if (!ChaChaSealer().open(key, nonce, context, ciphertext, ciphertext)) return std::nullopt;
    ByteReader plain(ciphertext.first(ciphertext.size() - kTagSize));
    const ByteView annex = plain.bytes(plain.u16());
    return plain.ok() ? std::optional(OpenedText{annex, plain.rest()}) : std::nullopt;
}

}  // namespace hearsay::crypto
