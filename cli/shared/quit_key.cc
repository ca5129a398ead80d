#include "cli/shared/quit_key.h"

#include <poll.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>

#include "cli/shared/screen.h"
#include "cli/shared/visit.h"

namespace hearsay::client {
namespace {

termios saved_terminal{};
volatile sig_atomic_t is_terminal_changed = 0;

// A background job that changes or reads the terminal is suspended.
bool is_in_foreground() { return tcgetpgrp(STDIN_FILENO) == getpgrp(); }

void change_terminal() {
    if (is_terminal_changed != 0 || !is_in_foreground()) return;
    if (tcgetattr(STDIN_FILENO, &saved_terminal) != 0) return;
    termios single_keys = saved_terminal;
    single_keys.c_lflag &= ~static_cast<tcflag_t>(ECHO | ICANON);
    single_keys.c_cc[VMIN] = 1;
    single_keys.c_cc[VTIME] = 0;
    is_terminal_changed = 1;
    tcsetattr(STDIN_FILENO, TCSANOW, &single_keys);
}

void restore_terminal() {
    if (is_terminal_changed != 0 && is_in_foreground())
        tcsetattr(STDIN_FILENO, TCSANOW, &saved_terminal);
    is_terminal_changed = 0;
}

// Gives the signal its default effect. Only SIGTSTP comes back from that, when the job continues.
void restore_and_raise(int number) {
    const int saved_errno = errno;
    restore_terminal();
    struct sigaction by_default {};
    struct sigaction own {};
    by_default.sa_handler = SIG_DFL;
    sigaction(number, &by_default, &own);
    raise(number);
    // The signal is blocked during its handler, and takes effect when it is unblocked.
    sigset_t only{};
    sigemptyset(&only);
    sigaddset(&only, number);
    pthread_sigmask(SIG_UNBLOCK, &only, nullptr);
    sigaction(number, &own, nullptr);
    errno = saved_errno;
}

void restore_before(int number) {
    struct sigaction action {};
    sigaction(number, nullptr, &action);
    if (action.sa_handler != SIG_DFL) return;  // ignored, as under nohup
    action.sa_handler = restore_and_raise;
    action.sa_flags = SA_RESTART;
    sigaction(number, &action, nullptr);
}

}  // namespace

QuitKey::QuitKey(bool is_wanted)
    : is_active_(is_wanted && is_terminal() && isatty(STDIN_FILENO) == 1) {
    if (!is_active_) return;
    for (const int number :
         {SIGHUP, SIGINT, SIGQUIT, SIGABRT, SIGPIPE, SIGALRM, SIGTERM, SIGUSR1, SIGUSR2, SIGTSTP})
        restore_before(number);
    change_terminal();
}

QuitKey::~QuitKey() { restore_terminal(); }

void QuitKey::wait(std::chrono::milliseconds duration) {
    using std::chrono::milliseconds;
    using std::chrono::steady_clock;
    const auto end = steady_clock::now() + duration;
    for (milliseconds left = duration; left.count() > 0;
         left = std::chrono::ceil<milliseconds>(end - steady_clock::now())) {
        if (is_active_) change_terminal();  // again, after the job was suspended
        pollfd input{is_active_ && is_in_foreground() ? STDIN_FILENO : -1, POLLIN, 0};
        // Nothing signals that a running job has been brought to the foreground.
        const milliseconds step = std::min(left, milliseconds(1000));
        if (poll(&input, 1, static_cast<int>(step.count())) <= 0) continue;
        char key = 0;
        if (read(STDIN_FILENO, &key, 1) != 1) is_active_ = false;  // the terminal has hung up
        if (key == 'q' || key == 'Q') throw Stop{kExitOk, ""};
    }
}

}  // namespace hearsay::client
