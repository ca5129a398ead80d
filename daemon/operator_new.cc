// Only hearsayd links this file, and no sanitized build does: a sanitizer has to see each block.
#include <new>

#include "daemon/block_cache.h"

void* operator new(std::size_t size) {
    while (true) {
        if (void* const block = hearsay::host::this_threads_blocks.allocate(size)) return block;
        const std::new_handler handler = std::get_new_handler();
        if (handler == nullptr) throw std::bad_alloc();
        handler();
    }
}

void operator delete(void* block) noexcept { std::free(block); }

void operator delete(void* block, std::size_t size) noexcept {
    hearsay::host::this_threads_blocks.deallocate(block, size);
}
