#include "cli/exec/while_running.h"

#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

#include "cli/shared/waiting.h"

namespace hearsay::client {
namespace {

// As a shell says it.
constexpr int kNotRunnable = 126;
constexpr int kNoProgram = 127;

// With the signals as we found them. Returns an errno, or 0.
int spawn_like_us(std::vector<std::string> words, const sigset_t& signals, pid_t& pid) {
    std::vector<char*> arguments;
    for (std::string& word : words) arguments.push_back(word.data());
    arguments.push_back(nullptr);
    posix_spawnattr_t attributes;
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    posix_spawnattr_setsigmask(&attributes, &signals);
    const int error =
        posix_spawnp(&pid, arguments[0], nullptr, &attributes, arguments.data(), environ);
    posix_spawnattr_destroy(&attributes);
    return error;
}

// What a terminal sends goes to the command as well.
void pass_on(const signalfd_siginfo& signal, pid_t pid) {
    const bool is_of_terminal = signal.ssi_code == SI_KERNEL;
    if (signal.ssi_signo != SIGCHLD && !is_of_terminal)
        kill(pid, static_cast<int>(signal.ssi_signo));
}

// So that the daemon is found again, and told again, when it was restarted.
void keep_connection(Client& client, bool& is_told) {
    try {
        while (client.next(0)) continue;
    } catch (const Error& error) {
        if (!std::exchange(is_told, true)) std::fprintf(stderr, "hearsay: %s\n", error.what());
    }
}

}  // namespace

int run_in_our_place(const std::vector<std::string>& words, Client& client) {
    sigset_t ours;
    sigset_t found;
    sigemptyset(&ours);
    for (const int number : {SIGCHLD, SIGINT, SIGQUIT, SIGTERM, SIGHUP, SIGUSR1, SIGUSR2})
        sigaddset(&ours, number);
    sigprocmask(SIG_BLOCK, &ours, &found);
    signal(SIGCHLD, SIG_DFL);  // whoever started us may ignore it, and the exit code would be lost
    const int signals = signalfd(-1, &ours, SFD_CLOEXEC | SFD_NONBLOCK);
    pid_t pid = 0;
    const int error = spawn_like_us(words, found, pid);
    if (error != 0) {
        std::fprintf(stderr, "hearsay: cannot run %s: %s\n", printable(words[0]).c_str(),
                     std::strerror(error));
        return error == ENOENT ? kNoProgram : kNotRunnable;
    }
    int status = 0;
    bool is_told = false;
    while (waitpid(pid, &status, WNOHANG) == 0) {
        keep_connection(client, is_told);
        pollfd entries[] = {{signals, POLLIN, 0}, {client.fd(), POLLIN, 0}};
        poll(entries, 2, bounded_wait(client, -1));
        signalfd_siginfo signal{};
        while (read(signals, &signal, sizeof signal) == static_cast<ssize_t>(sizeof signal))
            pass_on(signal, pid);
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

}  // namespace hearsay::client
