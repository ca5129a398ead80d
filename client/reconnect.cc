#include "client/reconnect.h"

#include <poll.h>

#include <algorithm>

namespace hearsay::client {

bool Reconnect::run(const Attempt& attempt, const Deadline& deadline, const Pause& pause) {
    using std::chrono::milliseconds;
    using std::chrono::steady_clock;
    while (true) {
        if (steady_clock::now() >= next_at_) {
            next_at_ = steady_clock::now() + milliseconds(kPauseMs);
            if (attempt()) return true;
        }
        const steady_clock::time_point now = steady_clock::now();
        if (deadline && now >= *deadline) return false;
        const auto until = std::max(now, std::min(next_at_, deadline.value_or(next_at_)));
        const auto ms = static_cast<int>(std::chrono::ceil<milliseconds>(until - now).count());
        if (!pause)
            poll(nullptr, 0, ms);
        else if (!pause(ms))
            return false;
    }
}

}  // namespace hearsay::client
