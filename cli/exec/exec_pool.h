#pragma once

#include <deque>
#include <map>

#include "os/process/job_pool.h"

// `--exec`: runs a command once for each message, question or event, without a shell.
namespace hearsay::client {

// Words as they are typed: parted by blanks, grouped by '...' or "...", a backslash takes the next
// character as it is (not within '...'). Nothing is expanded. Throws CLI::ValidationError when a
// quote is not closed, there is no word, or the text asks for what only a shell does: a pipe, a
// redirection, a list or a substitution.
std::vector<std::string> split_words(const std::string& option, const std::string& text);

struct ExecOptions {
    std::vector<std::string> words;
    std::size_t jobs = 1;  // at most so many run at once
    // Only for commands that hang: one that is stopped has failed, and may be started again.
    std::chrono::milliseconds timeout = std::chrono::hours(1);
    int final_exit_code = 0;  // by which a worker's command fails its job for good; 0: none
};

// Promise: add() and advance() never wait, whatever the commands do. A subscriber adds only while
// there is room. Workers and responders may be sent more, of which kWaitingMax jobs and
// kWaitingBytesMax of input wait here. os::JobPool says how a command is stopped.
//
// Everything worth telling goes to standard error, at most once a second.
class ExecPool {
public:
    using Clock = std::chrono::steady_clock;
    static constexpr std::size_t kWaitingMax = 1024;
    static constexpr std::size_t kWaitingBytesMax = std::size_t{16} << 20;

    explicit ExecPool(ExecOptions options);

    // False: too many wait. One that still waits at its `until` ends without having run.
    bool add(os::Job job);
    // Ends the job for the question or message with this id, as its `until` would.
    void cancel(const std::string& id, const std::string& failure = "was cancelled by its asker");
    // Removes the job with this id if its command has not started, without calling its `on_end`.
    bool withdraw(const std::string& id);
    // Takes leave of what has ended or taken too long, and starts what waits. Throws Stop when this
    // command is told to end, or the program cannot be started at all.
    void advance();
    // Until nothing runs or waits.
    void finish();

    // To poll() for, beside what the caller waits for: readable when advance() has to be called.
    void add_descriptors(std::vector<pollfd>& descriptors) const {
        pool_.add_descriptors(descriptors);
    }
    // Milliseconds until advance() has to be called anyway; -1: none.
    int wait_ms() const { return pool_.wait_ms(); }
    // Whether another one is started at once.
    bool has_room() const { return pool_.has_room() && waiting_.empty(); }
    bool is_idle() const { return pool_.is_idle() && waiting_.empty(); }
    std::size_t free_places() const { return has_room() ? options_.jobs - pool_.size() : 0; }

    std::size_t failed() const { return failed_; }  // ended badly, or killed

private:
    void start(os::Job job);
    void tell(const std::string& text);

    ExecOptions options_;
    os::JobPool pool_;
    int fatal_error_ = 0;  // of exec, if trying again will not help
    std::deque<os::Job> waiting_;
    std::size_t waiting_bytes_ = 0;
    std::map<std::string, std::string> cancellations_;  // by `about` of all that run; empty: none
    std::size_t failed_ = 0;
    std::optional<Clock::time_point> told_at_;
    std::size_t untold_ = 0;
};

}  // namespace hearsay::client
