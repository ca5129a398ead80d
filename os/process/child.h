#pragma once

#include <csignal>
#include <optional>

#include "os/file_descriptor.h"
#include "os/process/child_options.h"
#include "os/process/descendants.h"

// The only place that starts programs. It runs code after fork(), so it is not for programs with
// threads.
namespace hearsay::os {

struct ChildExit {
    int code = 0;                   // as a shell gives it
    int signal = 0;                 // that ended it; 0: it exited
    int exec_error = 0;             // errno, if the program could not be executed
    bool killed_leftovers = false;  // it exited by itself and left processes, see Scope::contained
};

// A program or function in a process group of its own, under a supervisor.
// No method waits for it, unless the supervisor is killed. Destruction has the same effect as our
// exit, see Scope.
class Child {
public:
    // Throws std::system_error.
    explicit Child(const ChildOptions& options);
    ~Child();
    Child(const Child&) = delete;
    Child& operator=(const Child&) = delete;

    // SIGTERM and SIGKILL to every process in its scope.
    void terminate() const { order(SIGTERM); }
    void kill() const { order(SIGKILL); }

    // The processes below its supervisor, parents first.
    std::vector<Descendant> processes() const;

    // Readable when exit() or is_over() have news.
    int fd() const { return socket_.get(); }
    // Of the program itself.
    std::optional<ChildExit> exit();
    // Nothing in its scope is left to wait for.
    bool is_over();

private:
    void order(char signal) const;
    void read_reports();
    void kill_unsupervised() const;

    FileDescriptor socket_;
    pid_t supervisor_ = 0;
    pid_t program_ = 0;  // 0: the supervisor leaves nothing to clean up
    ChildExit exit_;
    bool has_exited_ = false;
    bool is_over_ = false;
};

// Runs a program in our place, as sudo does: it shares our terminal, process group and descriptors,
// and gets the signals that we are sent. `wait` does the caller's work until
// `fd` is readable, or returns sooner. Throws std::system_error.
ChildExit run_in_foreground(const std::vector<std::string>& words,
                            const std::function<void(int fd)>& wait,
                            bool has_shell_fallback = false, bool dies_with_us = false);

}  // namespace hearsay::os
