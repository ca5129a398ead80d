#include "daemon/block_cache.h"

#include <malloc.h>

#include "tests/catch.h"

namespace hearsay::host {
namespace {

TEST_CASE("a kept block is large enough for every size that gets it", "[heap]") {
    BlockCache cache;
    cache.turn_on();
    std::size_t reused = 0;
    std::size_t too_small = 0;
    const void* last = nullptr;
    for (std::size_t size = 0; size <= BlockCache::kSizeMax + 20; ++size) {
        void* const block = cache.allocate(size);
        reused += block == last && size <= BlockCache::kSizeMax ? 1U : 0U;
        too_small += malloc_usable_size(block) < size ? 1U : 0U;
        last = block;
        cache.deallocate(block, size);
    }
    cache.clear();
    CHECK(too_small == 0);
    CHECK(reused == BlockCache::kSizeMax - BlockCache::kSizeMax / 16);
}

TEST_CASE("the cache frees the blocks beyond its bound", "[heap]") {
    constexpr std::size_t kKept = BlockCache::kBytesPerClassMax / BlockCache::kSizeMax;
    BlockCache cache;
    cache.turn_on();
    std::vector<void*> blocks(2 * kKept);
    for (void*& block : blocks) block = cache.allocate(BlockCache::kSizeMax);
    for (void* const block : blocks) cache.deallocate(block, BlockCache::kSizeMax);
    void* const next = cache.allocate(BlockCache::kSizeMax);
    CHECK(next == blocks[kKept - 1]);
    cache.deallocate(next, BlockCache::kSizeMax);
    cache.clear();
}

}  // namespace
}  // namespace hearsay::host
