#include <algorithm>
#include <chrono>
#include <cstdio>
#include <thread>

#include "api/rules.h"
#include "api/status.h"
#include "cli/network_plan.h"
#include "cli/shared/arguments.h"
#include "cli/shared/secret_output.h"
#include "cli/shared/sending.h"
#include "cli/shared/token_input.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "config/text/acl.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

constexpr std::chrono::seconds kLeavingMax{10};
constexpr std::chrono::milliseconds kLeavingPause{50};
constexpr const char* kLeaveJobsHelp =
    "Confirm leaving although no other host has some of the jobs";

struct NetworkOptions {
    std::string name;
    std::string file;  // with the token
    std::string plan_file;
    bool with_queues = false;
    bool replaces = false;
    bool is_confirmed = false;  // jobs may stay behind
    std::vector<std::string> roles;
    std::string expires;
    bool is_new = false;
    bool is_passing = false;
    std::optional<std::string> invitation;  // its name
    bool revokes = false;
    std::vector<std::string> seeds;
    bool is_json = false;
};

void print_token(const Json& reply, bool is_json, const std::string& advice) {
    if (!is_json) return print_secret("join token", reply["token"].get<std::string>(), advice);
    print_json(reply);
    advise(advice);
}

void create(const Globals& globals, const NetworkOptions& options) {
    const bool has_plan = !options.plan_file.empty();
    const config::NetworkPlan plan =
        has_plan ? load_plan(options.plan_file) : config::NetworkPlan{};
    Visit visit(globals);
    std::string problems;
    Json reply = has_plan ? create_from_plan(visit, options.name, plan, options.plan_file, problems)
                          : visit.ask("network.create", {{"name", options.name}});
    std::string advice =
        has_plan && visit.ask<api::Rules>().is_closed
            ? "The join token admits the hosts in the file. On each of them, run: " +
                  config::hint::sudo() + "hearsay network join --replace\n"
            : "Anyone who has the join token can join. On the other hosts, run: " +
                  config::hint::sudo() + "hearsay network join\n";
    if (reply.contains("recovery")) advice += recovery_advice(reply["recovery"].get<std::string>());
    reply.erase("recovery");
    print_token(reply, options.is_json, advice);
    if (!problems.empty())
        throw Stop{kExitRefused,
                   "the network exists, but these queues need `hearsay queue create` on a host "
                   "that may hold them:" +
                       problems};
}

void open(const Globals& globals, const NetworkOptions& options) {
    Visit(globals).ask("network.open", {{"name", options.name}});
    std::fprintf(stderr,
                 "Warning: the network \"%s\" is open: anyone who can reach this host can join it, "
                 "read every message and publish.\n",
                 options.name.c_str());
}

// Also done jobs may be readable there, in free pages or in a file that was set aside.
void advise_on_payloads(const Json& reply) {
    if (reply.contains("jobs"))
        advise("The payloads of jobs stay on this disk until you delete " +
               printable(reply.value("jobs", "")));
}

// For a request that takes this host out of its network. Only the command knows the whole line
// that confirms it.
Json ask_to_leave(Visit& visit, const Globals& globals, const char* op, const Json& request) try {
    return visit.ask(op, request);
} catch (const Stop& stop) {
    if (visit.client().last_code() != "only_copy") throw;
    std::string line = config::hint::sudo() + "hearsay";
    for (const std::string& word : globals.words) line.append(" ").append(shell_word(word));
    throw Stop{stop.exit_code,
               stop.text + ". To leave them behind: `" + printable(line) + " --yes`"};
}

void join(const Globals& globals, const NetworkOptions& options) {
    for (const std::string& seed : options.seeds) tell_port_doubt(seed);
    const std::string token = read_token(options.file);
    Visit visit(globals);
    const std::string about_jobs = options.replaces ? advice_on_jobs(visit) : "";
    Json request{{"token", token}, {"seeds", options.seeds}};
    if (options.is_confirmed) request["sure"] = true;
    const Json reply = options.replaces ? ask_to_leave(visit, globals, "network.replace", request)
                                        : visit.ask("network.join", request);
    if (reply.contains("next")) advise(about_jobs);
    advise_on_payloads(reply);
    if (options.is_json) return print_json(reply);
    if (reply.contains("next"))
        return advise("Saved. This host moves to the network \"" +
                      printable(reply["next"].get<std::string>()) + "\" within 10 seconds.\n");
    advise("Joined the network \"" + printable(reply["network"]["name"].get<std::string>()) +
           "\". To list its hosts: " + config::hint::sudo() + "hearsay members\n");
}

void show_network(const Globals& globals, const NetworkOptions& options) {
    const auto reply = Visit(globals).ask<api::NetworkState>();
    if (options.is_json) return print_json(Json::parse(reply.json));
    const std::optional<api::Network>& network = reply.network;
    if (!network) {
        std::puts(("no network yet: " + config::hint::sudo() + "hearsay network create NAME, or " +
                   config::hint::sudo() + "hearsay network join")
                      .c_str());
        return;
    }
    std::printf("name     %s\njoining  %s\nsecrets  %s\n", printable(network->name).c_str(),
                network->is_open ? "open to anyone who can reach this host" : "with the token",
                std::to_string(network->secrets).c_str());
    // The id tells two networks of one name apart.
    std::printf("id       %s\n", printable(network->id).c_str());
}

void export_network(const Globals& globals, const NetworkOptions& options) {
    Visit visit(globals);
    print_plan(visit, options.with_queues);
}

using Run = void (*)(const Globals&, const NetworkOptions&);

CLI::App& add(CLI::App& parent, Globals& globals, const char* name, const char* help, Run run,
              NetworkOptions** out, bool has_json) {
    auto options = std::make_shared<NetworkOptions>();
    CLI::App& verb = *parent.add_subcommand(name, help);
    if (has_json) add_json_flag(verb, options->is_json);
    *out = options.get();
    on_run(verb, options, [&globals, run](const NetworkOptions& chosen) { run(globals, chosen); });
    return verb;
}

// Someone who replaces a leaked token has to learn that other tokens still work.
std::string other_invitations(Visit& visit, const NetworkOptions& options) {
    std::vector<std::string> names;
    for (const api::Invitation& open : visit.ask<api::Rules>().invitations)
        if (open.name != options.invitation.value_or(""))
            names.push_back(open.name.empty() ? "the one without a name" : printable(open.name));
    return names.empty() ? "" : "These invitations stay valid: " + all_of(names) + ".\n";
}

// Someone who renews a token easily forgets its roles. The invitation without a name serves one
// purpose after another, so it may lose any role but a restricted one, whose loss opens topics.
void refuse_to_drop_roles(const api::Rules& rules, const std::string& name) {
    const auto replaced = std::ranges::find(rules.invitations, name, &api::Invitation::name);
    if (!rules.keeper.is_here || replaced == rules.invitations.end() || replaced->roles.empty())
        return;
    const auto restricts_it = [&](const api::TopicRule& rule) {
        const auto limit = config::role_limit_in(rule.topic);
        return limit && std::ranges::count(replaced->roles, limit->role) > 0;
    };
    if (name.empty() && std::ranges::none_of(rules.topics, restricts_it)) return;
    std::string roles;
    for (const std::string& role : replaced->roles) roles += " --role " + printable(role);
    throw Stop{kExitRefused,
               "nothing was changed, as this would replace an invitation with roles by one "
               "without. To keep them, add" +
                   roles + ". To drop them, first run `" + config::hint::sudo() +
                   "hearsay network token --revoke" +
                   (name.empty() ? "" : " --name " + printable(name)) + "`"};
}

void invite(Visit& visit, const NetworkOptions& options) {
    if (options.roles.empty())
        refuse_to_drop_roles(visit.ask<api::Rules>(), options.invitation.value_or(""));
    Json request{{"roles", options.roles}, {"passing", options.is_passing}};
    if (!options.expires.empty())
        request["lifetime"] =
            std::chrono::duration<double>(duration_argument("--expires", options.expires)).count();
    if (options.invitation) request["name"] = *options.invitation;
    const Json reply = visit.ask("network.invite", request);
    const std::string others = other_invitations(visit, options);
    print_token(reply, options.is_json,
                std::string("Anyone who has this token can join; ") +
                    (others.empty() ? "older tokens" : "the tokens that it replaces") +
                    " no longer work. On the new host, run: " + config::hint::sudo() +
                    "hearsay network join\n" + others);
}

void token(const Globals& globals, const NetworkOptions& options) {
    Visit visit(globals);
    if (options.is_new) return invite(visit, options);
    Json request = Json::object();
    if (options.invitation) request["name"] = *options.invitation;
    if (options.revokes) {
        request["revoke"] = true;
        visit.ask("network.invite", request);
        if (options.is_json) print_json({{"changed", true}});
        return advise("Revoked. The hosts that have joined with it stay admitted.\n" +
                      other_invitations(visit, options));
    }
    const Json reply = visit.ask("network.token", request);
    print_token(reply, options.is_json, options.invitation ? "" : admission_advice(visit));
}

// Says what is trusted now, so that the operator sees it if that is not the expected network.
void trust_network(const Globals& globals, const NetworkOptions& options) {
    Visit visit(globals);
    visit.ask("network.trust");
    const auto network = visit.ask<api::NetworkState>().network;
    const api::Keeper keeper = network ? visit.ask<api::Rules>().keeper : api::Keeper{};
    if (options.is_json)
        return print_json({{"network", network ? Json::parse(api::to_json(*network)) : Json()},
                           {"keeper", keeper.key ? Json(*keeper.key) : Json()},
                           {"is_keeper", keeper.is_here}});
    if (!network) {
        std::puts(
            "This host is in no network. The next one is trusted if root joins or creates it.");
        return;
    }
    std::printf("Handlers, runs and files now trust the roles of the network \"%s\".\n",
                printable(network->name).c_str());
    std::printf("id      %s\nkeeper  %s%s\n", printable(network->id).c_str(),
                printable(keeper.key.value_or("none")).c_str(),
                keeper.is_here ? " (this host has its key)" : "");
}

// Until the goodbye is said: then the host can join another network.
void leave(const Globals& globals, const NetworkOptions& options) {
    Visit visit(globals);
    const std::string about_jobs = advice_on_jobs(visit);
    const Json reply = ask_to_leave(visit, globals, "network.leave",
                                    options.is_confirmed ? Json{{"sure", true}} : Json::object());
    advise(about_jobs);
    advise_on_payloads(reply);
    const auto end = std::chrono::steady_clock::now() + kLeavingMax;
    while (visit.ask<api::NetworkState>().is_leaving && std::chrono::steady_clock::now() < end)
        std::this_thread::sleep_for(kLeavingPause);
}

}  // namespace

void add_network(CLI::App& app, Globals& globals) {
    CLI::App& parent =
        *app.add_subcommand("network", "Create or join a network, and control access to it");
    parent.require_subcommand(1);
    NetworkOptions* options = nullptr;
    CLI::App& creating = add(parent, globals, "create", "Create a network and print its token",
                             create, &options, true);
    creating
        .add_option("NAME", options->name,
                    "Name of the network: 1 to 32 characters of a-z, 0-9 and -")
        ->required();
    creating
        .add_option("--from", options->plan_file,
                    "Take the hosts, roles, ACLs and queues from a file like that of `hearsay "
                    "network export`")
        ->type_name("FILE");
    add(parent, globals, "open", "Join an open network by name; anyone can join it", open, &options,
        false)
        .add_option("NAME", options->name,
                    "Name of the network: 1 to 32 characters of a-z, 0-9 and -")
        ->required();
    CLI::App& joining =
        add(parent, globals, "join", "Join with a token, from a prompt or standard input", join,
            &options, true);
    joining
        .add_option("--token-file", options->file,
                    "Read the join token from this file; - is standard input")
        ->type_name("FILE");
    joining
        .add_option("--seed", options->seeds,
                    "Connect to the member at this address; needed if no member is on this LAN")
        ->type_name("HOST[:PORT]");
    CLI::Option* const replacing =
        joining.add_flag("--replace", options->replaces,
                         "Leave the current network, and join the token's network instead");
    joining.add_flag("--yes", options->is_confirmed, kLeaveJobsHelp)->needs(replacing);
    CLI::App& printing =
        add(parent, globals, "token", "Print the join token; anyone who has it can join", token,
            &options, true);
    CLI::Option* fresh = printing.add_flag("--new", options->is_new,
                                           "Create an invitation token, which admits hosts without "
                                           "approval, and revoke the earlier one of its --name");
    printing
        .add_option("--name", options->invitation,
                    "Print, create or revoke the invitation with this name; invitations with "
                    "different names are valid side by side")
        ->type_name("NAME");
    printing
        .add_flag("--revoke", options->revokes,
                  "Revoke the invitation; the hosts that have joined with it stay admitted")
        ->excludes(fresh);
    printing
        .add_option("--role", options->roles,
                    "Grant this role to each host that joins with the invitation")
        ->type_name("ROLE")
        ->needs(fresh);
    add_duration(printing, "--expires", options->expires,
                 "Let the invitation expire after this time, such as 2d")
        ->needs(fresh);
    printing
        .add_flag("--passing", options->is_passing,
                  "Treat hosts that join with the invitation as ephemeral: they are not listed "
                  "once they are gone")
        ->needs(fresh);
    add(parent, globals, "show", "Show the network that this host is in", show_network, &options,
        true);
    add(parent, globals, "export", "Print the hosts, names, roles, bans and ACLs as a file",
        export_network, &options, false)
        .add_flag("--queues", options->with_queues,
                  "Also export the settings of the durable queues, without their jobs");
    add(parent, globals, "leave", "Leave the network; the daemon keeps running", leave, &options,
        false)
        .add_flag("--yes", options->is_confirmed, kLeaveJobsHelp);
    add(parent, globals, "trust", "Trust the roles of the current network on this host",
        trust_network, &options, true);
    add_apply(parent, globals);
    add_rotate(parent, globals);
    add_keeping(parent, globals);
}

}  // namespace hearsay::client
