#include "os/process/user.h"

#include <grp.h>
#include <pwd.h>

#include <cstring>
#include <system_error>
#include <tuple>

#include "base/installation.h"
#include "os/process/program.h"

namespace hearsay::os {
namespace {

void switch_identity(const passwd& user) {
    if (geteuid() != 0 && geteuid() == user.pw_uid) return;
    if (initgroups(user.pw_name, user.pw_gid) == 0 && setgid(user.pw_gid) == 0 &&
        setuid(user.pw_uid) == 0)
        return;
    const std::string why = std::strerror(errno);
    if (geteuid() == user.pw_uid) return;  // root of a container without capabilities
    throw std::runtime_error(std::string("cannot run as ") + user.pw_name + ": " + why +
                             "; name the user of " + program_invocation_short_name +
                             " itself, or run that as root with CAP_SETUID and CAP_SETGID");
}

// `is_own`: under `--user`, commands have to find `hearsay`, and that the daemon.
void reset_environment(const passwd& user, bool is_own) {
    const char* const language = std::getenv("LANG");
    std::vector<std::pair<const char*, std::string>> variables{
        {"LANG", language == nullptr ? "C.UTF-8" : language},
        {"PATH", kSystemPath},
        {"HOME", user.pw_dir},
        {"SHELL", "/bin/sh"},
        {"USER", user.pw_name},
        {"LOGNAME", user.pw_name}};
    for (const char* const name :
         {"PATH", "HOME", "HEARSAY_SOCKET", "XDG_RUNTIME_DIR", "XDG_STATE_HOME"})
        if (const char* const value = std::getenv(name); value != nullptr && is_own)
            variables.emplace_back(name, value);
    clearenv();
    for (const auto& [name, value] : variables) setenv(name, value.c_str(), 1);
}

}  // namespace

void become_user(const std::string& name, bool enters_home, bool owns_output) {
    errno = 0;
    const passwd* const user = getpwnam(name.c_str());
    if (user == nullptr && errno != 0 && errno != ENOENT)
        throw std::system_error(errno, std::generic_category(), "cannot look up the user " + name);
    if (user == nullptr) throw std::runtime_error("there is no user " + name);
    // Opening /dev/stderr opens the pipe anew, which only its owner may.
    if (owns_output)
        for (const int fd : {STDOUT_FILENO, STDERR_FILENO})
            std::ignore = fchown(fd, user->pw_uid, user->pw_gid);
    const bool is_own = Installation::current().is_of_user && geteuid() == user->pw_uid;
    switch_identity(*user);
    reset_environment(*user, is_own);
    if (enters_home && chdir(user->pw_dir) != 0 && chdir("/") != 0)
        throw std::system_error(errno, std::generic_category(), "cannot enter /");
}

}  // namespace hearsay::os
