#include "os/process/child.h"

#include <poll.h>
#include <pwd.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <cerrno>
#include <cstdio>
#include <system_error>

#include "os/clock.h"
#include "os/process/program.h"
#include "os/process/supervisor.h"
#include "os/signals.h"

namespace hearsay::os {
namespace {

[[noreturn]] void fail_to_start(int error) {
    throw std::system_error(error, std::generic_category(), "cannot start a process");
}

// Supervisors that outlived their Child. Each new Child reaps those that have exited.
std::vector<pid_t>& unreaped() {
    static std::vector<pid_t> pids;
    return pids;
}

}  // namespace

Child::Child(const ChildOptions& options) {
    std::erase_if(unreaped(), [](pid_t pid) { return waitpid(pid, nullptr, WNOHANG) != 0; });
    // The first process of a container inherits whatever a supervisor has released.
    while (getpid() == 1 && waitpid(-1, nullptr, WNOHANG) > 0) continue;
    if (!options.user.empty()) {
        // Loads the name service modules once, here, instead of in each child.
        [[maybe_unused]] static const bool is_loaded = getpwuid(0) != nullptr;
    }
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) fail_to_start(errno);
    socket_ = FileDescriptor(ends[0]);
    const FileDescriptor far_end(ends[1]);
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, &before);
    std::fflush(stdout);  // or the child has a copy, which TSan's _exit() prints
    const pid_t owner = getpid();
    supervisor_ = fork();
    const int error = errno;
    if (supervisor_ == 0) supervise(options, far_end.get(), owner);
    sigprocmask(SIG_SETMASK, &before, nullptr);
    if (supervisor_ < 0) fail_to_start(error);
}

// A supervisor that has closed its socket is exiting, so that wait is short.
Child::~Child() {
    if (waitpid(supervisor_, nullptr, is_over_ ? 0 : WNOHANG) == 0)
        unreaped().push_back(supervisor_);
}

// It fails only if the supervisor has exited or has many orders waiting.
void Child::order(char signal) const { send(fd(), &signal, 1, MSG_NOSIGNAL | MSG_DONTWAIT); }

void Child::read_reports() {
    if (is_over_) return;
    using Kind = SupervisorReport::Kind;
    SupervisorReport message{};
    ssize_t size = 0;
    while ((size = recv(fd(), &message, sizeof message, MSG_DONTWAIT)) > 0) {
        if (message.kind == Kind::started) program_ = message.value;
        if (message.kind == Kind::over) program_ = 0;
        if (message.kind == Kind::exec_failed) exit_.exec_error = message.value;
        if (message.kind == Kind::killed_leftovers) exit_.killed_leftovers = true;
        if (message.kind == Kind::exited) exit_.code = message.value;
        if (message.kind == Kind::signalled) exit_.signal = message.value;
        has_exited_ |= message.kind == Kind::exited || message.kind == Kind::signalled;
    }
    is_over_ = size == 0 || errno != EAGAIN;
    if (is_over_ && program_ != 0) kill_unsupervised();
    if (is_over_ && !std::exchange(has_exited_, true)) exit_.signal = SIGKILL;
    if (exit_.signal != 0) exit_.code = kExitBySignal + exit_.signal;
}

// Somebody has killed the supervisor. A session has its pid, which is ours until we reap it.
void Child::kill_unsupervised() const {
    if (!has_exited_) ::kill(-program_, SIGKILL);
    const Instant until = monotonic_now() + kKillPatience;
    while (kill_session(supervisor_) && monotonic_now() < until) poll(nullptr, 0, 10);
}

std::vector<Descendant> Child::processes() const {
    std::set<pid_t> family{supervisor_};
    std::vector<Descendant> found;
    for (const Descendant& each : find_descendants(nullptr).value_or(std::vector<Descendant>()))
        if (family.contains(each.parent)) {
            family.insert(each.pid);
            found.push_back(each);
        }
    return found;
}

std::optional<ChildExit> Child::exit() {
    read_reports();
    return has_exited_ ? std::optional(exit_) : std::nullopt;
}

bool Child::is_over() {
    read_reports();
    return is_over_;
}

ChildExit run_in_foreground(const std::vector<std::string>& words,
                            const std::function<void(int fd)>& wait, bool has_shell_fallback,
                            bool dies_with_us) {
    const pid_t parent = getpid();
    sigset_t inherited;
    sigprocmask(SIG_SETMASK, nullptr, &inherited);
    signal(SIGCHLD, SIG_DFL);  // if it is ignored, the exit code is lost
    Signals signals({SIGCHLD, SIGINT, SIGQUIT, SIGTERM, SIGHUP, SIGUSR1, SIGUSR2});
    const pid_t pid = fork();
    if (pid < 0) fail_to_start(errno);
    if (pid == 0) {
        if (dies_with_us && (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent))
            _exit(1);
        sigprocmask(SIG_SETMASK, &inherited, nullptr);
        const int error = exec_program(words, has_shell_fallback);
        dprintf(STDERR_FILENO, "%s: ", program_invocation_short_name);
        _exit(report_exec_error(words[0], error));
    }
    int status = 0;
    while (waitpid(pid, &status, WNOHANG) == 0) {
        wait(signals.fd());
        while (const auto signal = signals.take())
            if (signal->number != SIGCHLD && !signal->is_from_kernel) kill(pid, signal->number);
    }
    if (WIFEXITED(status)) return {WEXITSTATUS(status)};
    return {kExitBySignal + WTERMSIG(status), WTERMSIG(status)};
}

}  // namespace hearsay::os
