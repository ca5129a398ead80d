// Queue groups, as this host knows them.
#include <cstdio>

#include "api/groups.h"
#include "cli/shared/arguments.h"
#include "cli/shared/incomplete.h"
#include "cli/shared/sending.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"

namespace hearsay::client {
namespace {

struct GroupsOptions {
    bool is_json = false;
    std::optional<std::string> leave;
};

std::string group_count_text(const api::GroupCount& count) {
    return count ? std::to_string(*count) : "-";
}

void list_groups(const Globals& globals, bool is_json) {
    Visit visit(globals);
    const auto reply = visit.ask<api::Groups>();
    if (is_json)
        return print_json(
            with_completeness({{"groups", sources_of(reply.groups)}}, reply.is_complete));
    tell_if_incomplete(reply.is_complete);
    Table table({"GROUP", "TOPICS", "WORKERS", "WAITING", "HELD", "OLDEST", "CONFIRMED", "REPEATS",
                 "FAILED", "EXPIRED", "HOSTS"});
    for (std::size_t column = 2; column < 10; ++column) table.right_align(column);
    for (const api::Group& group : reply.groups) {
        std::vector<std::string> hosts;
        for (const api::GroupHost& host : group.hosts) hosts.push_back(host.label);
        table.row({printable(group.name), some_of(group.topics), std::to_string(group.workers),
                   group_count_text(group.waiting), group_count_text(group.held),
                   group.oldest_age ? age_text(*group.oldest_age) : "-",
                   group_count_text(group.confirmed), group_count_text(group.repeats),
                   group_count_text(group.failed), group_count_text(group.expired),
                   some_of(hosts)});
    }
    if (table.empty())
        std::fputs(
            "There is no queue group; `hearsay subscribe TOPIC --group NAME --exec COMMAND` "
            "joins one.\n",
            stderr);
    else
        std::fputs(table.text(globals.paint).c_str(), stdout);
}

}  // namespace

void add_groups(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<GroupsOptions>();
    CLI::App& verb =
        *app.add_subcommand("groups", "List queue groups, their workers and their jobs");
    add_json_flag(verb, options->is_json);
    verb.add_option("--leave", options->leave,
                    "Take this host out of the queue group NAME, which must have no workers here")
        ->type_name("NAME")
        ->excludes("--json");
    on_run(verb, options, [&globals](const GroupsOptions& chosen) {
        if (chosen.leave)
            Visit(globals).ask("group.leave", {{"group", *chosen.leave}});
        else
            list_groups(globals, chosen.is_json);
    });
}

}  // namespace hearsay::client
