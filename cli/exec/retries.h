#pragma once

#include <list>

#include "cli/exec/exec_pool.h"
#include "os/signals.h"

namespace hearsay::client {

// Runs the command for a message of a durable subscription until it succeeds, with growing pauses.
// SIGUSR1 skips the messages whose command has failed.
class Retries {
public:
    explicit Retries(ExecPool& pool) : pool_(pool), skip_signal_({SIGUSR1}) {}

    // Its `on_end` is called once: after the success, or when it is skipped.
    void add(os::Job job);
    void advance();
    // Milliseconds until advance() has to be called; -1: no limit.
    int wait_ms() const;

    bool empty() const { return open_.empty(); }
    // A message that pauses keeps its place in the pool, so that no later one overtakes it.
    std::size_t pausing() const;
    std::size_t skipped() const { return skipped_; }

private:
    struct Message {
        os::Job job;
        unsigned failures = 0;
        std::optional<ExecPool::Clock::time_point> retry_at = {};  // none: its command runs
        bool is_skipped = false;
    };
    using Messages = std::list<Message>;

    void start(Messages::iterator message);
    void end(Messages::iterator message, const os::JobEnd& how);

    ExecPool& pool_;
    os::Signals skip_signal_;
    Messages open_;
    std::size_t skipped_ = 0;
};

}  // namespace hearsay::client
