#include "crypto/leaves/vector_blake2b.h"

#include <algorithm>
#include <utility>

#include "base/insist.h"

namespace hearsay::crypto {

#if defined(__x86_64__)

namespace {

// Such a function is compiled for the instructions of the function that calls it.
#define HEARSAY_INLINE __attribute__((always_inline)) inline

// One word of each input.
using FourWords = std::uint64_t __attribute__((vector_size(32)));
using EightWords = std::uint64_t __attribute__((vector_size(64)));

template <typename Words>
constexpr std::size_t kLanes = sizeof(Words) / sizeof(std::uint64_t);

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

template <std::size_t kBytes, std::size_t... kPlace>
HEARSAY_INLINE void rotate_bytes(FourWords& words, std::index_sequence<kPlace...>) {
    using Octets = std::uint8_t __attribute__((vector_size(sizeof(FourWords))));
    const auto octets = reinterpret_cast<Octets>(words);
    words = reinterpret_cast<FourWords>(
        __builtin_shufflevector(octets, octets, (kPlace / 8 * 8 + (kPlace + kBytes) % 8)...));
}

// To the right. AVX2 has no rotation, and one shuffle of bytes is quicker than two shifts.
template <std::size_t kBits, typename Words>
HEARSAY_INLINE void rotate(Words& words) {
    if constexpr (std::is_same_v<Words, FourWords> && kBits % 8 == 0)
        rotate_bytes<kBits / 8>(words, std::make_index_sequence<sizeof(Words)>());
    else
        words = (words >> kBits) | (words << (64 - kBits));
}

// Transposes a square of words, by exchanging blocks of kSize words and then smaller ones.
template <std::size_t kSize, typename Words, std::size_t... kLane>
HEARSAY_INLINE void transpose(Words* rows, std::index_sequence<kLane...> lanes) {
    constexpr std::size_t kSecond = kLanes<Words>;  // a shuffle counts on in its second operand
    for (std::size_t i = 0; i < kLanes<Words>; ++i) {
        if ((i & kSize) != 0) continue;
        const Words upper = rows[i];
        const Words lower = rows[i + kSize];
        rows[i] = __builtin_shufflevector(
            upper, lower, ((kLane & kSize) != 0 ? kSecond + kLane - kSize : kLane)...);
        rows[i + kSize] = __builtin_shufflevector(
            upper, lower, ((kLane & kSize) != 0 ? kSecond + kLane : kLane + kSize)...);
    }
    if constexpr (kSize > 1) transpose<kSize / 2>(rows, lanes);
}

template <typename Words>
HEARSAY_INLINE void mix(Words& a, Words& b, Words& c, Words& d, const Words& x, const Words& y) {
    a += b + x;
    d ^= a;
    rotate<32>(d);
    c += d;
    b ^= c;
    rotate<24>(b);
    a += b + y;
    d ^= a;
    rotate<16>(d);
    c += d;
    b ^= c;
    rotate<63>(b);
}

template <std::size_t kRound, typename Words>
HEARSAY_INLINE void mix_rounds(Words* v, const Words* m) {
    constexpr const std::uint8_t* s = kOrder[kRound % 10];
    mix(v[0], v[4], v[8], v[12], m[s[0]], m[s[1]]);
    mix(v[1], v[5], v[9], v[13], m[s[2]], m[s[3]]);
    mix(v[2], v[6], v[10], v[14], m[s[4]], m[s[5]]);
    mix(v[3], v[7], v[11], v[15], m[s[6]], m[s[7]]);
    mix(v[0], v[5], v[10], v[15], m[s[8]], m[s[9]]);
    mix(v[1], v[6], v[11], v[12], m[s[10]], m[s[11]]);
    mix(v[2], v[7], v[8], v[13], m[s[12]], m[s[13]]);
    mix(v[3], v[4], v[9], v[14], m[s[14]], m[s[15]]);
    if constexpr (kRound < 11) mix_rounds<kRound + 1>(v, m);
}

// `end`: how many bytes there are up to the end of this block.
template <typename Words>
HEARSAY_INLINE void compress(Words* state, const std::uint8_t* const* blocks, std::uint64_t end,
                             bool is_last) {
    Words m[16];
    for (std::size_t i = 0; i < 16; i += kLanes<Words>) {
        for (std::size_t lane = 0; lane < kLanes<Words>; ++lane)
            std::memcpy(&m[i + lane], blocks[lane] + 8 * i, sizeof(Words));
        transpose<kLanes<Words> / 2>(m + i, std::make_index_sequence<kLanes<Words>>());
    }
    Words v[16];
    for (std::size_t i = 0; i < 8; ++i) {
        v[i] = state[i];
        v[i + 8] = Words{} + kStart[i];
    }
    v[12] ^= end;
    v[14] ^= is_last ? ~std::uint64_t{0} : 0;
    mix_rounds<0>(v, m);
    for (std::size_t i = 0; i < 8; ++i) state[i] ^= v[i] ^ v[i + 8];
}

// The block from `at` to `end` of the input. The first and a short one are put together in `copy`.
HEARSAY_INLINE const std::uint8_t* block_of(const HashInput& input, std::size_t at, std::size_t end,
                                            std::array<std::uint8_t, kBlockSize>& copy) {
    if (at > 0 && end == at + kBlockSize) return input.body.data() + (at - input.head.size());
    copy.fill(0);
    const ByteView head = at == 0 ? input.head : ByteView();
    const ByteView body =
        input.body.subspan(at + head.size() - input.head.size(), end - at - head.size());
    std::ranges::copy(body, std::ranges::copy(head, copy.begin()).out);
    return copy.data();
}

template <typename Words>
HEARSAY_INLINE void hash_in_lanes(std::span<const HashInput> inputs, std::span<Hash> hashes) {
    const std::size_t size = inputs[0].head.size() + inputs[0].body.size();
    Words state[8];
    for (std::size_t i = 0; i < 8; ++i) state[i] = Words{} + kStart[i];
    state[0] ^= 0x01010000 ^ Hash::kSize;
    alignas(Words) std::array<std::array<std::uint8_t, kBlockSize>, kLanes<Words>> copies;
    std::array<const std::uint8_t*, kLanes<Words>> blocks{};
    for (std::size_t at = 0; at < size; at += kBlockSize) {
        const std::size_t end = std::min(at + kBlockSize, size);
        // A lane without an input repeats the first one.
        for (std::size_t lane = 0; lane < kLanes<Words>; ++lane)
            blocks[lane] =
                lane < inputs.size() ? block_of(inputs[lane], at, end, copies[lane]) : blocks[0];
        compress(state, blocks.data(), end, end == size);
    }
    for (std::size_t lane = 0; lane < inputs.size(); ++lane)
        for (std::size_t i = 0; i < Hash::kSize / 8; ++i) {
            const std::uint64_t word = state[i][lane];
            std::memcpy(hashes[lane].bytes.data() + 8 * i, &word, 8);
        }
}

__attribute__((target("avx2"))) void hash_four(std::span<const HashInput> inputs,
                                               std::span<Hash> hashes) {
    hash_in_lanes<FourWords>(inputs, hashes);
}

__attribute__((target("avx512f"))) void hash_eight(std::span<const HashInput> inputs,
                                                   std::span<Hash> hashes) {
    hash_in_lanes<EightWords>(inputs, hashes);
}

}  // namespace

void vector_blake2b(std::span<const HashInput> inputs, std::span<Hash> hashes) {
    INSIST(inputs.size() == hashes.size());
    inputs.size() > kLanes<FourWords> ? hash_eight(inputs, hashes) : hash_four(inputs, hashes);
}

#else

void vector_blake2b(std::span<const HashInput> inputs, std::span<Hash> hashes) {
    for (std::size_t i = 0; i < inputs.size(); ++i)
        hashes[i] = blake2b({inputs[i].head, inputs[i].body});
}

#endif

}  // namespace hearsay::crypto
