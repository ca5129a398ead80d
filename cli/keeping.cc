#include <algorithm>
#include <array>
#include <cstdio>
#include <ctime>
#include <map>
#include <set>

#include "api/kept.h"
#include "api/rules.h"
#include "api/run.h"
#include "cli/network_difference.h"
#include "cli/shared/arguments.h"
#include "cli/shared/incomplete.h"
#include "cli/shared/secret_output.h"
#include "cli/shared/sending.h"
#include "cli/shared/token_input.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "config/text/acl.h"
#include "config/text/hint.h"

// The verbs of `network` about who belongs to it and who may say what.
namespace hearsay::client {
namespace {

constexpr std::time_t kRecent = std::time_t{7} * 24 * 3600;
constexpr std::size_t kNamed = 10;

struct KeepingOptions {
    std::string host;
    std::optional<std::string> name;
    std::vector<std::string> hosts;
    std::string role;
    std::string topic;
    std::vector<std::string> topics;
    std::vector<std::string> roles;
    bool is_removed = false;
    bool is_for_everyone = false;
    bool is_about_answering = false;
    bool is_sure = false;
    bool is_recovery = false;
    std::string step;
    std::string key;
    bool is_json = false;
};

std::string comma_list(const api::Texts& texts) {
    std::string all;
    for (const std::string& text : texts) all += (all.empty() ? "" : ", ") + printable(text);
    return all;
}

std::string shown_name(const api::ListedHost& host) {
    return printable(host.name.empty() ? host.short_id : host.name);
}

// "a, b and 3 more" of the hosts that are so; empty: none is.
template <typename Is>
std::string names_of(const std::vector<api::ListedHost>& hosts, Is is) {
    std::string names;
    std::size_t count = 0;
    for (const api::ListedHost& host : hosts)
        if (is(host) && ++count <= kNamed) names += (names.empty() ? "" : ", ") + shown_name(host);
    return count > kNamed ? names + " and " + std::to_string(count - kNamed) + " more" : names;
}

bool is_recent(const api::ListedHost& host) {
    if (!host.since || host.standing != api::Standing::in || host.is_keeper) return false;
    const std::time_t then = std::time(nullptr) - kRecent;
    std::tm parts{};
    gmtime_r(&then, &parts);
    std::array<char, 24> text{};
    std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%S", &parts);
    return *host.since > text.data();
}

// A thief may have invited others before the ban.
void ban(const Globals& globals, const KeepingOptions& options) {
    Visit visit(globals);
    visit.ask("network.ban", {{"member", options.host}, {"sure", options.is_sure}});
    const auto rules = visit.ask<api::Rules>();
    advise(printable(options.host) +
           " is banned on all hosts. Existing tokens no longer admit anyone. For a new token: " +
           config::hint::sudo() + "hearsay network token --new\n");
    const std::string recent = names_of(rules.hosts, is_recent);
    if (!recent.empty())
        std::fprintf(stderr, "Joined in the last 7 days and still admitted: %s\n", recent.c_str());
}

void accept(const Globals& globals, const KeepingOptions& options) {
    Json request{{"member", options.host}};
    if (options.name) request["name"] = *options.name;
    Visit(globals).ask("network.accept", request);
}

// Offline hosts judge them when they return, so a new role lets them run.
void list_standing_orders(Visit& visit, const std::string& host, const std::string& key) {
    const auto orders = visit.ask<api::Kept>({{"topics", {api::kRunTopic}}});
    for (const api::KeptMessage& order : orders.messages)
        if (order.publisher == key && order.waiting_count != 0)
            advise(printable(host) + " has a queued command for " + comma_list(order.waiting) +
                   "; to cancel it: " + config::hint::sudo() + "hearsay withdraw " +
                   printable(order.id) + "\n");
}

// A list goes under the plural of `key`. The daemon checks all its words before it changes
// anything.
void add_one_or_many(Json& request, const std::string& key, const api::Texts& words) {
    if (words.size() == 1)
        request[key] = words.front();
    else
        request[key + "s"] = words;
}

// Revoking a mistyped role would succeed, and leave the hosts with the real one.
void refuse_unknown_role(const api::Rules& rules, const KeepingOptions& options) {
    const auto names_role = [&](const auto& entry) {
        return std::ranges::count(entry.roles, options.role) > 0;
    };
    if (!rules.keeper.is_here || std::ranges::any_of(rules.hosts, names_role) ||
        std::ranges::any_of(rules.topics, names_role) ||
        std::ranges::any_of(rules.invitations, names_role))
        return;
    throw Stop{kExitRefused, "no host has the role " + printable(options.role) +
                                 ", so nothing was revoked; `hearsay network rules` shows the "
                                 "roles. To revoke it anyway, add --yes"};
}

// Returns the roles and the confirmed name of each of these hosts that is listed.
Json grants_of(const api::Rules& rules, const Json& keys) {
    std::map<std::string, Json> grants;
    for (const api::ListedHost& host : rules.hosts)
        if (std::count(keys.begin(), keys.end(), host.id) > 0)
            grants[host.id] = Json::array({host.roles, host.is_confirmed});
    return grants;
}

void tell_acl_change(Visit& visit, const api::Rules& before, const KeepingOptions& options,
                     const api::Texts& roles) {
    const auto after = visit.ask<api::Rules>();
    const std::set<std::string> given = roles_given_in(after);
    for (const std::string& role : roles)
        if (!given.contains(role)) warn_once(unknown_role_text(role, given));
    if (options.is_json) print_json({{"changed", acls_of(before) != acls_of(after)}});
}

void set_role(const Globals& globals, const KeepingOptions& options) {
    Visit visit(globals);
    const auto before = visit.ask<api::Rules>();
    if (options.is_removed && !options.is_sure) refuse_unknown_role(before, options);
    Json request{{"name", options.role}, {"on", !options.is_removed}};
    add_one_or_many(request, "member", options.hosts);
    const Json reply = visit.ask("network.role", request);
    const Json keys =
        reply.contains("members") ? reply.at("members") : Json::array({reply.at("member")});
    if (options.is_json)
        print_json(
            {{"changed", grants_of(before, keys) != grants_of(visit.ask<api::Rules>(), keys)}});
    if (options.is_removed) return;
    for (std::size_t i = 0; i < keys.size(); ++i)
        list_standing_orders(visit, options.hosts.at(i), keys[i]);
}

void allow(const Globals& globals, const KeepingOptions& options) {
    if (options.is_for_everyone != options.roles.empty())
        throw Stop{kExitUsage, std::string("give one or more roles that may ") +
                                   (options.is_about_answering ? "answer" : "publish") +
                                   " there, or --everyone"};
    const bool has_prefix = options.is_about_answering && !options.topic.empty();
    const std::string prefix(has_prefix ? config::kAclAnswerPrefix : "");
    Json request{{"topic", prefix + options.topic}, {"roles", options.roles}};
    if (options.is_sure) request["sure"] = true;
    Visit visit(globals);
    const auto before = visit.ask<api::Rules>();
    visit.ask("network.allow", request);
    tell_acl_change(visit, before, options, options.roles);
}

// The new limits come first, so that the role is never free in between.
void restrict_role(const Globals& globals, const KeepingOptions& options) {
    if (options.is_removed != options.topics.empty())
        throw Stop{kExitUsage,
                   "give one or more topics on which the role may publish, or --remove"};
    Visit visit(globals);
    const auto before = visit.ask<api::Rules>();
    std::set<std::string> wanted;
    for (const std::string& topic : options.topics) {
        if (topic.empty()) throw Stop{kExitUsage, "a topic is empty"};
        wanted.insert(config::acl_subject({options.role, topic}));
    }
    if (!wanted.empty()) {
        Json request{{"roles", Json::array({options.role})}};
        add_one_or_many(request, "topic", api::Texts(wanted.begin(), wanted.end()));
        visit.ask("network.allow", request);
    }
    bool was_restricted = false;
    for (const api::TopicRule& rule : visit.ask<api::Rules>().topics) {
        const auto limit = config::role_limit_in(rule.topic);
        if (!limit || limit->role != options.role) continue;
        was_restricted = true;
        if (!wanted.contains(rule.topic))
            visit.ask("network.allow", {{"topic", rule.topic}, {"roles", Json::array()}});
    }
    if (!was_restricted) advise("The role " + printable(options.role) + " was not restricted.\n");
    tell_acl_change(visit, before, options,
                    wanted.empty() ? api::Texts() : api::Texts{options.role});
}

void print_acls(const std::vector<api::TopicRule>& acls, const Painter& paint) {
    Table topics({"TOPIC", "ONLY"});
    std::map<std::string, std::vector<std::string>> limits;
    Table answers({"TOPIC", "ANSWERED ONLY BY"});
    for (const api::TopicRule& rule : acls) {
        if (const auto limit = config::role_limit_in(rule.topic)) {
            limits[std::string(limit->role)].emplace_back(limit->pattern);
        } else if (const auto pattern = config::answered_pattern_in(rule.topic)) {
            answers.row({printable(std::string(*pattern)), comma_list(rule.roles)});
        } else {
            topics.row({printable(rule.topic), comma_list(rule.roles)});
        }
    }
    Table roles({"ROLE", "PUBLISHES ONLY"});
    for (const auto& [role, patterns] : limits) roles.row({printable(role), comma_list(patterns)});
    for (const Table* const table : {&topics, &answers, &roles})
        if (!table->empty()) std::printf("\n%s", table->text(paint).c_str());
}

std::string joining_text(const api::Rules& rules) {
    if (!rules.is_closed) return "with the token";
    if (rules.invitations.empty())
        return "nobody, until `" + config::hint::sudo() +
               "hearsay network token --new`; others wait to be accepted";
    std::string text;
    for (const api::Invitation& open : rules.invitations) {
        text +=
            open.name.empty() ? "with the newest token" : "with the token " + printable(open.name);
        if (!open.roles.empty()) text += " as " + comma_list(open.roles);
        if (open.until) text += " until " + printable(*open.until);
        text += rules.invitations.size() > 1 ? ";\n         " : "; ";
    }
    return text + "others wait to be accepted";
}

std::string keeper_text(const api::Rules& rules) {
    if (!rules.keeper.key)
        return "nobody: " + config::hint::sudo() + "hearsay network keeper create";
    const std::string hosts =
        names_of(rules.hosts, [](const api::ListedHost& host) { return host.is_keeper; });
    const std::string key = printable(*rules.keeper.key).substr(0, 16);
    return (hosts.empty() ? "not seen yet" : hosts) + " (key " + key + ")";
}

void show_rules(const Globals& globals, const KeepingOptions& options) {
    Visit visit(globals);
    if (options.is_json) return print_json(visit.ask(api::Rules::kOperation));
    const auto rules = visit.ask<api::Rules>();
    tell_if_incomplete(rules.is_complete);
    std::printf("kept by  %s\njoining  %s\n\n", keeper_text(rules).c_str(),
                joining_text(rules).c_str());
    Table hosts({"HOST", "KEY", "STANDS", "SINCE", "BY", "ROLES"});
    for (const api::ListedHost& host : rules.hosts) {
        const Color color = host.standing == api::Standing::in    ? Color::green
                            : host.standing == api::Standing::out ? Color::red
                                                                  : Color::yellow;
        hosts.row({shown_name(host), printable(host.short_id), name_of(host.standing),
                   printable(host.since.value_or("-")).substr(0, 10),
                   host.decided_by == "nobody" ? "-" : printable(host.decided_by),
                   comma_list(host.roles)},
                  color, 2);
    }
    std::fputs(hosts.text(globals.paint).c_str(), stdout);
    print_acls(rules.topics, globals.paint);
}

void keeper(const Globals& globals, const KeepingOptions& options) {
    Json request{{"step", options.step.empty() ? "show" : options.step}};
    if (options.is_recovery) {
        request = {{"step", "recover"}, {"keeper", read_secret_line("", "Recovery key")}};
    } else if (options.step == "import") {
        request["keeper"] = read_secret_line("", "Recovery key");
    } else if (!options.key.empty()) {
        request["keeper"] = options.key;
    } else if (options.step == "follow") {
        throw Stop{kExitUsage,
                   "the key is missing: " + config::hint::sudo() +
                       "hearsay network keeper follow KEY, as `" + config::hint::sudo() +
                       "hearsay network keeper` prints it on a host with the admin key"};
    }
    Visit visit(globals);
    if (options.is_json) return print_json(visit.ask(api::Keeper::kOperation, request));
    if (options.step == "export") {
        print_secret("recovery key",
                     printable(visit.ask(api::Keeper::kOperation, request).value("token", "")),
                     "Admin recovery key. Store it offline: anyone who has it controls the "
                     "network. To give another host the admin key, run there: " +
                         config::hint::sudo() + "hearsay network keeper import\n");
        return;
    }
    const auto reply = visit.ask<api::Keeper>(request);
    if (reply.key)
        std::printf("%s\n", printable(*reply.key).c_str());
    else
        std::fputs("This host knows of no admin key for this network.\n", stderr);
    for (const api::Claim& claim : reply.claims)
        std::fprintf(stderr, "%zu of the neighbours trust the admin key %s\n", claim.by.size(),
                     printable(claim.keeper).c_str());
    if (options.is_recovery)
        advise("This host now has the admin key. To revoke a lost host: " + config::hint::sudo() +
               "hearsay network ban HOST\n");
    if (options.step == "create" && !reply.is_proven)
        advise("This host now has the admin key. On every other host, run once: " +
               config::hint::sudo() + "hearsay network keeper follow KEY, with the key above\n");
}

using KeepingRun = void (*)(const Globals&, const KeepingOptions&);

struct KeepingVerb {
    CLI::App& app;
    KeepingOptions& options;
};

KeepingVerb add_verb(CLI::App& network, Globals& globals, const char* name, const char* help,
                     KeepingRun run) {
    auto options = std::make_shared<KeepingOptions>();
    CLI::App& verb = *network.add_subcommand(name, help);
    KeepingOptions& chosen = *options;
    on_run(verb, options, [&globals, run](const KeepingOptions& all) { run(globals, all); });
    return {verb, chosen};
}

}  // namespace

void add_keeping(CLI::App& network, Globals& globals) {
    const char* const host = "Name, key or key prefix of the host";
    const KeepingVerb out =
        add_verb(network, globals, "ban", "Revoke a host's access to the network", ban);
    out.app.add_option("HOST", out.options.host, host)->required();
    out.app.add_flag("--yes", out.options.is_sure,
                     "Confirm that this host bans itself, although it holds the admin key");
    const KeepingVerb back =
        add_verb(network, globals, "unban", "Admit a banned host again", accept);
    back.app.add_option("HOST", back.options.host, host)->required();
    const KeepingVerb in =
        add_verb(network, globals, "accept", "Admit a waiting host, or confirm a name", accept);
    in.app.add_option("HOST", in.options.host, host)->required();
    in.app
        .add_option(
            "--name", in.options.name,
            "Admit a host that is not listed yet under this name; HOST must be its whole key")
        ->type_name("NAME");

    const KeepingVerb role = add_verb(network, globals, "role", "Grant or revoke a role", set_role);
    role.app
        .add_option("ROLE", role.options.role,
                    "Name of the role: 1 to 32 characters of a-z, 0-9 and -")
        ->required();
    role.app
        .add_option("HOST", role.options.hosts,
                    "Hosts that get or lose the role, by name, key or key prefix")
        ->required();
    role.app.add_flag("--remove", role.options.is_removed,
                      "Revoke the role instead of granting it");
    role.app.add_flag("--yes", role.options.is_sure,
                      "Confirm that a role is revoked although no host is known to have it");

    const KeepingVerb rule =
        add_verb(network, globals, "allow",
                 "Restrict publishing or answering on a topic to roles (ACL)", allow);
    rule.app
        .add_option("TOPIC", rule.options.topic,
                    "Topic to protect, or a pattern with * and ? (quote it)")
        ->required();
    rule.app.add_option("ROLE", rule.options.roles, "Roles whose hosts may publish on the topic");
    rule.app.add_flag(
        "--answer", rule.options.is_about_answering,
        "Restrict which hosts may answer the topic's requests, instead of publishing");
    rule.app.add_flag("--everyone", rule.options.is_for_everyone,
                      "Remove the topic's ACL, so that every host may publish on it");
    rule.app.add_flag("--yes", rule.options.is_sure,
                      "Confirm that the topic's ACL is replaced by one that no host meets");

    const KeepingVerb limit = add_verb(network, globals, "restrict",
                                       "Let a role publish only on some topics", restrict_role);
    limit.app.add_option("ROLE", limit.options.role, "Role whose hosts are restricted")->required();
    limit.app.add_option(
        "TOPIC", limit.options.topics,
        "Topics on which the role may publish, or patterns with * and ? (quote them)");
    limit.app.add_flag("--remove", limit.options.is_removed,
                       "Remove the role's restriction to certain topics");

    for (const KeepingVerb& verb : {role, rule, limit})
        add_json_flag(verb.app, verb.options.is_json);

    const KeepingVerb rules =
        add_verb(network, globals, "rules",
                 "List admitted, waiting and banned hosts, roles and topic ACLs", show_rules);
    add_json_flag(rules.app, rules.options.is_json);

    const KeepingVerb key =
        add_verb(network, globals, "keeper", "Show or manage the admin key of the network", keeper);
    key.app
        .add_option("STEP", key.options.step,
                    "Create an admin key, follow another host's, or export or import the private "
                    "key (default: print the public key)")
        ->check(CLI::IsMember({"create", "follow", "export", "import"}));
    key.app.add_option("KEY", key.options.key, "Public admin key that the step follow trusts");
    key.app
        .add_flag("--recover", key.options.is_recovery,
                  "Restore the admin key on this host from the recovery key")
        ->excludes("STEP");
    add_json_flag(key.app, key.options.is_json);
}

}  // namespace hearsay::client
