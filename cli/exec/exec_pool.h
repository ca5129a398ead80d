#pragma once

#include <poll.h>
#include <sys/types.h>

#include <array>
#include <chrono>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/exec/spawn.h"

// Runs a command once for each message, question or event, without a shell: for `--exec` and for
// handlers alike.
namespace hearsay::client {

// Words as they are typed: parted by blanks, grouped by '...' or "...", a backslash takes the next
// character as it is (not within '...'). Nothing is expanded. Throws CLI::ValidationError when a
// quote is not closed or there is no word.
std::vector<std::string> split_words(const std::string& option, const std::string& text);

// For a command that asks a shell for something: what to type to have one. Else empty.
std::string shell_hint(const std::string& text);

struct ExecOptions {
    std::vector<std::string> words;
    std::size_t jobs = 4;  // at most so many run at once
    std::chrono::milliseconds timeout{30'000};
};

struct ExecEnd {
    std::string failure;  // for people; "" is well
    int exit_code = -1;   // -1: it did not end by itself
};

struct ExecJob {
    // Takes what the command prints, as it comes. False: no more; it finds the pipe closed.
    using Reader = std::function<bool(std::string_view)>;

    std::string input;        // its standard input
    Environment environment;  // added to ours
    std::string about;        // what it is for
    // However it ended, behind all that it printed.
    std::function<void(const ExecEnd&)> on_end = nullptr;

    // In place of the pool's; 0: that.
    std::chrono::milliseconds timeout{0};
    // When nobody waits for it any more: it is ended then, or forgotten if it has not begun.
    std::chrono::steady_clock::time_point until = std::chrono::steady_clock::time_point::max();
    Reader on_output = nullptr;  // null: it prints where we do
    Reader on_errors = nullptr;  // null: they go with its output

    // Of a job with a `user`, in place of what the pool has. Nothing is told of it but by on_end.
    std::string user = {};
    std::vector<std::string> words = {};
};

// Promise: add() and advance() never wait, whatever the commands do. What waits is bounded by
// kWaitingMax jobs and kWaitingBytesMax of input; what comes beyond is dropped, counted and told.
// A command that takes longer than the timeout is ended, and with it whatever it has started in its
// process group: by SIGTERM, and kGrace later by SIGKILL. So are those that still run on
// destruction, as when this command is told to end (SIGINT, SIGTERM, SIGHUP), which advance() turns
// into a Stop. Being told a second time ends the grace.
//
// Everything worth telling goes to standard error, at most once a second.
class ExecPool {
public:
    using Clock = std::chrono::steady_clock;
    static constexpr std::size_t kWaitingMax = 1024;
    static constexpr std::size_t kWaitingBytesMax = std::size_t{16} << 20;
    static constexpr std::chrono::seconds kGrace{5};
    // A command may print without end: it is read at so much, which a pipe holds, each pause.
    static constexpr std::size_t kReadSize = std::size_t{64} << 10;
    static constexpr std::chrono::milliseconds kReadPause{5};

    explicit ExecPool(ExecOptions options);
    ~ExecPool();
    ExecPool(const ExecPool&) = delete;
    ExecPool& operator=(const ExecPool&) = delete;

    // Throws Stop when the command cannot be started at all. False: it was dropped.
    bool add(ExecJob job);
    // Ends what runs for this, as if its time were over.
    void stop(const std::string& about);
    // Takes leave of what has ended or taken too long, and starts what waits.
    void advance();
    // Until nothing runs or waits.
    void finish();

    // To poll() for, beside what the caller waits for: readable when advance() has to be called.
    void add_descriptors(std::vector<pollfd>& descriptors) const;
    // Milliseconds until advance() has to be called anyway; -1: none.
    int wait_ms() const;
    // Whether another one is started at once.
    bool has_room() const { return running_.size() < options_.jobs && waiting_.empty(); }
    bool is_idle() const { return running_.empty() && waiting_.empty(); }

    std::size_t dropped() const { return dropped_; }
    std::size_t failed() const { return failed_; }  // ended badly, or killed

private:
    enum class Stage { works, told_to_end, killed };
    struct Pipe {
        int fd = -1;
        ExecJob::Reader reader;
    };
    struct Running {
        pid_t pid = 0;
        int pidfd = -1;  // -1: it has ended itself, but not all it had started
        Stage stage = Stage::works;
        Clock::time_point next_at;  // when the next stage begins
        std::string about;
        std::function<void(const ExecEnd&)> on_end;
        bool has_minder = false;
        std::array<Pipe, 2> pipes;                   // output and errors
        std::optional<Clock::time_point> next_read;  // during a pause
    };

    void start(ExecJob job);
    int begin(ExecJob& job, Running& running) const;
    void read_pipes(Running& running, bool is_last) const;
    void report(Running& running, const ExecEnd& end);
    bool reap(Running& running);
    void begin_next_stage(Running& running);
    void end_late();
    bool is_told_to_end();
    void tell(const std::string& text, bool is_last = false);

    ExecOptions options_;
    int signals_ = -1;
    int last_signal_ = 0;
    bool is_ending_ = false;
    std::vector<Running> running_;
    std::deque<ExecJob> waiting_;
    std::size_t waiting_bytes_ = 0;
    std::size_t dropped_ = 0;
    std::size_t dropped_told_ = 0;
    std::size_t failed_ = 0;
    std::optional<Clock::time_point> told_at_;
    std::size_t untold_ = 0;
};

}  // namespace hearsay::client
