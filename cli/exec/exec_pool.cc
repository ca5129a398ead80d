#include "cli/exec/exec_pool.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>

#include "cli/shared/visit.h"

namespace hearsay::client {
namespace {

using namespace std::chrono_literals;

constexpr auto kTellInterval = 1s;
constexpr auto kLookInterval = 50ms;

bool is_blank(char c) { return c == ' ' || c == '\t' || c == '\n'; }

// A file in memory rather than a pipe: nobody has to be fed while the command reads.
int open_input(const std::string& input) {
    const int fd = memfd_create("hearsay-payload", MFD_CLOEXEC);
    if (fd < 0) return -1;
    std::size_t done = 0;
    while (done < input.size()) {
        const ssize_t size = write(fd, input.data() + done, input.size() - done);
        if (size <= 0) {
            close(fd);
            return -1;
        }
        done += static_cast<std::size_t>(size);
    }
    lseek(fd, 0, SEEK_SET);
    return fd;
}

// By the system call: glibc 2.36 declares its own for C only.
int open_pidfd(pid_t pid) { return static_cast<int>(syscall(SYS_pidfd_open, pid, 0)); }

ExecEnd end_of(int status, bool is_late) {
    if (is_late) return {"took too long and was killed"};
    if (!WIFEXITED(status)) return {"was ended by signal " + std::to_string(WTERMSIG(status))};
    const int code = WEXITSTATUS(status);
    return {code == 0 ? "" : "ended with " + std::to_string(code), code};
}

}  // namespace

std::vector<std::string> split_words(const std::string& option, const std::string& text) {
    std::vector<std::string> words;
    std::optional<std::string> word;
    char quote = 0;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const char c = text[i];
        if (quote == 0 && is_blank(c)) {
            if (word) words.push_back(*std::exchange(word, std::nullopt));
            continue;
        }
        if (!word) word.emplace();
        if (c == '\\' && quote != '\'' && i + 1 < text.size()) {
            *word += text[++i];
        } else if (quote != 0 ? c == quote : c == '\'' || c == '"') {
            quote = quote == 0 ? c : char{0};
        } else {
            *word += c;
        }
    }
    if (quote != 0) throw CLI::ValidationError(option, "a quote is not closed");
    if (word) words.push_back(*word);
    if (words.empty()) throw CLI::ValidationError(option, "a command is needed");
    return words;
}

std::string shell_hint(const std::string& text) {
    const std::vector<std::string> words = split_words("--exec", text);
    if (words.size() > 1 && words[1] == "-c") return {};  // has its shell
    bool is_literal = false;
    bool is_quoted = false;
    bool needs_shell = false;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const char c = text[i];
        if (c == '\\' && !is_literal)
            ++i;
        else if (c == '\'' && !is_quoted)
            is_literal = !is_literal;
        else if (c == '"' && !is_literal)
            is_quoted = !is_quoted;
        else if (!is_literal)
            needs_shell |=
                c == '$' || c == '`' || (!is_quoted && std::strchr("|&;<>", c) != nullptr);
    }
    if (!needs_shell) return {};
    std::string typed;
    for (const char c : text) {
        if (c == '"' || c == '\\') typed += '\\';
        typed += c == '\'' ? "'\\''" : std::string(1, c);
    }
    return "--exec runs no shell, which $, | and && need; with one: --exec 'sh -c \"" + typed +
           "\"'";
}

ExecPool::ExecPool(ExecOptions options) : options_(std::move(options)) {
    sigset_t ends;
    sigemptyset(&ends);
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) sigaddset(&ends, number);
    sigprocmask(SIG_BLOCK, &ends, nullptr);
    signals_ = signalfd(-1, &ends, SFD_CLOEXEC | SFD_NONBLOCK);
}

ExecPool::~ExecPool() {
    is_ending_ = true;
    for (Running& running : running_)
        if (running.stage == Stage::works) begin_next_stage(running);
    while (!running_.empty()) {
        if (is_told_to_end())
            for (Running& running : running_) running.next_at = Clock::now();
        end_late();
        std::erase_if(running_, [this](Running& running) { return reap(running); });
        std::vector<pollfd> descriptors;
        add_descriptors(descriptors);
        if (!running_.empty()) poll(descriptors.data(), descriptors.size(), wait_ms());
    }
    if (signals_ >= 0) close(signals_);
}

bool ExecPool::add(ExecJob job) {
    if (has_room()) {
        start(std::move(job));
        return true;
    }
    if (waiting_.size() >= kWaitingMax || waiting_bytes_ + job.input.size() > kWaitingBytesMax) {
        ++dropped_;
        tell("");
        return false;
    }
    waiting_bytes_ += job.input.size();
    waiting_.push_back(std::move(job));
    return true;
}

void ExecPool::stop(const std::string& about) {
    for (Running& running : running_)
        if (running.about == about && running.stage == Stage::works) begin_next_stage(running);
}

// Returns an errno, or 0.
int ExecPool::begin(ExecJob& job, Running& running) const {
    const int input = open_input(job.input);
    int error = input < 0 ? errno : 0;
    const auto open_pipe = [&](ExecJob::Reader& reader, Pipe& pipe) {
        std::array<int, 2> ends{-1, -1};
        if (!reader) return -1;
        if (pipe2(ends.data(), O_CLOEXEC) != 0) error = errno;
        fcntl(ends[0], F_SETFL, O_NONBLOCK);  // the command's end waits, as programs expect it
        pipe = {ends[0], std::move(reader)};
        return ends[1];
    };
    const int output = open_pipe(job.on_output, running.pipes[0]);
    const int errors = open_pipe(job.on_errors, running.pipes[1]);
    if (error == 0)
        error = spawn({job.words.empty() ? options_.words : job.words, job.user,
                       std::move(job.environment), input, output, errors < 0 ? output : errors},
                      running.pid);
    for (const int fd : {input, output, errors})
        if (fd >= 0) close(fd);
    if (error != 0) return error;
    running.pidfd = open_pidfd(running.pid);
    if (running.pidfd >= 0) return 0;
    error = errno;
    kill(-running.pid, running.has_minder ? kMinderKills : SIGKILL);
    waitpid(running.pid, nullptr, 0);
    return error;
}

void ExecPool::start(ExecJob job) {
    Running running;
    running.has_minder = !job.user.empty();
    running.next_at = std::min<Clock::time_point>(
        job.until, Clock::now() + (job.timeout.count() == 0 ? options_.timeout : job.timeout));
    running.about = std::move(job.about);
    running.on_end = std::move(job.on_end);
    const int error = begin(job, running);
    if (error == 0) return running_.push_back(std::move(running));
    read_pipes(running, true);
    const bool is_for_good =
        error == ENOENT || error == EACCES || error == ENOEXEC || error == ENOTDIR;
    if (!is_for_good || !job.words.empty())
        return report(running, {std::string("could not be run: ") + std::strerror(error)});
    const std::string flaw = error == EACCES ? "" : flaw_of_script(options_.words[0]);
    throw Stop{kExitRefused, "cannot run " + printable(options_.words[0]) + ": " +
                                 (flaw.empty() ? std::strerror(error) : flaw)};
}

// At the last it takes what the command left, and not what its children may still print.
void ExecPool::read_pipes(Running& running, bool is_last) const {
    if (!is_last && running.next_read > Clock::now()) return;
    running.next_read.reset();
    constexpr std::size_t kPipeSizeMax = std::size_t{1} << 20;  // a command may widen it so far
    static std::array<char, kPipeSizeMax> buffer;               // one thread
    for (Pipe& pipe : running.pipes) {
        if (pipe.fd < 0) continue;
        const ssize_t size = read(pipe.fd, buffer.data(), is_last ? kPipeSizeMax : kReadSize);
        bool goes_on = size != 0;
        if (size > 0) {
            if (!is_last) running.next_read = Clock::now() + kReadPause;
            goes_on = is_ending_ || pipe.reader({buffer.data(), static_cast<std::size_t>(size)});
        }
        if (!goes_on || is_last) close(std::exchange(pipe.fd, -1));
    }
}

void ExecPool::report(Running& running, const ExecEnd& end) {
    if (running.on_end) running.on_end(end);
    if (end.failure.empty()) return;
    ++failed_;
    if (!running.has_minder && !options_.words.empty())
        tell(printable(options_.words[0]) + " " + end.failure + ", for " + running.about);
}

// Whether it has ended; after SIGTERM, also all it had started.
bool ExecPool::reap(Running& running) {
    const auto has_group = [&] {
        return running.stage == Stage::told_to_end && kill(-running.pid, 0) == 0;
    };
    if (running.pidfd < 0) {
        // Those it has left behind are ours if this is the first process of a container.
        while (waitpid(-running.pid, nullptr, WNOHANG) > 0) continue;
        return !has_group();
    }
    int status = 0;
    const bool has_ended = waitpid(running.pid, &status, WNOHANG) != 0;
    read_pipes(running, has_ended);
    if (!has_ended) return false;
    close(std::exchange(running.pidfd, -1));
    if (!is_ending_) report(running, end_of(status, running.stage != Stage::works));
    return !has_group();
}

void ExecPool::begin_next_stage(Running& running) {
    const bool is_first = running.stage == Stage::works;
    kill(-running.pid, is_first ? SIGTERM : running.has_minder ? kMinderKills : SIGKILL);
    kill(-running.pid, SIGCONT);  // one that was stopped would not notice
    running.stage = is_first ? Stage::told_to_end : Stage::killed;
    running.next_at = is_first ? Clock::now() + kGrace : Clock::time_point::max();
}

void ExecPool::end_late() {
    for (Running& running : running_)
        if (Clock::now() >= running.next_at) begin_next_stage(running);
}

bool ExecPool::is_told_to_end() {
    signalfd_siginfo told{};
    if (signals_ < 0 || read(signals_, &told, sizeof told) != static_cast<ssize_t>(sizeof told))
        return false;
    last_signal_ = static_cast<int>(told.ssi_signo);
    return true;
}

void ExecPool::advance() {
    if (is_told_to_end()) throw Stop{128 + last_signal_, ""};
    end_late();
    std::erase_if(running_, [this](Running& running) { return reap(running); });
    while (!waiting_.empty() && running_.size() < options_.jobs) {
        ExecJob job = std::move(waiting_.front());
        waiting_.pop_front();
        waiting_bytes_ -= job.input.size();
        if (Clock::now() < job.until) start(std::move(job));
    }
}

void ExecPool::finish() {
    while (!is_idle()) {
        advance();
        std::vector<pollfd> descriptors;
        add_descriptors(descriptors);
        if (!is_idle()) poll(descriptors.data(), descriptors.size(), wait_ms());
    }
    tell("", true);
}

void ExecPool::add_descriptors(std::vector<pollfd>& descriptors) const {
    descriptors.push_back({signals_, POLLIN, 0});
    for (const Running& running : running_) {
        descriptors.push_back({running.pidfd, POLLIN, 0});  // -1 is passed over
        for (const Pipe& pipe : running.pipes)
            if (!running.next_read) descriptors.push_back({pipe.fd, POLLIN, 0});
    }
}

int ExecPool::wait_ms() const {
    auto next = Clock::time_point::max();
    for (const Running& running : running_) {
        next = std::min({next, running.next_at, running.next_read.value_or(next)});
        // Nobody tells when the rest of a group has ended.
        if (running.pidfd < 0) next = std::min(next, Clock::now() + kLookInterval);
    }
    if (next == Clock::time_point::max()) return -1;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(next - Clock::now()).count();
    return static_cast<int>(std::clamp<std::int64_t>(left, 0, 1'000'000'000));
}

// `text` is of one command that failed; empty: only what was dropped is to be told.
void ExecPool::tell(const std::string& text, bool is_last) {
    const auto now = Clock::now();
    if (!is_last && told_at_ && now - *told_at_ < kTellInterval) {
        untold_ += text.empty() ? 0 : 1;
        return;
    }
    if (!text.empty()) std::fprintf(stderr, "hearsay: %s\n", text.c_str());
    if (untold_ > 0) std::fprintf(stderr, "hearsay: %zu more commands failed\n", untold_);
    if (dropped_ > dropped_told_)
        std::fprintf(stderr,
                     "hearsay: %zu dropped as %s is too slow: %zu wait and %zu run already\n",
                     dropped_ - dropped_told_, printable(options_.words[0]).c_str(),
                     waiting_.size(), running_.size());
    if (!text.empty() || untold_ > 0 || dropped_ > dropped_told_) told_at_ = now;
    untold_ = 0;
    dropped_told_ = dropped_;
}

}  // namespace hearsay::client
