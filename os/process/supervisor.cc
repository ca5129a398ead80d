#include "os/process/supervisor.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <system_error>

#include "config/text/escape.h"
#include "os/clock.h"
#include "os/process/descendants.h"
#include "os/process/program.h"
#include "os/process/user.h"
#include "os/signals.h"

namespace hearsay::os {
namespace {

using namespace std::chrono_literals;
using ReportKind = SupervisorReport::Kind;

constexpr int kFirstFreeDescriptor = STDERR_FILENO + 1;
// For leftovers that are about to exit, as the tee of `exec > >(tee log)` is. A guess.
constexpr Duration kLinger = 100ms;
// No signal tells that a process has left the session.
constexpr int kRescanMs = 100;

int checked(int result) {
    if (result >= 0) return result;
    throw std::system_error(errno, std::generic_category(), "cannot start a process");
}

void report(int socket, ReportKind kind, int value = 0) {
    const SupervisorReport message{kind, value};
    send(socket, &message, sizeof message, MSG_NOSIGNAL);  // fails when the owner has gone
}

// By way of copies: if we were started without standard input, any of them may be 0.
void redirect(const ChildOptions& options, int& socket) {
    const auto move_up = [](int& fd) {
        if (fd >= 0 && fd < kFirstFreeDescriptor)
            fd = checked(fcntl(fd, F_DUPFD_CLOEXEC, kFirstFreeDescriptor));
    };
    std::array sources{options.input, options.output,
                       options.errors < 0 ? options.output : options.errors};
    move_up(socket);
    for (int& source : sources) move_up(source);
    int target = STDIN_FILENO;
    for (const int source : sources) {
        if (source >= 0)
            checked(dup2(source, target));
        else if (fcntl(target, F_GETFD) == FD_CLOEXEC)  // one of the owner's own
            close(target);
        ++target;
    }
}

// A copy of the owner's connection to the daemon would keep its held values alive.
void close_all_but(int& socket, int passed = -1) {
    constexpr int kAside = kFirstFreeDescriptor + 1;
    if (passed >= 0) passed = checked(fcntl(passed, F_DUPFD, kAside));  // out of the socket's way
    if (socket != kFirstFreeDescriptor)
        socket = checked(dup3(socket, kFirstFreeDescriptor, O_CLOEXEC));
    if (passed < 0) return closefrom(kAside);
    checked(dup2(passed, kAside));
    closefrom(kAside + 1);
    checked(dup2(kAside, kPassedDescriptor));
    close(kAside);
}

void enter(const std::string& directory) {
    if (chdir(directory.c_str()) == 0) return;
    const int error = errno;
    throw std::system_error(error, std::generic_category(),
                            "cannot enter " + config::printable(directory));
}

int run_program(const ChildOptions& options, int socket) try {
    setpgid(0, 0);
    report(socket, ReportKind::started, getpid());
    // A session keeps what nohup has ignored, but not what service_main() has.
    for (int number = 1; number < NSIG; ++number)
        if (options.scope != Scope::session || number == SIGPIPE || number == SIGXFSZ)
            signal(number, SIG_DFL);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    if (options.function) close(socket);
    if (!options.user.empty()) become_user(options.user, options.enters_home, options.output >= 0);
    // Only now: a change of user clears it.
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    for (const auto& [name, value] : options.environment)
        checked(setenv(name.c_str(), value.c_str(), 1));
    if (!options.directory.empty()) enter(options.directory);
    if (options.function) return options.function();
    const int error = exec_program(options.words, options.has_shell_fallback);
    report(socket, ReportKind::exec_failed, error);
    return options.explains_exec_error ? report_exec_error(options.words[0], error)
                                       : kExitCannotRun;
} catch (const std::exception& error) {
    dprintf(STDERR_FILENO, "%s\n", error.what());
    return kExitCannotRun;
}

class Supervisor {
public:
    Supervisor(Scope scope, int socket, pid_t owner, pid_t program)
        : scope_(scope), socket_(socket), owner_(owner), program_(program) {}

    void run() {
        while (!status_ && !has_given_up()) turn(killed_at_ ? kRescanMs : -1);
        if (scope_ == Scope::contained) {
            end_leftovers();
            return report_status();
        }
        report_status();
        if (scope_ == Scope::session || is_stopping_) wait_for_all();
    }

private:
    void end_leftovers() {
        const Instant until = monotonic_now() + kLinger;
        while (has_children_ && !is_stopping_ && monotonic_now() < until) turn(kRescanMs);
        if (!has_children_) return;
        if (!is_stopping_) report(socket_, ReportKind::killed_leftovers);
        stop(SIGKILL);
        wait_for_all();
    }

    void wait_for_all() {
        while (has_members() && !has_given_up()) turn(kRescanMs);
    }

    bool has_members() {
        if (!has_children_ || scope_ == Scope::contained) return has_children_;
        if (has_group_) return true;
        // A scan can miss a process whose parent exits meanwhile.
        for (int scan = 0; scan < 2; ++scan)
            if (const auto found = find_descendants(&sessions_); !found || !found->empty())
                return true;
        return false;
    }

    // The owner of a session relies on its end, so it is never told one that is not true.
    bool has_given_up() const {
        if (scope_ == Scope::session && has_owner_) return false;
        return killed_at_ && monotonic_now() - *killed_at_ >= kKillPatience;
    }

    void turn(int wait_ms) {
        pollfd entries[] = {{has_owner_ ? socket_ : -1, POLLIN, 0}, {signals_.fd(), POLLIN, 0}};
        poll(entries, 2, wait_ms);
        while (const auto signal = signals_.take())
            if (signal->number != SIGCHLD) pass_on(*signal);
        reap();
        if (entries[0].revents != 0)
            read_order();
        else if (killed_at_)
            stop(SIGKILL);  // those that were forked since
    }

    // A job's `kill $PPID` means our owner. Anybody else means the program.
    void pass_on(const Signals::Signal& signal) const {
        if (scope_ == Scope::session || is_stopping_) return;
        const pid_t group = getpgid(signal.sender);
        // A sender that has exited is the job's /bin/kill, unless it has signalled the owner too.
        pollfd order{socket_, POLLIN, 0};
        const bool is_from_job =
            scope_ == Scope::job &&
            (group == program_ || (group < 0 && poll(&order, 1, kRescanMs) == 0));
        if (is_from_job && getppid() == owner_) kill(owner_, signal.number);
        if (!is_from_job && has_group_ && signal.number == SIGTERM) kill(-program_, SIGTERM);
    }

    void read_order() {
        char number = 0;
        if (recv(socket_, &number, 1, 0) > 0) return stop(number);
        has_owner_ = false;
        stop(SIGKILL);
    }

    void reap() {
        int status = 0;
        pid_t ended = 0;
        while ((ended = waitpid(-1, &status, WNOHANG)) > 0)
            if (ended == program_ && !status_) status_ = status;
        has_children_ = ended == 0;
        // Once the group is empty, its number may become another's.
        if (status_ && kill(-program_, 0) != 0) has_group_ = false;
    }

    void stop(int number) {
        is_stopping_ = true;
        if (number == SIGKILL && !killed_at_) killed_at_ = monotonic_now();
        if (!has_children_) return;
        // Found first, so that what a trap starts to clean up is left alone.
        const auto members = find_descendants(scope_ == Scope::contained ? nullptr : &sessions_)
                                 .value_or(std::vector<Descendant>());
        for (const int each : {number, SIGCONT}) {  // a stopped process would not notice
            if (has_group_) kill(-program_, each);
            for (const Descendant& member : members)
                if (!has_group_ || member.group != program_) member.send(each);
        }
    }

    void report_status() const {
        if (status_ && WIFEXITED(*status_))
            return report(socket_, ReportKind::exited, WEXITSTATUS(*status_));
        report(socket_, ReportKind::signalled, status_ ? WTERMSIG(*status_) : SIGKILL);
    }

    Scope scope_;
    int socket_;
    pid_t owner_;
    pid_t program_;  // leads a process group
    Signals signals_{{SIGCHLD, SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2}};
    std::set<pid_t> sessions_;   // in scope, beside ours
    std::optional<int> status_;  // of waitpid()
    std::optional<Instant> killed_at_;
    bool is_stopping_ = false;
    bool has_owner_ = true;
    bool has_group_ = true;
    bool has_children_ = true;
};

}  // namespace

void supervise(const ChildOptions& options, int socket, pid_t owner) noexcept {
    try {
        signal(SIGCHLD, SIG_DFL);  // if it is ignored, exit codes are lost
        checked(options.scope == Scope::session ? setsid() : setpgid(0, 0));
        prctl(PR_SET_CHILD_SUBREAPER, 1);
        prctl(PR_SET_NAME, "(supervisor)");  // `killall -9 hearsay` must leave it to clean up
        redirect(options, socket);
        if (!options.inherits_descriptors) close_all_but(socket, options.passed);
        const pid_t program = checked(fork());
        if (program == 0) _exit(run_program(options, socket));
        setpgid(program, program);  // whoever of the two is first
        close_all_but(socket);
        Supervisor(options.scope, socket, owner, program).run();
        report(socket, ReportKind::over);
    } catch (const std::system_error& error) {
        if (options.explains_exec_error) dprintf(STDERR_FILENO, "%s\n", error.what());
        report(socket, ReportKind::exec_failed, error.code().value());
        report(socket, ReportKind::exited, kExitCannotRun);
    }
    _exit(0);
}

}  // namespace hearsay::os
