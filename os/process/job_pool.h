#pragma once

#include <poll.h>

#include <array>
#include <chrono>
#include <list>

#include "os/process/child.h"
#include "os/signals.h"

namespace hearsay::os {

struct JobEnd {
    std::string failure;                 // for people; empty: it succeeded
    std::optional<ChildExit> exit = {};  // none: it was stopped, or never started
    bool is_stopped = false;             // by its time limit or by stop()

    bool has_exited_with(int code) const { return exit && exit->signal == 0 && exit->code == code; }
};

struct Job {
    // Takes what the program prints, as it comes. False: no more; it finds the pipe closed.
    using Reader = std::function<bool(std::string_view)>;

    std::string input;        // its standard input
    Environment environment;  // in place of ChildOptions::environment
    std::string about;        // what it is for
    // Called once, after all that it printed, unless the pool is destroyed first.
    std::function<void(const JobEnd&)> on_end = nullptr;
    // It is stopped then, even before its timeout.
    std::chrono::steady_clock::time_point until = std::chrono::steady_clock::time_point::max();
    Reader on_output = nullptr;  // null: it prints where we do
    Reader on_errors = nullptr;  // null: they go with its output
    // While it is false nothing is read, so that a program that prints has to wait. Null: always.
    std::function<bool()> has_room = nullptr;
};

// Children with input, output and a time limit. Only the destructor waits for them.
//
// A job is stopped by SIGTERM, and kGrace later by SIGKILL: when its time is over, and when the
// pool is destroyed. A further termination signal during destruction ends the grace.
class JobPool {
public:
    using Clock = std::chrono::steady_clock;
    static constexpr std::chrono::seconds kGrace{5};
    // A program may print without end: it is read at so much, which a pipe holds, each pause.
    static constexpr std::size_t kReadSize = std::size_t{64} << 10;
    static constexpr std::chrono::milliseconds kReadPause{5};

    // Thrown by advance().
    struct Terminated {
        int signal;
    };

    // With `catches_signals`, SIGINT, SIGTERM and SIGHUP (unless it is ignored) become Terminated.
    explicit JobPool(std::size_t capacity, bool catches_signals = true);
    ~JobPool();
    JobPool(const JobPool&) = delete;
    JobPool& operator=(const JobPool&) = delete;

    // The caller checks has_room().
    void start(Job job, ChildOptions options, Clock::duration timeout);
    void stop(const std::string& about);
    // The `about` of each that runs.
    std::vector<std::string> list() const;
    std::vector<Descendant> processes_of(const std::string& about) const;
    // A second call kills them.
    void stop_all();
    void advance();
    // Until advance() has to be called.
    void wait() const;

    // The same for a caller that polls for more. Milliseconds; -1: no limit.
    void add_descriptors(std::vector<pollfd>& descriptors) const;
    int wait_ms() const;

    std::size_t size() const { return running_.size(); }
    bool has_room() const { return size() < capacity_; }
    bool is_idle() const { return running_.empty(); }

private:
    struct Pipe {
        FileDescriptor fd;
        Job::Reader reader;
    };
    struct Running {
        std::optional<Child> child;
        std::string about;
        std::function<void(const JobEnd&)> on_end;
        std::array<Pipe, 2> pipes;  // output and errors
        Clock::time_point signal_at;
        bool is_stopped = false;
        std::optional<Clock::time_point> next_read;  // during a pause
        std::function<bool()> has_room;

        bool is_read() const { return is_stopped || !has_room || has_room(); }
    };

    static void escalate(Running& running);
    static void read_pipes(Running& running, bool is_last);
    void collect();

    std::size_t capacity_;
    std::optional<Signals> signals_;
    std::list<Running> running_;
};

// What a system tool prints, found in kSystemPath; its errors are dropped. None: it is missing,
// fails, takes longer or prints more.
std::optional<std::string> output_of(std::vector<std::string> words, std::chrono::seconds timeout,
                                     std::size_t size_max);

}  // namespace hearsay::os
