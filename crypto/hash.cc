#include "crypto/hash.h"

#include <sodium.h>

#include "base/byte_io.h"
#include "base/insist.h"
#include "crypto/keyed_hash.h"
#include "crypto/leaves/leaf_head.h"
#include "crypto/short_hash.h"

namespace hearsay::crypto {

Hash blake2b(std::initializer_list<ByteView> parts) {
    Hash hash;
    crypto_generichash_state state;
    crypto_generichash_init(&state, nullptr, 0, Hash::kSize);
    for (const ByteView part : parts)
        crypto_generichash_update(&state, part.data(), part.size());
    crypto_generichash_final(&state, hash.bytes.data(), Hash::kSize);
    return hash;
}

void keyed_blake2b(MutableBytes out, ByteView key, std::initializer_list<ByteView> parts) {
    INSIST(out.size() >= crypto_generichash_BYTES_MIN);
    INSIST(out.size() <= crypto_generichash_BYTES_MAX);
    crypto_generichash_state state;
    crypto_generichash_init(&state, key.data(), key.size(), out.size());
    for (const ByteView part : parts)
        crypto_generichash_update(&state, part.data(), part.size());
    crypto_generichash_final(&state, out.data(), out.size());
    sodium_memzero(&state, sizeof state);
}

Uid uid_of(ByteView signed_bytes) { return Uid::from(blake2b({signed_bytes}).view()); }

Hash leaf_hash(const LeafPosition& position, ByteView bytes) {
    return blake2b({leaf_head(position), bytes});
}

Hash merkle_node(const Hash& left, const Hash& right) {
    return blake2b({kNodeHead, left.view(), right.view()});
}

std::size_t merkle_path_size(std::size_t index, std::size_t count) {
    INSIST(index < count);
    std::size_t size = 0;
    for (; count > 1; count = count / 2 + count % 2, index /= 2)
        if ((index ^ 1) < count) ++size;
    return size;
}

std::optional<Hash> merkle_root_from_path(const Hash& leaf, std::size_t index, std::size_t count,
                                          std::span<const Hash> path) {
    if (index >= count || path.size() != merkle_path_size(index, count)) return std::nullopt;
    Hash node = leaf;
    std::size_t used = 0;
    for (; count > 1; count = count / 2 + count % 2, index /= 2) {
        if ((index ^ 1) >= count) continue;
        const Hash& sibling = path[used++];
        node = index % 2 == 0 ? merkle_node(node, sibling) : merkle_node(sibling, node);
    }
    return node;
}

static_assert(std::tuple_size_v<ShortHashKey> == crypto_shorthash_siphash24_KEYBYTES);

std::uint64_t short_hash(const ShortHashKey& key, ByteView bytes) {
    std::array<std::uint8_t, crypto_shorthash_siphash24_BYTES> hash{};
    crypto_shorthash_siphash24(hash.data(), bytes.data(), bytes.size(), key.data());
    return ByteReader(hash).u64();
}

}  // namespace hearsay::crypto
