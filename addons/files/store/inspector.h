#pragma once

#include <mutex>

#include "addons/files/store/share.h"

namespace hearsay::files {

inline constexpr auto kInspectEvery = 1min;

// Finds out whether what has landed is still whole, and notes that in its share. For any thread: it
// takes the store's lock, but not while it reads the disk.
class Inspector {
public:
    enum class Depth {
        quick,    // sizes and times, of the smaller shares
        thorough  // of those that are due, with their hashes if need be; may take long
    };

    Inspector(Shares& shares, std::mutex& mutex) : shares_(shares), mutex_(mutex) {}

    void inspect(Depth depth);
    bool is_due() const;

private:
    Shares& shares_;
    std::mutex& mutex_;
};

}  // namespace hearsay::files
