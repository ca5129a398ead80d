#pragma once

#include <chrono>
#include <set>
#include <string>

namespace hearsay::client {

// Says on standard error why a worker gets no jobs, if the daemon is keeping them back on purpose.
// A worker calls look() while it has nothing to do. Each reason is printed once when it begins.
class IdleNotice {
public:
    // `queue` is empty for the worker of a group.
    IdleNotice(std::string socket, std::string queue)
        : socket_(std::move(socket)), queue_(std::move(queue)) {}

    // Asks the daemon, if that is due. Returns the milliseconds until it is due again.
    int look();

private:
    using Clock = std::chrono::steady_clock;

    // Most reasons exist from a worker's start, so the pause begins short, and doubles.
    static constexpr std::chrono::milliseconds kPauseMin{200};
    static constexpr std::chrono::milliseconds kPauseMax{60'000};

    std::set<std::string> ask_for_reasons() const;

    std::string socket_;
    std::string queue_;
    std::chrono::milliseconds pause_ = kPauseMin;
    Clock::time_point due_ = Clock::now() + kPauseMin;
    std::set<std::string> told_;
};

}  // namespace hearsay::client
