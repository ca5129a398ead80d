#include "addons/services/process/child.h"

#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <system_error>

namespace hearsay::services {
namespace {

constexpr int kCannotRun = 126;
constexpr int kNotFound = 127;
constexpr int kBySignal = 128;
constexpr int kLine = 3;       // in the watcher
constexpr int kLookMs = 1000;  // a process may leave the group, and no signal says so

[[noreturn]] void work_and_end(const std::function<int()>& work) noexcept {
    setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    close(kLine);
    signal(SIGPIPE, SIG_DFL);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    _exit(work());
}

void tell_exit_code(int code) {
    const auto byte = static_cast<unsigned char>(code);
    send(kLine, &byte, 1, MSG_NOSIGNAL);
}

// Until the group is empty. A byte on the line is for SIGTERM, its end for SIGKILL.
void watch_over(pid_t child, int signals) {
    pollfd entries[] = {{kLine, POLLIN, 0}, {signals, POLLIN, 0}};
    while (kill(-child, 0) == 0) {
        poll(entries, 2, kLookMs);
        if (char byte = 0; entries[0].revents != 0) {
            const bool has_ended = recv(kLine, &byte, 1, 0) <= 0;
            kill(-child, has_ended ? SIGKILL : SIGTERM);
            if (has_ended) entries[0].fd = -1;
        }
        for (signalfd_siginfo info{}; read(signals, &info, sizeof info) > 0;) continue;
        int status = 0;
        for (pid_t ended = 0; (ended = waitpid(-1, &status, WNOHANG)) > 0;)
            if (ended == child)
                tell_exit_code(WIFEXITED(status) ? WEXITSTATUS(status)
                                                 : kBySignal + WTERMSIG(status));
    }
}

[[noreturn]] void be_watcher(const std::function<int()>& work, int line, int output) {
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, nullptr);
    signal(SIGCHLD, SIG_DFL);
    setsid();
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    if (output >= 0) {
        dup2(output, STDOUT_FILENO);
        dup2(output, STDERR_FILENO);
    }
    dup2(line, kLine);
    closefrom(kLine + 1);  // a copy of the connection to the daemon would keep held values alive
    const pid_t child = fork();
    if (child == 0) work_and_end(work);
    if (child < 0) {
        dprintf(STDERR_FILENO, "cannot start a process: %s\n", std::strerror(errno));
        tell_exit_code(kCannotRun);
    } else {
        setpgid(child, child);
        watch_over(child, signalfd(-1, &all, SFD_NONBLOCK));
    }
    _exit(0);
}

}  // namespace

Child::Child(const std::function<int()>& work, int output) {
    // Nobody waits for a watcher: what hangs on a dead disk can't even be killed.
    signal(SIGCHLD, SIG_IGN);
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        throw std::system_error(errno, std::generic_category(), "cannot start a process");
    const pid_t watcher = fork();
    const int error = errno;
    if (watcher == 0) be_watcher(work, ends[1], output);
    close(ends[1]);
    line_ = ends[0];
    if (watcher > 0) return;
    close(line_);
    throw std::system_error(error, std::generic_category(), "cannot start a process");
}

Child::~Child() { close(line_); }

void Child::ask_to_end() const { send(line_, "", 1, MSG_NOSIGNAL); }

void Child::kill() const { shutdown(line_, SHUT_WR); }

void Child::listen() {
    unsigned char code = 0;
    ssize_t size = 0;
    while ((size = recv(line_, &code, 1, MSG_DONTWAIT)) > 0) exit_code_ = code;
    if (size < 0 && errno == EAGAIN) return;
    is_over_ = true;
    exit_code_ = exit_code_.value_or(kBySignal + SIGKILL);
}

std::optional<int> Child::exit_code() {
    listen();
    return exit_code_;
}

bool Child::is_over() {
    listen();
    return is_over_;
}

int become_program(std::vector<std::string> words) {
    std::vector<char*> arguments;
    for (std::string& word : words) arguments.push_back(word.data());
    arguments.push_back(nullptr);
    execvp(arguments[0], arguments.data());
    const int error = errno;
    dprintf(STDERR_FILENO, "cannot run %s: %s\n", arguments[0], std::strerror(error));
    return error == ENOENT ? kNotFound : kCannotRun;
}

}  // namespace hearsay::services
