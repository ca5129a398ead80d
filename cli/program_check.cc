#include "cli/program_check.h"

#include <pwd.h>
#include <sys/stat.h>

#include <algorithm>

#include "base/installation.h"
#include "cli/shared/text.h"
#include "cli/shared/user_groups.h"
#include "config/file_writers.h"
#include "config/text/hint.h"
#include "os/process/program.h"

namespace hearsay::client {
namespace {

struct ConfiguredCommand {
    std::string kind;  // "handler" or "service"
    std::string name;
    std::string key;  // that has the words
    std::vector<std::string> words;
    std::string user;
};

bool is_in_group(const passwd& user, gid_t group) {
    return std::ranges::count(gids_of_user(user.pw_name, user.pw_gid), group) > 0;
}

// As the kernel asks, but for access control lists.
bool may_run(const passwd& user, const struct stat& program) {
    if (!S_ISREG(program.st_mode)) return false;
    if (user.pw_uid == 0) return (program.st_mode & (S_IXUSR | S_IXGRP | S_IXOTH)) != 0;
    if (user.pw_uid == program.st_uid) return (program.st_mode & S_IXUSR) != 0;
    return (program.st_mode & (is_in_group(user, program.st_gid) ? S_IXGRP : S_IXOTH)) != 0;
}

// A word that a shell would put something else for, in a command without one; else empty.
std::string word_for_a_shell(const std::vector<std::string>& words) {
    for (const std::string& word : words) {
        if (word.ends_with("/sh") || word.ends_with("/bash") || word.ends_with("/ssh") ||
            word == "sh" || word == "bash" || word == "ssh" || word == "-c")
            break;
        if (word == "|" || word == ">" || word == ">>" || word == "&&" || word.starts_with("~/") ||
            word.starts_with("$HEARSAY_") || word.starts_with("$HOME"))
            return word;
    }
    return {};
}

std::vector<Finding> problems_of_command(const ConfiguredCommand& command) {
    std::vector<Finding> found;
    const auto add = [&](const std::string& text, const std::string& remedy) {
        found.push_back({command.kind, printable(command.name + ": " + text), {remedy}, true});
    };
    const passwd* const user = getpwnam(command.user.c_str());
    if (user == nullptr && !command.user.empty())
        add("there is no user " + command.user + " on this host",
            "sudo adduser --system " + shell_word(command.user));
    if (command.words.empty()) return found;

    const std::string& program = command.words[0];
    const bool has_our_path = Installation::current().is_of_user;
    const std::string path = os::find_program(program, has_our_path ? nullptr : os::kSystemPath);
    if (const std::string word = word_for_a_shell(command.words); !word.empty()) {
        add("the program gets " + word + " literally; to use a shell: " + command.key +
                R"( = ["/bin/sh", "-c", "..."])",
            "man hearsay-" + command.kind + "s");
        found.back().is_note = false;  // the command would succeed without having done its work
    }
    const bool is_privileged = config::is_privileged_user(command.user) && !path.empty();
    for (const std::string& file : {path, config::script_of(command.words)})
        if (is_privileged && !file.empty())
            for (const std::string& writer : config::other_writers_of(file)) {
                add(writer, "namei -l " + shell_word(file));
                found.back().is_note = false;  // the service suspends the file
            }
    struct stat about {};
    if (stat(path.c_str(), &about) != 0) {
        std::string text =
            (errno == EACCES ? "you may not access " : "there is no program ") + program;
        if (program.find(' ') != std::string::npos)
            text += "; each word of `" + command.key + "` needs its own quotes";
        add(text, "ls -l " + shell_word(program));
        return found;
    }
    if (const std::string flaw = os::flaw_of_script(path); !flaw.empty())
        // /bin/sh may still cope with the script of a health check.
        add((command.kind == "handler" ? "cannot run " : "") + path + ": " + flaw,
            "head -1 " + shell_word(path) + " | cat -A");
    if (user != nullptr && !may_run(*user, about))
        add(command.user + " may not run " + path,
            config::hint::sudo() + "chmod a+x " + shell_word(path));
    if (!is_privileged && (about.st_mode & S_IWOTH) != 0)
        add("any user can write to " + path,
            config::hint::sudo() + "chmod o-w " + shell_word(path));
    return found;
}

}  // namespace

std::vector<Finding> problems_of_host(const config::Handler& handler) {
    ConfiguredCommand command{"handler", handler.name, "run", handler.run, handler.user};
    // A path that is not absolute is reported as a mistake in the file.
    if (!handler.run.empty() && !handler.run[0].starts_with('/')) command.words.clear();
    return problems_of_command(command);
}

std::vector<Finding> problems_of_host(const config::ServiceFile& file) {
    std::string user = file.service.user;
    if (user.empty()) {
        const bool is_root = !Installation::current().is_of_user || geteuid() == 0;
        if (const passwd* const entry = is_root ? getpwnam("nobody") : getpwuid(geteuid()))
            user = entry->pw_name;
    }
    const std::string name = file.file.substr(file.file.rfind('/') + 1);
    return problems_of_command({"service", name, "check", file.service.check_command, user});
}

}  // namespace hearsay::client
