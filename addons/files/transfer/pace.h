#pragma once

#include <atomic>
#include <mutex>
#include <thread>

#include "addons/files/local/io.h"

namespace hearsay::files {

// Holds all threads that use it together to a rate.
class Pace {
public:
    // Bytes a second; 0: no limit.
    void set_rate(std::uint64_t rate) { rate_ = rate; }
    std::uint64_t rate() const { return rate_; }

    // Sleeps until so many bytes are paid for.
    void spend(std::size_t size) {
        const std::uint64_t limit = rate_;
        if (limit == 0) return;
        std::unique_lock lock(mutex_);
        const std::chrono::nanoseconds cost(std::uint64_t{size} * 1'000'000'000 / limit);
        // The time that these bytes took to pass counts, and a late waking is made up for.
        const auto until = paid_until_ = std::max(paid_until_, Clock::now() - cost - 20ms) + cost;
        lock.unlock();
        std::this_thread::sleep_until(until);
    }

private:
    std::atomic<std::uint64_t> rate_ = 0;
    std::mutex mutex_;
    Clock::time_point paid_until_;
};

}  // namespace hearsay::files
