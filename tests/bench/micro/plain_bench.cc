// What 1,000 bytes cost without vector instructions, as on ARM and old PCs, and with them.
// libsodium runs its plain C until it is initialised, so the plain ones come first.
#include <benchmark/benchmark.h>

#include "crypto/leaves/leaf_hashes.h"
#include "crypto/random.h"
#include "crypto/session.h"

namespace hearsay::crypto {
namespace {

const Bytes kChunk(1000, 3);

void seal_plain(benchmark::State& state) {
    const Secret key(Bytes(Secret::kSize, 1));
    Bytes sealed(kChunk.size() + kTagSize);
    for (auto _ : state) ChaChaSealer().seal(key, 1, {}, kChunk, sealed);
}

void hash_plain(benchmark::State& state) {
    for (auto _ : state) benchmark::DoNotOptimize(leaf_hash({}, kChunk));
}

void seal_vector(benchmark::State& state) {
    if (!initialise()) state.SkipWithError("no entropy");
    seal_plain(state);
}

void hash_vector(benchmark::State& state) {
    const auto lanes = static_cast<std::size_t>(state.range(0));
    if (lanes > hash_lanes()) state.SkipWithError("this processor has fewer lanes");
    const std::vector<Leaf> leaves(8, {{}, kChunk});
    std::vector<Hash> hashes(leaves.size());
    while (state.KeepRunningBatch(8)) hash_leaves(leaves, hashes, lanes);
}

BENCHMARK(seal_plain);
BENCHMARK(hash_plain);
BENCHMARK(seal_vector);
BENCHMARK(hash_vector)->Arg(4)->Arg(8);

}  // namespace
}  // namespace hearsay::crypto
