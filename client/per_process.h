#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <thread>

#include "client/fork_count.h"

namespace hearsay::client {

// Holds state that threads share, and gives the child of a fork a fresh one. The inherited one is
// never destroyed, since a thread that only the parent has may have locked or half changed it.
template <typename State>
class PerProcess {
public:
    PerProcess() = default;
    ~PerProcess() { (void)**this; }
    PerProcess(const PerProcess&) = delete;
    PerProcess& operator=(const PerProcess&) = delete;

    State& operator*() {
        const std::uint32_t forks = fork_count();
        for (std::uint32_t seen = forks_; seen != forks; seen = forks_) {
            const std::uint32_t renewing = forks | kRenewing;
            if (seen == renewing || !forks_.compare_exchange_strong(seen, renewing)) {
                std::this_thread::yield();
                continue;
            }
            std::construct_at(&state_);
            forks_ = forks;
        }
        return state_;
    }
    State* operator->() { return &**this; }

private:
    static constexpr std::uint32_t kRenewing = 1U << 31;

    State state_;
    std::atomic<std::uint32_t> forks_ = fork_count();
};

}  // namespace hearsay::client
