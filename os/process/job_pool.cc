#include "os/process/job_pool.h"

#include <fcntl.h>
#include <sys/mman.h>

#include <algorithm>
#include <cerrno>

#include "os/atomic_file.h"
#include "os/process/program.h"

namespace hearsay::os {
namespace {

// A file in memory rather than a pipe: nobody has to feed it while the program reads.
FileDescriptor open_input(const std::string& input) {
    FileDescriptor file(memfd_create("hearsay-payload", MFD_CLOEXEC));
    if (!file.is_open()) throw std::system_error(errno, std::generic_category());
    if (const std::error_code error = write_all(file.get(), input)) throw std::system_error(error);
    lseek(file.get(), 0, SEEK_SET);
    return file;
}

// Returns the end for writing, which blocks, as programs expect.
FileDescriptor open_pipe(FileDescriptor& read_end) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) throw std::system_error(errno, std::generic_category());
    fcntl(ends[0], F_SETFL, O_NONBLOCK);
    read_end = FileDescriptor(ends[0]);
    return FileDescriptor(ends[1]);
}

JobEnd end_of(const ChildExit& exit, bool is_stopped) {
    if (is_stopped) return {"took too long and was killed", std::nullopt, true};
    return {exit.code == 0 ? "" : "ended with " + std::to_string(exit.code), exit};
}

}  // namespace

JobPool::JobPool(std::size_t capacity, bool catches_signals) : capacity_(capacity) {
    if (catches_signals) signals_ = Signals({SIGINT, SIGTERM}, {SIGHUP});
}

JobPool::~JobPool() {
    for (Running& running : running_) {
        running.on_end = nullptr;  // what the callbacks refer to may be destroyed already
        running.has_room = nullptr;
        for (Pipe& pipe : running.pipes) pipe.reader = nullptr;
        if (!running.is_stopped) escalate(running);
    }
    while (!is_idle()) {
        wait();
        if (signals_ && signals_->take())
            for (Running& running : running_) escalate(running);
        collect();
    }
}

void JobPool::start(Job job, ChildOptions options, Clock::duration timeout) {
    Running& running = running_.emplace_back();
    try {
        const FileDescriptor input = open_input(job.input);
        const auto output = job.on_output ? open_pipe(running.pipes[0].fd) : FileDescriptor();
        const auto errors = job.on_errors ? open_pipe(running.pipes[1].fd) : FileDescriptor();
        options.input = input.get();
        options.output = output.get();
        options.errors = errors.get();
        options.environment = std::move(job.environment);
        running.child.emplace(options);
    } catch (const std::system_error& error) {
        running_.pop_back();
        if (job.on_end) job.on_end({"could not be run: " + error.code().message()});
        return;
    }
    running.about = std::move(job.about);
    running.on_end = std::move(job.on_end);
    running.pipes[0].reader = std::move(job.on_output);
    running.pipes[1].reader = std::move(job.on_errors);
    running.has_room = std::move(job.has_room);
    running.signal_at = std::min(job.until, Clock::now() + timeout);
}

void JobPool::stop(const std::string& about) {
    for (Running& running : running_)
        if (running.about == about && !running.is_stopped) escalate(running);
}

std::vector<std::string> JobPool::list() const {
    std::vector<std::string> all;
    for (const Running& running : running_) all.push_back(running.about);
    return all;
}

std::vector<Descendant> JobPool::processes_of(const std::string& about) const {
    const auto found = std::ranges::find(running_, about, &Running::about);
    return found == running_.end() ? std::vector<Descendant>() : found->child->processes();
}

void JobPool::stop_all() {
    for (Running& running : running_) escalate(running);
}

void JobPool::escalate(Running& running) {
    const bool is_first = !std::exchange(running.is_stopped, true);
    is_first ? running.child->terminate() : running.child->kill();
    running.signal_at = is_first ? Clock::now() + kGrace : Clock::time_point::max();
}

// The last read takes what the program left, not what its children may still print.
void JobPool::read_pipes(Running& running, bool is_last) {
    if (!is_last && running.next_read > Clock::now()) return;
    running.next_read.reset();
    if (!is_last && !running.is_read()) return;
    constexpr std::size_t kPipeSizeMax = std::size_t{1} << 20;  // a program may widen it so far
    static std::array<char, kPipeSizeMax> buffer;               // one thread
    for (Pipe& pipe : running.pipes) {
        if (!pipe.fd.is_open()) continue;
        const ssize_t size = read(pipe.fd.get(), buffer.data(), is_last ? kPipeSizeMax : kReadSize);
        bool goes_on = size != 0;
        if (size > 0) {
            if (!is_last) running.next_read = Clock::now() + kReadPause;
            goes_on = !pipe.reader || pipe.reader({buffer.data(), static_cast<std::size_t>(size)});
        }
        if (!goes_on || is_last) pipe.fd.reset();
    }
}

void JobPool::collect() {
    running_.remove_if([](Running& running) {
        const bool is_over = running.child->is_over();
        const std::optional<ChildExit> exit = running.child->exit();
        read_pipes(running, exit.has_value());
        if (exit) running.has_room = nullptr;  // what it refers to may end with on_end
        if (exit && running.on_end)
            std::exchange(running.on_end, nullptr)(end_of(*exit, running.is_stopped));
        // Only now: a job that ended in time is not late because we were.
        if (!is_over && Clock::now() >= running.signal_at) escalate(running);
        return is_over;
    });
}

void JobPool::advance() {
    if (const auto signal = signals_ ? signals_->take() : std::nullopt)
        throw Terminated{signal->number};
    collect();
}

void JobPool::wait() const {
    if (is_idle()) return;
    std::vector<pollfd> descriptors;
    add_descriptors(descriptors);
    poll(descriptors.data(), descriptors.size(), wait_ms());
}

void JobPool::add_descriptors(std::vector<pollfd>& descriptors) const {
    if (signals_) descriptors.push_back({signals_->fd(), POLLIN, 0});
    for (const Running& running : running_) {
        descriptors.push_back({running.child->fd(), POLLIN, 0});
        for (const Pipe& pipe : running.pipes)
            if (pipe.fd.is_open() && !running.next_read && running.is_read())
                descriptors.push_back({pipe.fd.get(), POLLIN, 0});
    }
}

int JobPool::wait_ms() const {
    auto next = Clock::time_point::max();
    for (const Running& running : running_)
        next = std::min({next, running.signal_at, running.next_read.value_or(next)});
    if (next == Clock::time_point::max()) return -1;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(next - Clock::now()).count();
    return static_cast<int>(std::clamp<std::int64_t>(left, 0, 1'000'000'000));
}

std::optional<std::string> output_of(std::vector<std::string> words, std::chrono::seconds timeout,
                                     std::size_t size_max) {
    std::string output;
    bool has_succeeded = false;
    Job job{"", {{"PATH", kSystemPath}}, ""};
    job.on_output = [&](std::string_view more) { return (output += more).size() <= size_max; };
    job.on_errors = [](std::string_view) { return true; };
    job.on_end = [&](const JobEnd& end) { has_succeeded = end.failure.empty(); };
    JobPool pool(1, false);
    pool.start(std::move(job), {Scope::contained, std::move(words)}, timeout);
    for (; !pool.is_idle(); pool.advance()) pool.wait();
    if (!has_succeeded || output.size() > size_max) return std::nullopt;
    return output;
}

}  // namespace hearsay::os
