#pragma once

#include <cstdint>

#include "daemon/loop/loop.h"

namespace hearsay::host {

// Sets up the C library's heap for messages that come and go. Before the first thread begins.
// Under a small memory limit the heap gets no huge pages, and MemoryWatch keeps it small.
void prepare_heap();

// Keeps that heap fit: memory that has been free for two looks goes back to the system.
// What is freed and soon used again stays.
class HeapCare {
public:
    static constexpr Duration kLookPause = std::chrono::seconds(5);

    explicit HeapCare(Loop& loop);
    // After a large one, memory for the next is touched while nobody waits for it.
    void note_message(std::size_t size);

private:
    void look();

    std::int64_t spare_least_ = INT64_MAX;  // since memory was last given back
    bool was_much_spare_ = false;
    Timer timer_;
    Timer touch_timer_;
};

}  // namespace hearsay::host
