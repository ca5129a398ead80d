#pragma once

#include <array>
#include <cstddef>
#include <cstdlib>

namespace hearsay::host {

// Keeps small freed blocks of one thread for its next allocations. A turn of the loop frees the
// blocks of hundreds of requests and soon needs as many, but glibc's own cache holds seven of a
// size. The pools of std::pmr would not do: blocks are freed on other threads too.
//
// Every block comes from malloc() with the full size of its class, so any thread may free() it.
// Bound: kBytesPerClassMax for each class, 4 MiB in all.
class BlockCache {
public:
    static constexpr std::size_t kSizeMax = 1016;
    static constexpr std::size_t kBytesPerClassMax = 64 << 10;

    // Null if there is no memory.
    void* allocate(std::size_t size) {
        if (size > kSizeMax) return std::malloc(size);
        Stack& stack = stacks_[class_of(size)];
        if (stack.top == nullptr) return std::malloc(full_size(size));
        Block* const block = stack.top;
        stack = {block->next, stack.bytes - full_size(size)};
        return block;
    }

    // Precondition: allocate() of any BlockCache has returned the block for that size.
    void deallocate(void* block, std::size_t size) {
        if (size > kSizeMax || !is_on_ || block == nullptr) return std::free(block);
        Stack& stack = stacks_[class_of(size)];
        if (stack.bytes + full_size(size) > kBytesPerClassMax) return std::free(block);
        static_cast<Block*>(block)->next = stack.top;
        stack = {static_cast<Block*>(block), stack.bytes + full_size(size)};
    }

    // It keeps nothing until then.
    void turn_on() { is_on_ = true; }
    // Frees all blocks, which would keep their pages from going back to the system.
    void clear();

private:
    struct Block {
        Block* next;
    };
    struct Stack {
        Block* top = nullptr;
        std::size_t bytes = 0;
    };

    // The classes are glibc's on 64 bits, whose blocks have 8 bytes more than a multiple of 16.
    static constexpr std::size_t class_of(std::size_t size) { return (size + 7) / 16; }
    static constexpr std::size_t full_size(std::size_t size) { return 16 * class_of(size) + 8; }

    std::array<Stack, kSizeMax / 16 + 1> stacks_{};
    bool is_on_ = false;
};

// The daemon's operator new uses it (daemon/operator_new.cc).
inline constinit thread_local BlockCache this_threads_blocks;

inline void BlockCache::clear() {
    for (Stack& stack : stacks_) {
        while (Block* const block = stack.top) {
            stack.top = block->next;
            std::free(block);
        }
        stack.bytes = 0;
    }
}

}  // namespace hearsay::host
