#pragma once

#include <chrono>
#include <functional>

#include "client/connection.h"

namespace hearsay::client {

// The one loop in which the library and every program wait for a daemon that is away.
class Reconnect {
public:
    // Between the beginnings of two attempts, also if the first succeeded: a daemon whose places
    // are all taken accepts a connection and closes it at once.
    static constexpr int kPauseMs = 100;

    using Attempt = std::function<bool()>;      // false: try again
    using Pause = std::function<bool(int ms)>;  // false: give up

    // Repeats `attempt` until it is done. False: the deadline has passed, or `pause` gave up.
    // A program with an event loop of its own calls this in each turn, with deadline_in(0).
    bool run(const Attempt& attempt, const Deadline& deadline = {}, const Pause& pause = nullptr);
    std::chrono::steady_clock::time_point next_attempt_at() const { return next_at_; }

private:
    std::chrono::steady_clock::time_point next_at_{};
};

}  // namespace hearsay::client
