#include "daemon/heap.h"

#include <malloc.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <utility>
#include <vector>

#include "daemon/block_cache.h"
#include "daemon/loop/memory_limit.h"

namespace hearsay::host {
namespace {

constexpr int kMiB = 1 << 20;
// The store's default size, and what else a busy daemon needs.
constexpr int kRoom = 96 * kMiB;
// The tables of a daemon at rest: 7.5 MB, of which it uses 0.5. Small pages keep that so.
constexpr std::uintptr_t kAtRest = 10 * kMiB;
constexpr std::uintptr_t kHugePage = 2 * kMiB;
// Below this memory limit, kRoom would be too large a part of it to leave unused.
constexpr std::uint64_t kRoomyLimitMin = 512 * kMiB;
constexpr int kUsualPad = 128 << 10;
// Less is not worth giving back: a message of 1 MiB passes through half as much.
constexpr std::int64_t kSpareMin = 8 * kMiB;
constexpr std::size_t kLargeMin = 256 << 10;
constexpr std::size_t kAhead = 2 * kMiB;  // what the largest message takes in the store
constexpr Duration kTouchPause = std::chrono::milliseconds(150);  // it has been passed on by then

std::uintptr_t huge_begin = 0;  // 0: the heap is not the one that prepare_heap() knows

std::uintptr_t heap_end() { return reinterpret_cast<std::uintptr_t>(sbrk(0)); }

struct HeapUse {
    std::int64_t used = 0;
    std::size_t free_at_end = 0;
};

HeapUse heap_use() {
#ifdef __GLIBC__
    const auto heap = mallinfo2();
    return {static_cast<std::int64_t>(heap.uordblks + heap.hblkhd), heap.keepcost};
#else
    return {};
#endif
}

// For the whole pages between the two.
void advise(std::uintptr_t begin, std::uintptr_t end, int advice) {
    const auto page = static_cast<std::uintptr_t>(sysconf(_SC_PAGESIZE));
    begin = (begin + page - 1) / page * page;
    end = end / page * page;
    if (begin < end) madvise(reinterpret_cast<void*>(begin), end - begin, advice);
}

// Where that much is free and touched already, nothing grows.
void touch_ahead() {
    const auto block = std::make_unique_for_overwrite<char[]>(kAhead);
    volatile char* const bytes = block.get();
    for (std::size_t at = 0; at < kAhead; at += 4096) bytes[at] = 0;
}

void give_memory_back() {
    const std::size_t at_end = heap_use().free_at_end;
    const std::uintptr_t used_until = (heap_end() - at_end + kHugePage - 1) / kHugePage * kHugePage;
    // Else the kernel fills up again each huge page of which anything is in use.
    advise(huge_begin, std::min(used_until, heap_end()), MADV_NOHUGEPAGE);
    // malloc_trim() would take the addresses at the end too, and with them their huge pages. So the
    // end is borrowed, after any gap that is as large, and emptied here.
    std::vector<std::unique_ptr<char[]>> borrowed;
    for (std::uintptr_t end = 0; at_end > 2 * kHugePage && end < used_until;) {
        const std::size_t size = at_end - kUsualPad;
        borrowed.push_back(std::make_unique_for_overwrite<char[]>(size));
        end = reinterpret_cast<std::uintptr_t>(borrowed.back().get()) + size;
        advise(end - size, end, MADV_DONTNEED);
    }
    borrowed.clear();
#ifdef __GLIBC__
    malloc_trim(at_end);
#endif
}

}  // namespace

void prepare_heap() {
#ifdef __GLIBC__
    // Freed memory is kept for the next message: to get each page of it from the system again took
    // a fifth of the time in which 1 MiB reaches 15 hosts.
    mallopt(M_MMAP_THRESHOLD, 8 * kMiB);
    if (memory_limit().value_or(kRoomyLimitMin) < kRoomyLimitMin) {
        // Otherwise each thread that works on a queue would keep megabytes in a heap of its own.
        mallopt(M_ARENA_MAX, 1);
        mallopt(M_TRIM_THRESHOLD, kSpareMin);
        return;
    }
    mallopt(M_TRIM_THRESHOLD, kRoom + 16 * kMiB);
    // Addresses for all of it at once, which cost nothing until they are used: only a heap that
    // does not grow in small steps gets huge pages, and with them a store fills a fifth quicker.
    const std::uintptr_t begin = heap_end();
    mallopt(M_TOP_PAD, kRoom);
    void* volatile step = std::malloc(kMiB);
    std::free(step);
    mallopt(M_TOP_PAD, kUsualPad);
    const std::uintptr_t end = heap_end();
    const std::uintptr_t huge = (begin + kAtRest + kHugePage - 1) / kHugePage * kHugePage;
    if (end <= huge) return;
    madvise(reinterpret_cast<void*>(begin), huge - begin, MADV_NOHUGEPAGE);
    madvise(reinterpret_cast<void*>(huge), end - huge, MADV_HUGEPAGE);
    huge_begin = huge;
#endif
}

HeapCare::HeapCare(Loop& loop) : timer_(loop, [this] { look(); }), touch_timer_(loop, touch_ahead) {
    if (huge_begin == 0) return;
    this_threads_blocks.turn_on();
    look();
}

void HeapCare::note_message(std::size_t size) {
    if (size >= kLargeMin && huge_begin != 0) touch_timer_.start_in(kTouchPause);
}

void HeapCare::look() {
    timer_.start_in(kLookPause);
    this_threads_blocks.clear();
    // Tables that are hardly touched count as used, so only its growth means something.
    const std::int64_t used = heap_use().used;
    const std::int64_t spare = resident_bytes() - used;
    spare_least_ = std::min(spare_least_, spare);
    const bool is_much = spare - spare_least_ > std::max(kSpareMin, used / 4);
    if (!std::exchange(was_much_spare_, is_much) || !is_much) return;
    give_memory_back();
    spare_least_ = resident_bytes() - used;
    was_much_spare_ = false;
}

}  // namespace hearsay::host
