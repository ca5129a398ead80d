#include "crypto/leaves/leaf_hashes.h"

#include <algorithm>

#include "base/insist.h"
#include "crypto/leaves/leaf_head.h"
#include "crypto/leaves/vector_blake2b.h"

namespace hearsay::crypto {
namespace {

constexpr std::size_t kLanesMax = 8;

void hash_inputs(std::span<const HashInput> inputs, std::span<Hash> hashes) {
    if (inputs.size() == 1)
        hashes[0] = blake2b({inputs[0].head, inputs[0].body});
    else
        vector_blake2b(inputs, hashes);
}

}  // namespace

std::size_t hash_lanes() {
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx512f") != 0) return 8;
    if (__builtin_cpu_supports("avx2") != 0) return 4;
#endif
    return 1;
}

void hash_leaves(std::span<const Leaf> leaves, std::span<Hash> hashes, std::size_t lanes) {
    INSIST(leaves.size() == hashes.size() && lanes <= hash_lanes());
    std::array<std::array<std::uint8_t, kLeafHeadSize>, kLanesMax> heads;
    std::array<HashInput, kLanesMax> inputs;
    for (std::size_t first = 0, count = 0; first < leaves.size(); first += count) {
        count = 0;
        for (const Leaf& leaf : leaves.subspan(first, std::min(lanes, leaves.size() - first))) {
            if (leaf.bytes.size() != leaves[first].bytes.size()) break;
            heads[count] = leaf_head(leaf.position);
            inputs[count] = {heads[count], leaf.bytes};
            ++count;
        }
        hash_inputs(std::span(inputs).first(count), hashes.subspan(first, count));
    }
}

void hash_level(std::span<const Hash> nodes, std::span<Hash> parents, std::size_t lanes) {
    static_assert(sizeof(Hash) == Hash::kSize, "a pair is hashed where it lies");
    const std::size_t pairs = nodes.size() / 2;
    INSIST(parents.size() == nodes.size() - pairs && lanes <= hash_lanes());
    const auto* const bytes = reinterpret_cast<const std::uint8_t*>(nodes.data());
    std::array<HashInput, kLanesMax> inputs;
    for (std::size_t first = 0; first < pairs; first += lanes) {
        const std::size_t count = std::min(lanes, pairs - first);
        for (std::size_t i = 0; i < count; ++i)
            inputs[i] = {kNodeHead, {bytes + 2 * (first + i) * Hash::kSize, 2 * Hash::kSize}};
        hash_inputs(std::span(inputs).first(count), parents.subspan(first, count));
    }
    if (nodes.size() % 2 == 1) parents.back() = nodes.back();
}

}  // namespace hearsay::crypto
