#include "cli/doctor/local_access.h"

#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>

#include <algorithm>
#include <set>

#include "cli/shared/user_groups.h"
#include "config/allow_lists.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

constexpr const char* kFilesAccount = "_hearsay-files";
constexpr std::size_t kAccountsNamedMax = 20;

std::set<std::string> members_of_group(const std::string& name) {
    std::set<std::string> members;
    const group* const found = getgrnam(name.c_str());
    if (found == nullptr) return members;
    const gid_t id = found->gr_gid;
    for (char* const* member = found->gr_mem; *member != nullptr; ++member) members.insert(*member);
    setpwent();
    while (const passwd* const user = getpwent())
        if (user->pw_gid == id) members.insert(user->pw_name);
    endpwent();
    return members;
}

std::vector<std::string> groups_of_user(const std::string& name, gid_t primary) {
    std::vector<std::string> groups;
    for (const gid_t id : gids_of_user(name, primary)) {
        groups.push_back("@" + std::to_string(id));
        if (const group* const found = getgrgid(id))
            groups.push_back(std::string("@") + found->gr_name);
    }
    return groups;
}

bool list_names(const std::vector<std::string>& list, const SocketUser& user) {
    return std::ranges::any_of(list, [&](const std::string& entry) {
        return entry == user.name || entry == user.uid || entry == config::kEverybody ||
               std::ranges::count(user.groups, entry) > 0;
    });
}

bool holds_privilege(const SocketUser& user, Privilege privilege, const config::Api& api) {
    const bool has_allow_list = std::ranges::any_of(
        api.accounts, [&](const auto& account) { return list_names(account.users, user); });
    // An empty list admits everybody who has no allow list.
    const auto admits = [&](const std::vector<std::string>& list) {
        return list.empty() ? !has_allow_list : list_names(list, user);
    };
    switch (privilege) {
        case Privilege::administer:
            return admits(api.administrators);
        case Privilege::keep:
            if (!api.keepers.empty()) return admits(api.keepers);
            if (!api.administrators.empty()) return admits(api.administrators);
            return admits(api.administrators) && admits(api.publishers) && admits(api.runners);
        case Privilege::run:
            if (has_allow_list) return admits(api.runners);
            return admits(api.runners.empty() ? api.publishers : api.runners);
        case Privilege::read_runs:
            return admits(api.runners);
    }
    return false;
}

bool runs_as_root(const config::Handler& handler) {
    const passwd* const user = getpwnam(handler.user.c_str());
    return user != nullptr && user->pw_uid == 0;
}

// "ann, bob may stop the daemon", for each privilege that somebody has.
std::string holders_text(const AccessFacts& facts, std::initializer_list<Privilege> privileges) {
    std::string text;
    for (const Privilege privilege : privileges) {
        const std::vector<std::string> names = holders_of(privilege, facts.api, facts.users);
        if (!names.empty())
            text += (text.empty() ? "" : "; ") + accounts_text(names) + " may " +
                    privilege_text(privilege);
    }
    if (!text.empty()) return text;
    return "anyone added to the group " + facts.api.group + " may " +
           privilege_text(*privileges.begin());
}

// Empty: nothing on this host depends on who administers it.
std::string why_administration_matters(const AccessFacts& facts) {
    if (facts.is_keeper) return "holds the admin key";
    for (const config::Handler& handler : facts.handlers) {
        if (handler.takes_orders) return "runs commands for other hosts (" + handler.name + ")";
        if (runs_as_root(handler)) return "runs a handler as root (" + handler.name + ")";
    }
    return facts.api.publishers.empty() ? "" : "restricts api.publishers";
}

// Empty: no host is known to run this host's commands.
std::string why_running_matters(const AccessFacts& facts) {
    if (!facts.roles.empty())
        return "has the role @" + facts.roles.front() + ", whose commands hosts may run";
    const auto is_this_host = [&](const std::string& word) {
        return word == "*" || (config::is_key_word(word) && facts.key.starts_with(word));
    };
    for (const config::Handler& handler : facts.handlers)
        if (handler.takes_orders && std::ranges::any_of(handler.from, is_this_host))
            return "runs its own commands (" + handler.name + ")";
    return "";
}

void add_unused_grants(const config::Api& api, std::vector<Finding>& findings) {
    std::vector<std::string> keys;
    const auto look_at = [&](const char* key, const std::vector<std::string>& list) {
        if (std::ranges::count(list, kFilesAccount) > 0) keys.emplace_back(key);
    };
    look_at("api.publishers", api.publishers);
    look_at("api.administrators", api.administrators);
    look_at("api.runners", api.runners);
    look_at("api.keepers", api.keepers);
    for (const std::string& key : keys)
        findings.push_back({"unused_grant",
                            key + " names " + kFilesAccount +
                                ", which has fixed rights and gains nothing from it; remove the "
                                "name, or write \"root\" if it is the only one",
                            {config::hint::edit_config() + "   # or its file in conf.d"},
                            true});
}

}  // namespace

std::vector<SocketUser> socket_users(const config::Api& api, std::optional<uid_t> daemon_user) {
    std::vector<SocketUser> users;
    if (api.group.empty()) return users;
    for (const std::string& name : members_of_group(api.group)) {
        const passwd* const user = getpwnam(name.c_str());
        if (user == nullptr || user->pw_uid == 0 || user->pw_uid == daemon_user ||
            name == "_hearsay" || name == "_hearsay-web" || name == kFilesAccount)
            continue;
        const std::string uid = std::to_string(user->pw_uid);
        users.push_back({name, groups_of_user(name, user->pw_gid), uid});
    }
    return users;
}

std::optional<uid_t> owner_of_socket(const std::string& path) {
    struct stat status {};
    if (stat(path.c_str(), &status) != 0) return std::nullopt;
    return status.st_uid;
}

std::vector<std::string> holders_of(Privilege privilege, const config::Api& api,
                                    const std::vector<SocketUser>& users) {
    std::vector<std::string> names;
    for (const SocketUser& user : users)
        if (holds_privilege(user, privilege, api)) names.push_back(user.name);
    return names;
}

std::string privilege_text(Privilege privilege) {
    switch (privilege) {
        case Privilege::administer:
            return "stop, reload, connect and disconnect the daemon";
        case Privilege::keep:
            return "read the token, use or export the admin key, and change the network";
        case Privilege::run:
            return "start commands with `hearsay run`";
        case Privilege::read_runs:
            return "read the commands and output of runs";
    }
    return "";
}

std::string accounts_text(const std::vector<std::string>& names) {
    std::string text;
    for (std::size_t i = 0; i < std::min(names.size(), kAccountsNamedMax); ++i)
        text.append(i == 0 ? "" : ", ").append(printable(names[i]));
    if (names.size() <= kAccountsNamedMax) return text;
    return text + " and " + std::to_string(names.size() - kAccountsNamedMax) + " more";
}

std::vector<Finding> access_findings(const AccessFacts& facts) {
    std::vector<Finding> findings;
    const config::Api& api = facts.api;
    const auto add = [&](const char* code, const std::string& text) {
        const std::string harden = config::hint::sudo() + "hearsay config harden";
        findings.push_back({code, text, {harden + " --dry-run", harden}, true});
    };
    // Without a group, only root and the daemon's user reach the socket.
    if (!api.group.empty()) {
        const std::string administered = why_administration_matters(facts);
        if (api.administrators.empty() && !administered.empty())
            add("open_administration",
                "this host " + administered + ", and api.administrators is empty: " +
                    holders_text(facts, {Privilege::administer, Privilege::keep}));
        const std::string obeyed = why_running_matters(facts);
        if (api.runners.empty() && !obeyed.empty())
            add("open_runners", "this host " + obeyed + ", and api.runners is empty: " +
                                    holders_text(facts, {Privilege::read_runs, Privilege::run}));
    }
    add_unused_grants(api, findings);
    return findings;
}

}  // namespace hearsay::client
