// The programs of all hosts, and how they do their work.
#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <map>
#include <set>

#include "api/clients.h"
#include "cli/shared/arguments.h"
#include "cli/shared/incomplete.h"
#include "cli/shared/selection.h"
#include "cli/shared/sending.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"

namespace hearsay::client {
namespace {

struct ClientsOptions {
    std::optional<std::string> topic;
    std::vector<std::string> to;
    std::string timeout = "3s";
    bool is_local = false;
    bool only_problems = false;
    bool is_json = false;
};

std::string client_topics_text(const api::Client& client) {
    constexpr std::size_t kShown = 3;
    std::string text;
    for (std::size_t i = 0; i < std::min(client.topics.size(), kShown); ++i)
        text += (i == 0 ? "" : ",") + printable(client.topics[i]);
    const std::uint64_t all = client.topics.size() + client.more_topics;
    if (all > kShown) text += ",+" + std::to_string(all - kShown);
    return text.empty() ? "-" : text;
}

std::string client_role_text(const api::Client& client) {
    if (!client.queue.empty()) return "queue:" + printable(client.queue);
    if (!client.group.empty()) return "group:" + printable(client.group);
    if (!client.durable.empty()) return "durable:" + printable(client.durable);
    return name_of(client.kind);
}

std::string client_state_text(const api::Client& client) {
    std::string text = client.has_ended ? "ended" : client.problem.empty() ? "ok" : "";
    if (!client.problem.empty()) text += (text.empty() ? "" : ", ") + printable(client.problem);
    std::ranges::replace(text, '_', ' ');
    if (client.declined > 0) text += ", " + std::to_string(client.declined) + " declined";
    if (client.waiting > 0) text += ", " + std::to_string(client.waiting) + " waiting";
    if (client.unread > 0 && client.lag > Duration{})
        text += ", " + size_text(client.unread) + " unread";
    if (client.backlog > 0)
        text += ", backlog of " + std::to_string(client.backlog) + " (" +
                size_text(client.backlog_bytes) + ")";
    if (!client.cause_age) return text;
    text += "; " + printable(client.cause) + " " + age_text(*client.cause_age) + " ago";
    return client.error.empty() ? text : text + ": " + printable(client.error);
}

Table clients_table(const api::Clients& reply) {
    Table table({"HOST", "PID", "USER", "NAME", "ROLE", "TOPICS", "DONE", "FAILED", "DROPPED",
                 "OPEN", "LAG", "LATENCY", "STATE"});
    for (const std::size_t column : {1U, 6U, 7U, 8U, 9U, 10U, 11U}) table.right_align(column);
    for (api::HostClients host : reply.hosts) {
        host.clients.insert(host.clients.end(), host.callers.begin(), host.callers.end());
        for (const api::Client& client : host.clients)
            table.row(
                {printable(host.label), client.pid == 0 ? "-" : std::to_string(client.pid),
                 printable(client.user), client.name.empty() ? "-" : printable(client.name),
                 client_role_text(client), client_topics_text(client), std::to_string(client.done),
                 std::to_string(client.failed), std::to_string(client.dropped),
                 std::to_string(client.open), client.lag == Duration{} ? "-" : age_text(client.lag),
                 optional_rtt(client.latency), client_state_text(client)},
                client.problem.empty() ? Color::none : Color::red, 12);
    }
    return table;
}

// Returns whether any host's programs are unknown.
bool tell_of_hosts(const api::Clients& reply) {
    std::map<std::string, std::vector<std::string>> labels;
    bool lacks_hosts = false;
    for (const api::HostClients& host : reply.hosts) {
        const char* const why = host.status == "offline" ? "Offline" : "Did not answer";
        if (host.status != "ok") labels[why].push_back(host.label);
        lacks_hosts |= host.status != "ok";
        if (host.is_draining) labels["Draining"].push_back(host.label);
        if (host.omitted > 0)
            labels["More programs than are listed; give a TOPIC"].push_back(
                host.label + " (" + std::to_string(host.omitted) + ")");
    }
    for (const auto& [why, hosts] : labels) advise(why + ": " + all_of(hosts) + "\n");
    return lacks_hosts;
}

api::Clients ask_for_clients(const Globals& globals, const ClientsOptions& options) {
    const Milliseconds timeout = duration_argument("--timeout", options.timeout);
    if (timeout < Milliseconds(100) || timeout > std::chrono::minutes(1))
        throw CLI::ValidationError("--timeout", "is from 0.1s to 1min");
    Json request = selection_json(options.to);
    if (options.topic) request["topic"] = *options.topic;
    request["local"] = options.is_local;
    request["errors"] = true;
    request["timeout"] = seconds_in(timeout);
    return Visit(globals, Visit::kTimeoutMs + static_cast<int>(timeout.count()))
        .ask<api::Clients>(request);
}

void print_clients(api::Clients reply, const Globals& globals, const ClientsOptions& options) {
    if (options.only_problems) {
        for (api::HostClients& host : reply.hosts) {
            for (std::vector<api::Client>* const list : {&host.clients, &host.callers})
                std::erase_if(*list, [](const api::Client& one) { return one.problem.empty(); });
            // Those with a problem come first.
            if (host.clients.empty() && host.callers.empty()) host.omitted = 0;
        }
        reply.json = api::to_json(reply);
    }
    if (options.is_json) return print_json(Json::parse(reply.json));
    const Table table = clients_table(reply);
    if (!table.empty()) std::fputs(table.text(globals.paint).c_str(), stdout);
    std::fflush(stdout);
    const bool lacks_hosts = tell_of_hosts(reply);
    if (table.empty())
        advise(std::string("No program ") + (lacks_hosts ? "of the other hosts " : "") +
               (options.only_problems ? "has a problem" : "subscribes, answers or works") +
               (options.topic ? " on " + printable(*options.topic) : "") + ".\n");
    tell_if_incomplete(reply.is_complete);
}

void list_clients(const Globals& globals, const ClientsOptions& options) {
    if (options.topic) refuse_host_as_operand(globals, *options.topic, std::nullopt, options.to);
    const api::Clients reply = ask_for_clients(globals, options);
    print_clients(reply, globals, options);
    if (options.to.empty()) return;
    std::set<std::string> answered;
    for (const api::HostClients& host : reply.hosts)
        if (host.status == "ok") answered.insert(host.id);
    Visit visit(globals);
    require_named_hosts(visit, options.to, answered);
}

struct UnsubscribeOptions {
    std::string name;
    std::optional<std::string> owner;
    bool is_sure = false;
};

// A user that has been deleted has only a number.
uid_t owner_argument(const std::string& word) {
    if (const passwd* const entry = getpwnam(word.c_str())) return entry->pw_uid;
    uid_t number = 0;
    const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), number);
    if (error != std::errc() || end != word.data() + word.size())
        throw CLI::ValidationError("--owner", "there is no user " + printable(word));
    return number;
}

// The daemon gives a user's number while it does not know the name.
bool is_named_user(const std::string& user, uid_t number) {
    const passwd* const entry = getpwuid(number);
    return user == std::to_string(number) || (entry != nullptr && user == entry->pw_name);
}

// Only a backlog is counted. Messages that still wait in the store show as a lag.
void refuse_if_unconfirmed(Visit& visit, const std::string& name, std::optional<uid_t> owner) {
    const auto reply = visit.ask<api::Clients>({{"local", true}});
    for (const api::HostClients& host : reply.hosts)
        for (const api::Client& one : host.clients) {
            if (one.durable != name || !one.has_ended) continue;
            if (owner && !is_named_user(one.user, *owner)) continue;
            if (one.backlog == 0 && one.lag == Duration{}) continue;
            throw Stop{kExitRefused, printable(name) + " of the user " + printable(one.user) +
                                         " has unconfirmed messages (at least " +
                                         std::to_string(std::max<std::uint64_t>(one.backlog, 1)) +
                                         "). To delete it with them, add --yes"};
        }
}

void delete_subscription(const Globals& globals, const UnsubscribeOptions& options) {
    // For root the daemon finds the owner.
    std::optional<uid_t> owner = geteuid() == 0 ? std::nullopt : std::optional(geteuid());
    Json request{{"name", options.name}};
    if (options.owner) request["owner"] = owner.emplace(owner_argument(*options.owner));
    Visit visit(globals);
    if (!options.is_sure) refuse_if_unconfirmed(visit, options.name, owner);
    // A daemon that does not know the key "name" only warns of it.
    if (visit.ask("unsubscribe", request).contains("warnings"))
        throw Stop{
            kExitRefused,
            "this hearsayd is too old to delete a durable subscription; upgrade and restart it"};
}

}  // namespace

void add_clients(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<ClientsOptions>();
    CLI::App& verb = *app.add_subcommand(
        "clients", "List the subscribers, responders, callers and workers of all hosts");
    verb.add_option("topic", options->topic,
                    "List only the programs that use this topic or pattern")
        ->type_name("TOPIC");
    add_to_option(verb, options->to);
    verb.add_flag("--local", options->is_local,
                  "List only the programs of this host, without asking other hosts");
    verb.add_flag("--problems", options->only_problems,
                  "List only the programs that fail, lose work or are far behind");
    add_duration(verb, "--timeout", options->timeout,
                 "Wait this long for other hosts to reply (default: 3s)");
    add_json_flag(verb, options->is_json);
    on_run(verb, options, [&globals](const ClientsOptions& chosen) {
        if (chosen.is_local && !chosen.to.empty())
            throw CLI::ValidationError("--local", "does not go with a selection of hosts");
        list_clients(globals, chosen);
    });

    auto removed = std::make_shared<UnsubscribeOptions>();
    CLI::App& removal = *app.add_subcommand(
        "unsubscribe", "Delete a durable subscription and the messages that it has not confirmed");
    removal.add_option("NAME", removed->name, "The name that was given to subscribe --follow=NAME")
        ->required();
    removal
        .add_option("--owner", removed->owner,
                    "As root: delete this user's, if several users have the name")
        ->type_name("USER");
    removal.add_flag("--yes", removed->is_sure, "Delete it even if it has unconfirmed messages");
    on_run(removal, removed,
           [&globals](const UnsubscribeOptions& chosen) { delete_subscription(globals, chosen); });
}

}  // namespace hearsay::client
