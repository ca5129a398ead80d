#include "crypto/sealed.h"

#include <sodium.h>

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

// The conversion refuses what is no point of the curve's main subgroup.
bool wrap_key(const Secret& content_key, const NodeId& recipient, MutableBytes slot) {
    std::array<std::uint8_t, crypto_box_PUBLICKEYBYTES> box_key{};
    return crypto_sign_ed25519_pk_to_curve25519(box_key.data(), recipient.bytes.data()) == 0 &&
           crypto_box_seal(slot.data(), content_key.view().data(), Secret::kSize, box_key.data()) ==
               0;
}

}  // namespace

std::optional<Bytes> seal_text(std::span<const NodeId> recipients, ByteView context, ByteView text,
                               Bytes* annex) {
    const Secret content_key = random_secret();
    const TextKeys keys = derive_text_keys(content_key);
    Bytes sealed(sealed_size(text.size(), recipients.size()));
    sealed[0] = kSealedVersion;
    std::ranges::copy(keys.check.bytes, sealed.begin() + 1);
    MutableBytes rest = MutableBytes(sealed).subspan(kSealedSlotsAt);
    for (const NodeId& recipient : recipients) {
        if (!wrap_key(content_key, recipient, rest.first(kSealedSlotSize))) return std::nullopt;
        rest = rest.subspan(kSealedSlotSize);
    }
    const ByteView head = ByteView(sealed).first(sealed.size() - rest.size());
    // The key encrypts nothing else, so the nonces may be constant.
    const Bytes associated = associated_bytes(context, head);
    ChaChaSealer().seal(keys.key, 0, associated, text, rest);
    if (annex == nullptr || annex->empty()) return sealed;
    const Bytes plain = std::exchange(*annex, Bytes(annex->size() + kTagSize));
    ChaChaSealer().seal(keys.key, 1, associated, plain, *annex);
    return sealed;
}

std::optional<SealedText> SealedText::parse(ByteView bytes, std::size_t recipients) {
    if (bytes.size() < sealed_size(0, recipients) || bytes[0] != kSealedVersion)
        return std::nullopt;
    const std::size_t head_size = kSealedSlotsAt + recipients * kSealedSlotSize;
    return SealedText{bytes.first(head_size), bytes.subspan(head_size)};
}

std::optional<Bytes> SealedText::open(const Signer& host, std::size_t slot, ByteView context,
                                      Bytes* annex) const {
    const std::size_t slot_at = kSealedSlotsAt + slot * kSealedSlotSize;
    INSIST(slot_at + kSealedSlotSize <= head.size());
    const auto content_key = host.unwrap_key(head.subspan(slot_at, kSealedSlotSize));
    if (!content_key) return std::nullopt;
    const TextKeys keys = derive_text_keys(*content_key);
    if (!equal_in_constant_time(keys.check.view(), head.subspan(1, Hash::kSize)))
        return std::nullopt;
    Bytes text(ciphertext.size() - kTagSize);
    const Bytes associated = associated_bytes(context, head);
    if (!ChaChaSealer().open(keys.key, 0, associated, ciphertext, text)) return std::nullopt;
    if (annex == nullptr || annex->empty()) return text;
    if (annex->size() < kTagSize) return std::nullopt;
    Bytes plain(annex->size() - kTagSize);
    if (!ChaChaSealer().open(keys.key, 1, associated, *annex, plain)) return std::nullopt;
    *annex = std::move(plain);
    return text;
}

}  // namespace hearsay::crypto
