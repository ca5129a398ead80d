#pragma once

#include <atomic>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>

namespace hearsay::client {

// Lets threads take turns with a handle. It is recursive, so that a program can hold it over
// several calls, and unlike std::recursive_mutex it can be released whole for a wait.
class HandleLock {
public:
    void lock() {
        if (!is_mine()) mutex_.lock();
        enter();
    }
    bool try_lock() {
        if (!is_mine() && !mutex_.try_lock()) return false;
        enter();
        return true;
    }
    // Does nothing for a lock that was taken before a fork, since the child has a new one.
    void unlock() {
        if (!is_mine()) return;
        if (--depth_ < headers_depth_) headers.reset();
        if (depth_ > 0) return;
        owner_.store({}, std::memory_order_relaxed);
        mutex_.unlock();
    }
    bool is_mine() const {
        return owner_.load(std::memory_order_relaxed) == std::this_thread::get_id();
    }

    // Lets other threads make their calls while `wait` runs.
    template <typename Wait>
    void release_during(Wait wait) {
        const int depth = std::exchange(depth_, 1);
        is_in_call = false;
        has_waiter = true;
        unlock();
        wait();
        lock();
        has_waiter = false;
        is_in_call = true;
        depth_ = depth;
    }

    // Sets `headers` until the unlock() that matches the lock() before the last one. False: there
    // is no such lock().
    bool override_headers(std::string object) {
        if (depth_ < 2) return false;
        headers = std::move(object);
        headers_depth_ = depth_ - 1;
        return true;
    }

    // Only the owner may use these.
    std::optional<std::string> headers;  // they replace those of the handle
    bool is_in_call = false;             // a function of hearsay.h is under way
    bool has_waiter = false;             // a thread is in release_during()

private:
    void enter() {
        owner_.store(std::this_thread::get_id(), std::memory_order_relaxed);
        ++depth_;
    }

    std::mutex mutex_;
    std::atomic<std::thread::id> owner_{};
    int depth_ = 0;
    int headers_depth_ = 1;
};

}  // namespace hearsay::client
