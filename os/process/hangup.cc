#include "os/process/hangup.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <initializer_list>

namespace hearsay::os {
namespace {

// sshd closes its pipes one after the other. A guess.
constexpr int kLastPipeWaitMs = 100;

volatile sig_atomic_t session_stream = -1;
volatile sig_atomic_t is_detached_copy = 0;

// The stream that closes only with the session, or -1. A terminal closes before the shell passes
// SIGHUP on. Without a terminal sshd sends no signal at all, but unlike the next command of a
// pipeline it reads standard error separately.
int find_session_stream() {
    if (isatty(STDOUT_FILENO) != 0) return STDOUT_FILENO;
    struct stat output {};
    struct stat errors {};
    const bool are_separate = fstat(STDOUT_FILENO, &output) == 0 &&
                              fstat(STDERR_FILENO, &errors) == 0 && output.st_ino != errors.st_ino;
    return are_separate && std::getenv("SSH_CONNECTION") != nullptr ? STDERR_FILENO : -1;
}

bool has_session_ended() {
    pollfd stream{session_stream, 0, 0};
    return stream.fd >= 0 && poll(&stream, 1, kLastPipeWaitMs) > 0 &&
           (stream.revents & (POLLERR | POLLHUP)) != 0;
}

// _Fork() is safe in a signal handler. It runs no fork handlers, so libraries keep using their
// connections in the copy.
void handle_hangup(int number) {
    const int saved_errno = errno;
    if ((number == SIGHUP || has_session_ended()) && _Fork() == 0) {
        is_detached_copy = 1;
        signal(SIGHUP, SIG_IGN);
        signal(SIGPIPE, SIG_IGN);
        setsid();
        const int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);
        for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) dup2(nothing, stream);
    } else {
        // The other signal may be pending, and must not make a second copy.
        signal(SIGHUP, SIG_DFL);
        signal(SIGPIPE, SIG_DFL);
        raise(number);
    }
    errno = saved_errno;
}

}  // namespace

void detach_on_hangup() {
    if (getpid() == 1) return;  // these signals do not end the first process of a container
    session_stream = find_session_stream();
    struct sigaction action {};
    action.sa_handler = handle_hangup;
    action.sa_flags = SA_RESTART;
    sigfillset(&action.sa_mask);
    for (const int number : {SIGHUP, SIGPIPE}) {
        struct sigaction inherited {};
        sigaction(number, nullptr, &inherited);
        if (inherited.sa_handler == SIG_DFL) sigaction(number, &action, nullptr);
    }
}

bool has_detached() { return is_detached_copy != 0; }

}  // namespace hearsay::os
