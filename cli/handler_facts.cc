#include "cli/handler_facts.h"

#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>

#include <algorithm>

#include "cli/shared/sending.h"
#include "cli/shared/text.h"
#include "config/text/glob.h"
#include "config/text/hint.h"
#include "os/process/program.h"

namespace hearsay::client {
namespace {

bool is_in_group(const passwd& user, gid_t group) {
    int count = 0;
    getgrouplist(user.pw_name, user.pw_gid, nullptr, &count);
    std::vector<gid_t> groups(static_cast<std::size_t>(count));
    getgrouplist(user.pw_name, user.pw_gid, groups.data(), &count);
    return std::find(groups.begin(), groups.end(), group) != groups.end();
}

// As the kernel asks, but for access control lists.
bool may_run(const passwd& user, const struct stat& program) {
    if (!S_ISREG(program.st_mode)) return false;
    if (user.pw_uid == 0) return (program.st_mode & (S_IXUSR | S_IXGRP | S_IXOTH)) != 0;
    if (user.pw_uid == program.st_uid) return (program.st_mode & S_IXUSR) != 0;
    return (program.st_mode & (is_in_group(user, program.st_gid) ? S_IXGRP : S_IXOTH)) != 0;
}

using Roles = std::vector<std::string>;

bool share_one(const Roles& a, const Roles& b) {
    return std::any_of(a.begin(), a.end(), [&](const std::string& role) {
        return std::find(b.begin(), b.end(), role) != b.end();
    });
}

// Of each rule for the topic one of its roles is needed. Of a topic that is a pattern: of each rule
// that is for all it stands for.
std::vector<Roles> roles_needed(const std::string& topic, const Json& rules) {
    std::vector<Roles> needed;
    for (const Json& rule : rules["topics"])
        if (config::glob_matches(rule["topic"].get<std::string>(), topic) && !rule["roles"].empty())
            needed.push_back(rule["roles"].get<Roles>());
    return needed;
}

bool has_publisher(const std::vector<Roles>& needed, const Json& rules) {
    return std::any_of(rules["hosts"].begin(), rules["hosts"].end(), [&](const Json& host) {
        const auto roles = host["roles"].get<Roles>();
        return host["standing"] == "in" &&
               std::all_of(needed.begin(), needed.end(),
                           [&](const Roles& one) { return share_one(one, roles); });
    });
}

Finding finding(const config::Handler& handler, std::string text, std::string command) {
    return {"handler", handler.name + ": " + std::move(text), {std::move(command)}, true};
}

// A word that a shell would put something else for, in a command without one; else empty.
std::string word_for_a_shell(const std::vector<std::string>& words) {
    for (const std::string& word : words) {
        if (word.ends_with("/sh") || word.ends_with("/bash") || word.ends_with("/ssh") ||
            word == "-c")
            break;
        if (word == "|" || word == ">" || word == ">>" || word == "&&" || word.starts_with("~/") ||
            word.starts_with("$HEARSAY_") || word.starts_with("$HOME"))
            return word;
    }
    return {};
}

}  // namespace

std::vector<Finding> problems_of_host(const config::Handler& handler) {
    std::vector<Finding> found;
    const std::string& program = handler.run.empty() ? handler.name : handler.run[0];
    struct stat about {};
    const bool is_there = program.starts_with('/') && stat(program.c_str(), &about) == 0;
    // What is missing in the file, or no whole path, is a mistake there and is told as one.
    if (!is_there && program.starts_with('/'))
        found.push_back(finding(handler,
                                "there is no program " + printable(program) +
                                    (program.find(' ') == std::string::npos
                                         ? ""
                                         : "; each word of `run` stands in quotes of its own"),
                                "ls -l " + shell_word(program)));
    if (program.starts_with('/')) {
        if (const std::string flaw = os::flaw_of_script(program); !flaw.empty())
            found.push_back(finding(handler, "cannot run " + printable(program) + ": " + flaw,
                                    "head -1 " + shell_word(program) + " | cat -A"));
        if (const std::string word = word_for_a_shell(handler.run); !word.empty())
            found.push_back(
                finding(handler,
                        "the program gets " + printable(word) +
                            R"( as it stands; with a shell: run = ["/bin/sh", "-c", "..."])",
                        "man hearsay-handlers"));
    }
    const passwd* const user = getpwnam(handler.user.c_str());
    if (user == nullptr && !handler.user.empty())
        found.push_back(finding(handler, "there is no user " + handler.user + " on this host",
                                "sudo adduser --system " + handler.user));
    if (user != nullptr && is_there && !may_run(*user, about))
        found.push_back(finding(handler, handler.user + " may not run " + program,
                                config::hint::sudo() + "chmod a+x " + program));
    if (is_there && (about.st_mode & S_IWOTH) != 0)
        found.push_back(finding(handler, "everybody may write " + program,
                                config::hint::sudo() + "chmod o-w " + program));
    return found;
}

std::vector<Finding> handler_findings(const std::string& folder) {
    std::vector<Finding> found;
    for (const config::HandlerFile& file : config::load_handlers(folder)) {
        for (const config::Problem& problem : file.mistakes())
            found.push_back(
                {"handler", config::to_text(problem), {"hearsay config check " + file.file}, true});
        for (const config::Handler& handler : file.handlers)
            for (Finding& one : problems_of_host(handler))
                if (file.problems.empty()) found.push_back(std::move(one));
    }
    for (const std::string& unread : config::unread_files_in(folder))
        found.push_back({"handler", printable(unread), {"ls -l " + folder}, true});
    return found;
}

std::vector<Finding> unheard_handlers(const std::string& folder, const Json& rules) {
    std::vector<Finding> found;
    for (const config::HandlerFile& file : config::load_handlers(folder))
        for (const config::Handler& handler : file.handlers) {
            const std::vector<Roles> needed = roles_needed(handler.topic, rules);
            if (!file.problems.empty() || needed.empty() || has_publisher(needed, rules)) continue;
            Finding one = finding(
                handler, "nobody may publish on " + printable(handler.topic) + ", which takes", "");
            one.commands.clear();
            for (const Roles& roles : needed) {
                one.text += one.commands.empty() ? " the role " : " and the role ";
                for (const std::string& role : roles)
                    one.text += (&role == &roles[0] ? "" : " or ") + role;
                one.commands.push_back(config::hint::sudo() + "hearsay network role " + roles[0] +
                                       " HOST");
            }
            found.push_back(std::move(one));
        }
    return found;
}

}  // namespace hearsay::client
