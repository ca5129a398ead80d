#include "os/signals.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <system_error>

namespace hearsay::os {
namespace {

constexpr unsigned kDeferredSeconds = 3;
volatile sig_atomic_t deferred = 0;

bool is_ignored(int number) {
    struct sigaction current {};
    sigaction(number, nullptr, &current);
    return current.sa_handler == SIG_IGN;
}

// Later signals do not shorten the time, because timeout(1) sends two. SIGPIPE gives way to
// another, which has probably ended the other end of the pipe.
void note_deferred(int number) {
    if (deferred != 0 && deferred != SIGPIPE) return;
    deferred = number;
    signal(SIGALRM, [](int) {
        signal(deferred, SIG_DFL);
        raise(deferred);
    });
    alarm(kDeferredSeconds);
}

}  // namespace

Signals::Signals(std::initializer_list<int> always, std::initializer_list<int> unless_ignored) {
    sigset_t wanted;
    sigemptyset(&wanted);
    for (const int number : always) sigaddset(&wanted, number);
    for (const int number : unless_ignored)
        if (!is_ignored(number)) sigaddset(&wanted, number);
    fd_ = FileDescriptor(signalfd(-1, &wanted, SFD_CLOEXEC | SFD_NONBLOCK));
    if (!fd_.is_open())
        throw std::system_error(errno, std::generic_category(), "cannot watch signals");
    sigprocmask(SIG_BLOCK, &wanted, nullptr);
}

std::optional<Signals::Signal> Signals::take() {
    signalfd_siginfo info{};
    if (read(fd_.get(), &info, sizeof info) <= 0) return std::nullopt;
    return Signal{static_cast<int>(info.ssi_signo), static_cast<pid_t>(info.ssi_pid),
                  info.ssi_code == SI_KERNEL};
}

Signals::Signal Signals::wait() {
    while (true) {
        if (const auto signal = take()) return *signal;
        pollfd entry{fd_.get(), POLLIN, 0};
        poll(&entry, 1, -1);
    }
}

void on_signals(std::initializer_list<int> numbers, void (*handler)(int)) {
    struct sigaction action {};
    action.sa_handler = handler;
    for (const int number : numbers) sigaction(number, &action, nullptr);
}

void defer_termination() {
    struct sigaction action {};
    action.sa_handler = note_deferred;
    action.sa_flags = SA_RESTART;
    sigfillset(&action.sa_mask);
    for (const int number : {SIGTERM, SIGINT, SIGHUP, SIGPIPE})
        if (!is_ignored(number)) sigaction(number, &action, nullptr);
}

int deferred_signal() { return deferred; }

void die_of_signal(int number) {
    std::fflush(nullptr);
    prctl(PR_SET_DUMPABLE, 0);
    signal(number, SIG_DFL);
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, number);
    sigprocmask(SIG_UNBLOCK, &set, nullptr);
    raise(number);
}

}  // namespace hearsay::os
