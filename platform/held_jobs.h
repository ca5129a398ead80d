#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <string>

#include "client/hearsay.hpp"

namespace hearsay::platform {

// The jobs of a group or a queue for which commands run or wait. It extends their time, so that
// only a worker that has died or hangs loses them, and tells the daemon how each has ended.
class HeldJobs {
public:
    using Clock = std::chrono::steady_clock;
    using Warn = std::function<void(const std::string&)>;
    enum class Outcome { done, failed, not_started };

    // `timeout` is the worker's time to confirm.
    HeldJobs(client::Client& client, std::chrono::milliseconds timeout, Warn warn)
        : client_(client), interval_(timeout / 3), warn_(std::move(warn)) {}

    // False: it is held already, and has come again, as after a restart of the daemon.
    bool add(const hearsay_item& job);
    // `error` says why one has failed. Whoever may look at the queue can read it.
    void end(const std::string& id, Outcome outcome, const std::string& error = "");
    void advance();
    // Until advance() has to be called; -1: no limit.
    int wait_ms() const;
    bool empty() const { return retry_delays_ms_.empty(); }

private:
    client::Client& client_;
    std::chrono::milliseconds interval_;
    Warn warn_;
    std::map<std::string, std::uint32_t> retry_delays_ms_;  // by id
    Clock::time_point extend_at_{};
};

// The cause of a failed job: how its command has ended, and the last line that it printed.
std::string job_error_text(const std::string& failure, const std::string& last_line);

// For people: a worker's gap, or the event job_failed or job_expired.
std::string job_report_text(const hearsay_item& item);

}  // namespace hearsay::platform
