#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "client/connection.h"

namespace hearsay::client {

// Whether the request with these members retries or cancels jobs, which can take minutes.
bool is_changing_jobs(std::string_view members);

// How long a call waits for the daemon. One that holds a message back for a slow host is as silent
// as one that hangs, and reads no further request on that connection. So it is asked on a second
// one, and the timeout counts from when it last said that messages are waiting.
class Patience {
public:
    using OnHeld = std::function<void(const std::string& why)>;  // "": it names no host

    explicit Patience(Deadline deadline) : deadline_(deadline) {}
    void extend_while_held(std::string path, int timeout_ms, OnHeld on_held) {
        path_ = std::move(path);
        timeout_ms_ = timeout_ms;
        on_held_ = std::move(on_held);
    }
    // For a request that the daemon itself ends in time. `on_held` is called for each answer.
    void extend_while_alive(std::string path, int timeout_ms, OnHeld on_held) {
        extend_while_held(std::move(path), timeout_ms, std::move(on_held));
        needs_hold_ = false;
    }

    // Repeats `step`, which takes a Deadline, for as long as it times out and there is time left.
    template <typename Step>
    Failure run(Step step) {
        while (true) {
            const Deadline until = next_stop();
            Failure failure = step(until);
            if (failure.code != HEARSAY_TIMEOUT || until == deadline_) return failure;
            probe();
        }
    }

private:
    Deadline next_stop() const;
    void probe();

    Deadline deadline_;
    std::string path_;  // empty: the deadline is fixed
    int timeout_ms_ = 0;
    bool needs_hold_ = true;
    OnHeld on_held_;
    Deadline probe_at_ = deadline_in(kProbeMs);
    static constexpr int kProbeMs = 2000;  // twice within the default timeout
};

}  // namespace hearsay::client
