#include "crypto/leaves/leaf_hashes.h"

#include <algorithm>
#include <utility>

#include "base/insist.h"
#include "crypto/leaves/leaf_head.h"

namespace hearsay::crypto {
namespace {

constexpr std::size_t kLanes = 4;

#if defined(__x86_64__)

// BLAKE2b (RFC 7693) of four messages side by side: what libsodium does to four words of one
// message is done here to one word of four. Nothing here is secret.
#define HEARSAY_AVX2 __attribute__((target("avx2")))
#define HEARSAY_AVX2_INLINE __attribute__((target("avx2"), always_inline)) inline

using Words = std::uint64_t __attribute__((vector_size(8 * kLanes)));

constexpr std::size_t kBlockSize = 128;
constexpr std::array<std::uint64_t, 8> kStart{
    0x6a09e667f3bcc908, 0xbb67ae8584caa73b, 0x3c6ef372fe94f82b, 0xa54ff53a5f1d36f1,
    0x510e527fade682d1, 0x9b05688c2b3e6c1f, 0x1f83d9abfb41bd6b, 0x5be0cd19137e2179};
constexpr std::uint8_t kOrder[10][16] = {{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15},
                                         {14, 10, 4, 8, 9, 15, 13, 6, 1, 12, 0, 2, 11, 7, 5, 3},
                                         {11, 8, 12, 0, 5, 2, 15, 13, 10, 14, 3, 6, 7, 1, 9, 4},
                                         {7, 9, 3, 1, 13, 12, 11, 14, 2, 6, 5, 10, 4, 0, 15, 8},
                                         {9, 0, 5, 7, 2, 4, 10, 15, 14, 1, 11, 12, 6, 8, 3, 13},
                                         {2, 12, 6, 10, 0, 11, 8, 3, 4, 13, 7, 5, 15, 14, 1, 9},
                                         {12, 5, 1, 15, 14, 13, 4, 10, 0, 7, 6, 3, 9, 2, 8, 11},
                                         {13, 11, 7, 14, 12, 1, 3, 9, 5, 0, 15, 4, 8, 6, 2, 10},
                                         {6, 15, 14, 9, 11, 3, 0, 8, 12, 2, 13, 7, 1, 4, 10, 5},
                                         {10, 2, 8, 4, 7, 6, 1, 5, 15, 11, 9, 14, 3, 12, 13, 0}};

// Turns each word right by whole bytes: one instruction, where shifts take three.
template <int kBytes, int... kPlace>
HEARSAY_AVX2_INLINE void turn(Words& words, std::integer_sequence<int, kPlace...>) {
    using Octets = std::uint8_t __attribute__((vector_size(sizeof(Words))));
    const auto octets = reinterpret_cast<Octets>(words);
    words = reinterpret_cast<Words>(
        __builtin_shufflevector(octets, octets, (kPlace / 8 * 8 + (kPlace + kBytes) % 8)...));
}
constexpr std::make_integer_sequence<int, sizeof(Words)> kEachByte;

// Four words from each of the blocks, as one of each in every `out`.
HEARSAY_AVX2_INLINE void load_across(const std::uint8_t* const* blocks, std::size_t at,
                                     Words* out) {
    Words a, b, c, d;
    std::memcpy(&a, blocks[0] + at, sizeof(Words));
    std::memcpy(&b, blocks[1] + at, sizeof(Words));
    std::memcpy(&c, blocks[2] + at, sizeof(Words));
    std::memcpy(&d, blocks[3] + at, sizeof(Words));
    const Words even_low = __builtin_shufflevector(a, b, 0, 4, 2, 6);
    const Words odd_low = __builtin_shufflevector(a, b, 1, 5, 3, 7);
    const Words even_high = __builtin_shufflevector(c, d, 0, 4, 2, 6);
    const Words odd_high = __builtin_shufflevector(c, d, 1, 5, 3, 7);
    out[0] = __builtin_shufflevector(even_low, even_high, 0, 1, 4, 5);
    out[1] = __builtin_shufflevector(odd_low, odd_high, 0, 1, 4, 5);
    out[2] = __builtin_shufflevector(even_low, even_high, 2, 3, 6, 7);
    out[3] = __builtin_shufflevector(odd_low, odd_high, 2, 3, 6, 7);
}

HEARSAY_AVX2_INLINE void mix(Words& a, Words& b, Words& c, Words& d, const Words& x,
                             const Words& y) {
    a += b + x;
    d ^= a;
    turn<4>(d, kEachByte);
    c += d;
    b ^= c;
    turn<3>(b, kEachByte);
    a += b + y;
    d ^= a;
    turn<2>(d, kEachByte);
    c += d;
    b ^= c;
    b = (b >> 63) | (b + b);
}

template <std::size_t kRound>
HEARSAY_AVX2_INLINE void mix_all(Words* v, const Words* m) {
    constexpr const std::uint8_t* s = kOrder[kRound % 10];
    mix(v[0], v[4], v[8], v[12], m[s[0]], m[s[1]]);
    mix(v[1], v[5], v[9], v[13], m[s[2]], m[s[3]]);
    mix(v[2], v[6], v[10], v[14], m[s[4]], m[s[5]]);
    mix(v[3], v[7], v[11], v[15], m[s[6]], m[s[7]]);
    mix(v[0], v[5], v[10], v[15], m[s[8]], m[s[9]]);
    mix(v[1], v[6], v[11], v[12], m[s[10]], m[s[11]]);
    mix(v[2], v[7], v[8], v[13], m[s[12]], m[s[13]]);
    mix(v[3], v[4], v[9], v[14], m[s[14]], m[s[15]]);
}

// `end`: how many bytes there are up to the end of this block.
HEARSAY_AVX2 void compress(Words* state, const std::uint8_t* const* blocks, std::uint64_t end,
                           bool is_last) {
    Words m[16];
    for (std::size_t i = 0; i < 16; i += kLanes) load_across(blocks, 8 * i, m + i);
    Words v[16];
    for (std::size_t i = 0; i < 8; ++i) {
        v[i] = state[i];
        v[i + 8] = Words{} + kStart[i];
    }
    v[12] ^= end;
    if (is_last) v[14] = ~v[14];
    mix_all<0>(v, m);
    mix_all<1>(v, m);
    mix_all<2>(v, m);
    mix_all<3>(v, m);
    mix_all<4>(v, m);
    mix_all<5>(v, m);
    mix_all<6>(v, m);
    mix_all<7>(v, m);
    mix_all<8>(v, m);
    mix_all<9>(v, m);
    mix_all<10>(v, m);
    mix_all<11>(v, m);
    for (std::size_t i = 0; i < 8; ++i) state[i] ^= v[i] ^ v[i + 8];
}

// Precondition: all of one length.
HEARSAY_AVX2 void hash_four(const std::array<const Leaf*, kLanes>& leaves,
                            std::array<Hash, kLanes>& hashes) {
    const std::size_t size = kLeafHeadSize + leaves[0]->bytes.size();
    Words state[8];
    for (std::size_t i = 0; i < 8; ++i) state[i] = Words{} + kStart[i];
    state[0] ^= 0x01010000 ^ Hash::kSize;
    std::array<std::array<std::uint8_t, kBlockSize>, kLanes> copies;
    std::array<const std::uint8_t*, kLanes> blocks{};
    for (std::size_t at = 0; at < size; at += kBlockSize) {
        const std::size_t end = std::min(at + kBlockSize, size);
        for (std::size_t lane = 0; lane < kLanes; ++lane) {
            const std::uint8_t* const bytes = leaves[lane]->bytes.data();
            if (at > 0 && end == at + kBlockSize) {
                blocks[lane] = bytes + at - kLeafHeadSize;
                continue;
            }
            auto& copy = copies[lane];
            copy.fill(0);
            const auto head = leaf_head(leaves[lane]->position);
            const std::size_t head_size = at == 0 ? kLeafHeadSize : 0;
            std::copy_n(head.begin(), head_size, copy.begin());
            const std::size_t from = at + head_size - kLeafHeadSize;
            std::copy_n(bytes + from, end - kLeafHeadSize - from, copy.begin() + head_size);
            blocks[lane] = copy.data();
        }
        compress(state, blocks.data(), end, end == size);
    }
    for (std::size_t lane = 0; lane < kLanes; ++lane)
        for (std::size_t i = 0; i < Hash::kSize / 8; ++i) {
            const std::uint64_t word = state[i][lane];
            std::memcpy(hashes[lane].bytes.data() + 8 * i, &word, 8);
        }
}

bool has_lanes() { return __builtin_cpu_supports("avx2") != 0; }

#else

bool has_lanes() { return false; }
void hash_four(const std::array<const Leaf*, kLanes>&, std::array<Hash, kLanes>&) {}

#endif

}  // namespace

void hash_leaves(std::span<const Leaf> leaves, std::span<Hash> hashes) {
    static const bool kHasLanes = has_lanes();
    INSIST(leaves.size() == hashes.size());
    std::size_t count = 0;
    for (std::size_t i = 0; i < leaves.size(); i += count) {
        count = 1;
        while (kHasLanes && count < kLanes && i + count < leaves.size() &&
               leaves[i + count].bytes.size() == leaves[i].bytes.size())
            ++count;
        if (count == 1) {
            hashes[i] = leaf_hash(leaves[i].position, leaves[i].bytes);
            continue;
        }
        // A lane for which there is no leaf does the last one again.
        std::array<const Leaf*, kLanes> four{};
        std::array<Hash, kLanes> found;
        for (std::size_t lane = 0; lane < kLanes; ++lane)
            four[lane] = &leaves[i + std::min(lane, count - 1)];
        hash_four(four, found);
        std::copy_n(found.begin(), count, hashes.begin() + static_cast<std::ptrdiff_t>(i));
    }
}

}  // namespace hearsay::crypto
