#include "cli/exec/spawn.h"

#include <dirent.h>
#include <grp.h>
#include <pwd.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "base/installation.h"
#include "cli/shared/sending.h"

namespace hearsay::client {
namespace {

constexpr int kCannotRun = 126;
constexpr int kNotFound = 127;
// For a process that SIGKILL does not end, as one that hangs in a file system.
constexpr std::chrono::seconds kKillPatience{5};

// Ours, with `added` in place of what has the same names.
std::vector<std::string> environment_with(const Environment& added) {
    std::vector<std::string> result;
    for (const auto& [name, value] : added) result.push_back(name + "=" + value);
    for (char** entry = environ; *entry != nullptr; ++entry) {
        const std::string_view text(*entry);
        const bool is_replaced = std::any_of(added.begin(), added.end(), [&](const auto& one) {
            return text.starts_with(one.first + "=");
        });
        if (!is_replaced) result.emplace_back(text);
    }
    return result;
}

std::vector<char*> pointers_to(std::vector<std::string>& texts) {
    std::vector<char*> pointers;
    for (std::string& text : texts) pointers.push_back(text.data());
    pointers.push_back(nullptr);
    return pointers;
}

// With the signals as they are by default.
int spawn_as_we_are(const Spawn& command, pid_t& pid) {
    std::vector<std::string> words = command.words;
    std::vector<std::string> environment = environment_with(command.environment);
    posix_spawnattr_t attributes;
    posix_spawn_file_actions_t actions;
    posix_spawnattr_init(&attributes);
    posix_spawn_file_actions_init(&actions);
    posix_spawnattr_setflags(
        &attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    posix_spawnattr_setpgroup(&attributes, 0);
    sigset_t none;
    sigset_t all;
    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawn_file_actions_adddup2(&actions, command.input, STDIN_FILENO);
    if (command.output >= 0)
        posix_spawn_file_actions_adddup2(&actions, command.output, STDOUT_FILENO);
    if (command.errors >= 0)
        posix_spawn_file_actions_adddup2(&actions, command.errors, STDERR_FILENO);
    const std::vector<char*> arguments = pointers_to(words);
    const std::vector<char*> variables = pointers_to(environment);
    const int error =
        posix_spawnp(&pid, arguments[0], &actions, &attributes, arguments.data(), variables.data());
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    return error;
}

[[noreturn]] void give_up(const std::string& what, int error, int code) {
    dprintf(STDERR_FILENO, "%s: %s\n", what.c_str(), std::strerror(error));
    _exit(code);
}

// With all their groups. Only root can become somebody else.
void become(const passwd& user) {
    if (geteuid() != 0 && geteuid() == user.pw_uid) return;
    if (initgroups(user.pw_name, user.pw_gid) == 0 && setgid(user.pw_gid) == 0 &&
        setuid(user.pw_uid) == 0)
        return;
    if (geteuid() == user.pw_uid) return;  // root of a container without capabilities
    dprintf(STDERR_FILENO,
            "cannot run as %s: %s; name the user of hearsay-handlers itself, or run that as root "
            "with CAP_SETUID and CAP_SETGID\n",
            user.pw_name, std::strerror(errno));
    _exit(kCannotRun);
}

// Nothing of what this program was given is for the command.
void set_environment(const Spawn& command, const passwd& user, bool is_own) {
    const char* const language = std::getenv("LANG");
    const std::string lang = language == nullptr ? "C.UTF-8" : language;
    // But a user's own commands have to find `hearsay`, and that the daemon.
    std::vector<std::pair<const char*, std::string>> kept;
    for (const char* const name :
         {"PATH", "HOME", "HEARSAY_SOCKET", "XDG_RUNTIME_DIR", "XDG_STATE_HOME"})
        if (const char* const value = std::getenv(name); value != nullptr && is_own)
            kept.emplace_back(name, value);
    clearenv();
    setenv("LANG", lang.c_str(), 1);
    setenv("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", 1);
    setenv("HOME", user.pw_dir, 1);
    setenv("SHELL", "/bin/sh", 1);
    setenv("USER", user.pw_name, 1);
    setenv("LOGNAME", user.pw_name, 1);
    for (const auto& [name, value] : kept) setenv(name, value.c_str(), 1);
    for (const auto& [name, value] : command.environment) setenv(name.c_str(), value.c_str(), 1);
}

[[noreturn]] void begin_as_user(const Spawn& command) {
    setpgid(0, 0);
    for (int number = 1; number < NSIG; ++number) signal(number, SIG_DFL);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    errno = 0;
    const passwd* const user = getpwnam(command.user.c_str());
    if (user == nullptr)
        give_up("there is no user " + command.user, errno == 0 ? ENOENT : errno, kCannotRun);
    // To open /dev/stderr is to open the pipe anew, which its owner alone may.
    if (command.output >= 0) std::ignore = fchown(STDOUT_FILENO, user->pw_uid, user->pw_gid);
    if (command.errors >= 0) std::ignore = fchown(STDERR_FILENO, user->pw_uid, user->pw_gid);
    const bool is_own = Installation::current().is_of_user && geteuid() == user->pw_uid;
    become(*user);
    prctl(PR_SET_PDEATHSIG, SIGKILL);  // only now: to become somebody else takes that back
    set_environment(command, *user, is_own);
    if (chdir(user->pw_dir) != 0 && chdir("/") != 0) give_up("/", errno, kCannotRun);
    std::vector<std::string> words = command.words;
    const bool is_path = words[0].find('/') != std::string::npos;
    (is_path ? execv : execvp)(words[0].c_str(), pointers_to(words).data());
    const int error = errno;
    const std::string flaw = is_path && error != EACCES ? flaw_of_script(words[0]) : "";
    dprintf(STDERR_FILENO, "cannot run %s: %s\n", words[0].c_str(),
            flaw.empty() ? std::strerror(error) : flaw.c_str());
    _exit(error == ENOENT ? kNotFound : kCannotRun);
}

// waitid() knows our children alone, and their numbers stay theirs until we have reaped them: no
// other process can be hit.
void kill_children() {
    DIR* const processes = opendir("/proc");
    if (processes == nullptr) return;
    while (const dirent* const entry = readdir(processes)) {
        const auto pid = static_cast<pid_t>(std::strtol(entry->d_name, nullptr, 10));
        siginfo_t unused{};
        if (pid > 0 &&
            waitid(P_PID, static_cast<id_t>(pid), &unused, WEXITED | WNOHANG | WNOWAIT) == 0)
            kill(pid, SIGKILL);
    }
    closedir(processes);
}

// The children of each that is killed become ours.
void end_leftovers() {
    const auto until = std::chrono::steady_clock::now() + kKillPatience;
    while (std::chrono::steady_clock::now() < until) {
        const pid_t ended = waitpid(-1, nullptr, WNOHANG);
        if (ended < 0) return;
        if (ended > 0) continue;
        kill_children();
        usleep(1000);
    }
}

// Its exit code, as a shell says it. It is left unreaped, so that its group keeps its number.
int wait_for_program(pid_t program, const sigset_t& signals) {
    while (true) {
        siginfo_t ended{};
        waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT);
        if (ended.si_pid == program)
            return ended.si_status + (ended.si_code == CLD_EXITED ? 0 : 128);
        if (ended.si_pid != 0) {
            waitpid(ended.si_pid, nullptr, 0);
            continue;
        }
        const int number = sigwaitinfo(&signals, nullptr);
        if (number == kMinderKills) return 128 + SIGKILL;
        if (number == SIGTERM || number == SIGCONT) kill(-program, number);
    }
}

// The minder. It begins with all `signals` blocked.
[[noreturn]] void mind(const Spawn& command, const sigset_t& signals, pid_t parent) {
    prctl(PR_SET_PDEATHSIG, kMinderKills);
    if (getppid() != parent) _exit(kCannotRun);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    dup2(command.input, STDIN_FILENO);
    if (command.output >= 0) dup2(command.output, STDOUT_FILENO);
    if (command.errors >= 0) dup2(command.errors, STDERR_FILENO);
    closefrom(STDERR_FILENO + 1);  // else connections and pipes that we close would stay open
    const pid_t program = fork();
    if (program < 0) give_up("cannot start a process", errno, kCannotRun);
    if (program == 0) begin_as_user(command);
    setpgid(program, program);  // whoever of the two is first
    const int code = wait_for_program(program, signals);
    kill(-program, SIGKILL);
    end_leftovers();
    _exit(code);
}

}  // namespace

int spawn(const Spawn& command, pid_t& pid) {
    if (command.user.empty()) return spawn_as_we_are(command, pid);
    // How users are looked up is read once, here: else each child would read it anew.
    static const bool knows_users = getpwuid(0) != nullptr;
    (void)knows_users;
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, &before);
    const pid_t parent = getpid();
    pid = fork();
    const int error = errno;
    if (pid == 0) mind(command, all, parent);
    if (pid > 0) setpgid(pid, pid);
    sigprocmask(SIG_SETMASK, &before, nullptr);
    return pid < 0 ? error : 0;
}

std::string flaw_of_script(const std::string& path) {
    std::error_code error;
    if (!std::filesystem::is_regular_file(path, error)) return {};
    std::ifstream file(path);
    if (!file) return {};
    std::string head(256, '\0');  // what the kernel reads: BINPRM_BUF_SIZE
    head.resize(static_cast<std::size_t>(file.read(head.data(), std::ssize(head)).gcount()));
    const std::string name = shell_word(path);
    if (head.starts_with("\xff\xfe") || head.starts_with("\xfe\xff"))
        return "it is saved as UTF-16; save it as UTF-8";
    if (head.starts_with("\xef\xbb\xbf"))
        return R"(it begins with a byte order mark: sed -i '1s/^\xef\xbb\xbf//;s/\r$//' )" + name;
    if (head.find('\0') != std::string::npos) return {};  // no script
    const std::string line = head.substr(0, head.find('\n'));
    if (line.ends_with('\r')) return R"(it has Windows line ends: sed -i 's/\r$//' )" + name;
    const std::size_t begin = line.find_first_not_of(" \t", 2);
    if (!line.starts_with("#!") || begin == std::string::npos)
        return "its first line has to say what runs it, as #!/bin/sh";
    const std::string interpreter = line.substr(begin, line.find_first_of(" \t", begin) - begin);
    if (access(interpreter.c_str(), F_OK) == 0 || errno != ENOENT) return {};
    return "its first line names " + printable(interpreter) + ", which is not there";
}

}  // namespace hearsay::client
