#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "client/hearsay.hpp"

namespace hearsay::platform {

// The jobs of a group or a queue for which commands run or wait. It extends their time, so that
// only a worker that has died or hangs loses them, and tells the daemon how each has ended.
class HeldJobs {
public:
    using Clock = std::chrono::steady_clock;
    using Warn = std::function<void(const std::string&)>;
    enum class Outcome { done, failed, failed_permanently, not_started };

    // `timeout` is the worker's time to confirm.
    HeldJobs(client::Client& client, std::chrono::milliseconds timeout, Warn warn);

    // False: it is held already, and has come again, as after a crash of the daemon.
    bool add(const hearsay_item& job);
    // Of an item that is no job: notes a cancellation or a recall, and warns of anything else.
    void take_report(const hearsay_item& item);
    // Whether its command is to be stopped.
    bool is_cancelled(const std::string& id) const { return cancelled_.contains(id); }
    // Whether it has to be ended as `not_started`, unless its command is running.
    bool is_recalled(const std::string& id) const {
        return recalled_.contains(id) || is_cancelled(id);
    }
    // `error` says why one has failed. Whoever may look at the queue can read it.
    void end(const std::string& id, Outcome outcome, const std::string& error = "");
    void advance();
    // Until advance() has to be called; -1: no limit.
    int wait_ms() const;
    // A job that has ended while the daemon is away counts until that is back, or for `timeout`.
    bool empty() const;

private:
    bool owes_outcomes() const;

    client::Client& client_;
    std::chrono::milliseconds timeout_;
    Warn warn_;
    std::map<std::string, std::uint32_t> retry_delays_ms_;  // by id
    Clock::time_point extend_at_{};
    std::set<std::string> cancelled_;
    std::set<std::string> recalled_;
    std::optional<Clock::time_point> give_up_at_;  // on outcomes that no daemon has answered
};

// The cause of a failed job: how its command has ended, and the last line that it printed.
std::string job_error_text(const std::string& failure, const std::string& last_line);

// For people: a worker's gap, or the event job_failed, job_expired or job_cancelled.
std::string job_report_text(const hearsay_item& item);

}  // namespace hearsay::platform
