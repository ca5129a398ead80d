#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "daemon/loop/loop.h"

namespace hearsay::host {

// Sets up the C library's heap for messages that come and go. Before the first thread begins.
void prepare_heap();

// Keeps that heap fit: the first messages get huge pages as later ones do, and memory that has been
// free for two looks goes back to the system. What is freed and soon used again stays.
class HeapCare {
public:
    static constexpr Duration kLookPause = std::chrono::seconds(5);

    // `has_tables`: whether what a daemon needs at rest has been allocated.
    HeapCare(Loop& loop, std::function<bool()> has_tables);

private:
    void look();

    std::function<bool()> has_tables_;
    bool is_settled_ = false;
    std::unique_ptr<char[]> skipped_;       // small pages that are never touched
    std::int64_t spare_least_ = INT64_MAX;  // since memory was last given back
    bool was_much_spare_ = false;
    Timer timer_;
};

}  // namespace hearsay::host
