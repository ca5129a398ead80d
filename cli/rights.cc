// `rights`: what a local account may do, as the daemon decides it.
#include "api/rights.h"

#include <grp.h>
#include <pwd.h>

#include <cstdio>

#include "cli/shared/arguments.h"
#include "cli/shared/user_groups.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "config/allow_lists.h"

namespace hearsay::client {
namespace {

struct RightsOptions {
    std::string user;
    std::vector<std::string> groups;
    std::string subject;
    bool is_json = false;
};

std::string gid_of_word(const std::string& word) {
    std::string name = word.substr(word.starts_with('@') ? 1 : 0);
    if (const group* const found = getgrnam(name.c_str())) return std::to_string(found->gr_gid);
    if (config::account_number(name)) return name;
    throw Stop{kExitRefused, "there is no group " + printable(name) + " on this host"};
}

// A uid without an entry, as in a container, has only the groups that were given.
Json account_of(const RightsOptions& options) {
    const auto number = config::account_number(options.user);
    const passwd* user = getpwnam(options.user.c_str());
    if (user == nullptr && !number)
        throw Stop{kExitRefused, "there is no user " + printable(options.user) + " on this host"};
    const uid_t uid = user == nullptr ? number.value_or(0) : user->pw_uid;
    if (user == nullptr) user = getpwuid(uid);
    std::vector<std::string> gids;
    if (user != nullptr && options.groups.empty())
        for (const gid_t id : gids_of_user(user->pw_name, user->pw_gid))
            gids.push_back(std::to_string(id));
    for (const std::string& word : options.groups) gids.push_back(gid_of_word(word));
    return {{"uid", uid}, {"gids", gids}};
}

void show_rights(const Globals& globals, const RightsOptions& options) {
    Json request = options.user.empty() ? Json::object() : account_of(options);
    if (!options.subject.empty()) request["topic"] = options.subject;
    const auto reply = Visit(globals).ask<api::Rights>(request);
    if (options.is_json) return print_json(Json::parse(reply.json));
    std::printf("%s (uid %s)%s\n\n", printable(reply.user).c_str(),
                std::to_string(reply.uid).c_str(), reply.is_restricted ? " has an allow list" : "");
    Table table({"RIGHT", "ON", "MAY", "WHY"});
    const api::Right* previous = nullptr;
    for (const api::Right& right : reply.rights) {
        const bool is_rest = previous != nullptr && previous->name == right.name;
        table.row(
            {printable(right.name),
             right.subject.empty() ? (is_rest ? "(other)" : "(all)") : printable(right.subject),
             right.is_allowed ? "yes" : "no", printable(right.why)},
            right.is_allowed ? Color::green : Color::red, 2);
        previous = &right;
    }
    std::fputs(table.text(globals.paint).c_str(), stdout);
}

}  // namespace

void add_rights(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<RightsOptions>();
    CLI::App& verb = *app.add_subcommand("rights", "Show what a local account may do, and why");
    CLI::Option* const user =
        verb.add_option("USER", options->user, "Name or uid of the account (default: your own)");
    verb.add_option("--group", options->groups,
                    "Treat the account as a member of this group instead of its own groups; may be "
                    "repeated")
        ->type_name("GROUP")
        ->allow_extra_args(false)
        ->needs(user);
    verb.add_option("--topic", options->subject,
                    "Show only the rights to this topic, key or queue group")
        ->type_name("TOPIC");
    add_json_flag(verb, options->is_json);
    on_run(verb, options,
           [&globals](const RightsOptions& chosen) { show_rights(globals, chosen); });
}

}  // namespace hearsay::client
