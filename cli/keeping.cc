#include <array>
#include <cstdio>
#include <ctime>
#include <iostream>

#include "cli/shared/arguments.h"
#include "cli/shared/secret_output.h"
#include "cli/shared/token_input.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "client/run_protocol.h"
#include "config/text/hint.h"

// The verbs of `network` about who belongs to it and who may say what.
namespace hearsay::client {
namespace {

constexpr std::time_t kRecent = 7 * 24 * 3600;
constexpr std::size_t kNamed = 10;

struct KeepingOptions {
    std::string host;
    std::vector<std::string> hosts;
    std::string role;
    std::string topic;
    std::vector<std::string> roles;
    bool is_removed = false;
    bool is_for_everyone = false;
    bool is_sure = false;
    bool is_recovery = false;
    std::string step;
    std::string key;
    bool is_json = false;
};

std::string printed(const Json& json) { return printable(json.get<std::string>()); }

std::string listed(const Json& texts) {
    std::string all;
    for (const Json& text : texts) all += (all.empty() ? "" : ", ") + printed(text);
    return all;
}

std::string name_of(const Json& host) {
    return host["name"].get<std::string>().empty() ? printed(host["short"]) : printed(host["name"]);
}

// "a, b and 3 more" of the hosts that are so; empty: none is.
template <typename Is>
std::string names_of(const Json& hosts, Is is) {
    std::string names;
    std::size_t count = 0;
    for (const Json& host : hosts)
        if (is(host) && ++count <= kNamed) names += (names.empty() ? "" : ", ") + name_of(host);
    return count > kNamed ? names + " and " + std::to_string(count - kNamed) + " more" : names;
}

bool is_recent(const Json& host) {
    if (host["since"].is_null() || host["standing"] != "in" || host["keeps"].get<bool>())
        return false;
    const std::time_t then = std::time(nullptr) - kRecent;
    std::tm parts{};
    gmtime_r(&then, &parts);
    std::array<char, 24> text{};
    std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%S", &parts);
    return host["since"].get<std::string>() > text.data();
}

// A thief may have invited others before the ban.
void ban(const Globals& globals, const KeepingOptions& options) {
    Visit visit(globals);
    visit.ask("network.ban", {{"member", options.host}, {"sure", options.is_sure}});
    const Json rules = visit.ask("network.rules");
    advise(printable(options.host) +
           " is out, on every host. Tokens handed out so far let nobody in any more; a new one: " +
           config::hint::sudo() + "hearsay network token --new\n");
    const std::string recent = names_of(rules["hosts"], is_recent);
    if (!recent.empty())
        std::fprintf(stderr, "Came in the last 7 days and stays in: %s\n", recent.c_str());
    const std::string old = names_of(rules["hosts"], [](const Json& host) {
        return host["too_old"].get<bool>() && host["here"].get<bool>();
    });
    if (!old.empty())
        std::fprintf(stderr, "Too old to refuse anybody, until hearsay is upgraded there: %s\n",
                     old.c_str());
}

void accept(const Globals& globals, const KeepingOptions& options) {
    Visit(globals).ask("network.accept", {{"member", options.host}});
}

// Offline hosts judge them when they return, so a new role lets them run. One of release fa1f5ea
// may still run them after the role is revoked.
void list_standing_orders(Visit& visit, const std::string& host, const std::string& key) {
    const Json orders = visit.ask("kept", {{"topics", {kRunTopic}}});
    for (const Json& order : orders["kept"])
        if (order["publisher"] == key && order["waiting_count"] != 0)
            advise(printable(host) + " has a command that waits for " + listed(order["waiting"]) +
                   "; to cancel it: " + config::hint::sudo() + "hearsay withdraw " +
                   printed(order["id"]) + "\n");
}

void set_role(const Globals& globals, const KeepingOptions& options) {
    Visit visit(globals);
    for (const std::string& host : options.hosts) {
        const Json request{{"name", options.role}, {"member", host}, {"on", !options.is_removed}};
        const Json reply = visit.ask("network.role", request);
        if (reply.contains("member")) list_standing_orders(visit, host, reply["member"]);
    }
}

void allow(const Globals& globals, const KeepingOptions& options) {
    if (options.is_for_everyone != options.roles.empty())
        throw Stop{kExitUsage, "say who may publish there: one or more roles, or --everyone"};
    Visit(globals).ask("network.allow",
                       {{"topic", typed_text(options.topic)}, {"roles", options.roles}});
}

std::string joining_text(const Json& rules) {
    if (!rules["closed"].get<bool>()) return "with the token";
    if (rules["invitations"].empty())
        return "nobody, until `" + config::hint::sudo() +
               "hearsay network token --new`; others wait to be accepted";
    const Json& until = rules["invitations"].front()["until"];
    return "with the newest token" + (until.is_null() ? "" : " until " + printed(until)) +
           "; others wait to be accepted";
}

std::string keeper_text(const Json& rules) {
    if (rules["keeper"].is_null())
        return "nobody: " + config::hint::sudo() + "hearsay network keeper create";
    const std::string hosts =
        names_of(rules["hosts"], [](const Json& host) { return host["keeps"].get<bool>(); });
    const std::string key = printed(rules["keeper"]).substr(0, 16);
    return (hosts.empty() ? "not seen yet" : hosts) + " (key " + key + ")";
}

void show_rules(const Globals& globals, const KeepingOptions& options) {
    const Json rules = Visit(globals).ask("network.rules");
    if (options.is_json) return print_json(rules);
    std::printf("kept by  %s\njoining  %s\n\n", keeper_text(rules).c_str(),
                joining_text(rules).c_str());
    Table hosts({"HOST", "KEY", "STANDS", "SINCE", "BY", "ROLES"});
    for (const Json& host : rules["hosts"]) {
        const std::string standing = printed(host["standing"]);
        const Color color = standing == "in"    ? Color::green
                            : standing == "out" ? Color::red
                                                : Color::yellow;
        const std::string since = host["since"].is_null() ? "-" : printed(host["since"]);
        hosts.row({name_of(host), printed(host["short"]), standing, since.substr(0, 10),
                   host["by"] == "nobody" ? "-" : printed(host["by"]), listed(host["roles"])},
                  color, 2);
    }
    std::fputs(hosts.text(globals.paint).c_str(), stdout);
    if (!rules["topics"].empty()) {
        Table topics({"TOPIC", "ONLY"});
        for (const Json& rule : rules["topics"])
            topics.row({printed(rule["topic"]), listed(rule["roles"])});
        std::printf("\n%s", topics.text(globals.paint).c_str());
    }
}

void keeper(const Globals& globals, const KeepingOptions& options) {
    Json request{{"step", options.step.empty() ? "show" : options.step}};
    if (options.is_recovery) {
        request = {{"step", "recover"}, {"keeper", read_secret_line("", "Recovery line")}};
    } else if (options.step == "import") {
        std::string key;
        std::getline(std::cin, key);
        request["keeper"] = key;
    } else if (!options.key.empty()) {
        request["keeper"] = options.key;
    } else if (options.step == "follow") {
        throw Stop{kExitUsage,
                   "say whose: " + config::hint::sudo() +
                       "hearsay network keeper follow KEY, as `" + config::hint::sudo() +
                       "hearsay network keeper` prints it on the host that keeps the network"};
    }
    const Json reply = Visit(globals).ask("network.keeper", request);
    if (options.is_json) return print_json(reply);
    if (options.step == "export") {
        print_secret(
            "recovery line", printed(reply["token"]),
            "Whoever has this line decides who belongs to the network. Put it into a safe as the "
            "recovery line, or on another host: " +
            config::hint::sudo() + "hearsay network keeper import\n");
        return;
    }
    if (!reply["keeper"].is_null())
        std::printf("%s\n", printed(reply["keeper"]).c_str());
    else
        std::fputs("Nobody keeps this network, as far as this host was told.\n", stderr);
    for (const Json& claim : reply["claims"])
        std::fprintf(stderr, "%zu of the neighbours follow %s\n", claim["by"].size(),
                     printed(claim["keeper"]).c_str());
    if (options.is_recovery)
        advise(
            "The line is right, and this host keeps the network. To revoke a host that was "
            "lost: " +
            config::hint::sudo() + "hearsay network ban HOST\n");
    if (options.step == "create" && !reply["proven"].get<bool>())
        advise("This host keeps the network now. On each other host, once: " +
               config::hint::sudo() + "hearsay network keeper follow and that key\n");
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
    const char* const host = "Its name, key, or the beginning of its key";
    const KeepingVerb out = add_verb(network, globals, "ban", "Revoke a host on all members", ban);
    out.app.add_option("HOST", out.options.host, host)->required();
    out.app.add_flag("--yes", out.options.is_sure,
                     "Confirm banning this host, which holds the admin key");
    const KeepingVerb back =
        add_verb(network, globals, "unban", "Admit a banned host again", accept);
    back.app.add_option("HOST", back.options.host, host)->required();
    const KeepingVerb in =
        add_verb(network, globals, "accept", "Admit a waiting host, or confirm a name", accept);
    in.app.add_option("HOST", in.options.host, host)->required();

    const KeepingVerb role = add_verb(network, globals, "role", "Grant or revoke a role", set_role);
    role.app.add_option("ROLE", role.options.role, "1 to 32 characters of a-z 0-9 -")->required();
    role.app.add_option("HOST", role.options.hosts, "Any number of them")->required();
    role.app.add_flag("--remove", role.options.is_removed, "Revoke the role");

    const KeepingVerb rule =
        add_verb(network, globals, "allow", "Restrict publishing on a topic to roles (ACL)", allow);
    rule.app.add_option("TOPIC", rule.options.topic, "Or a pattern with * and ?")->required();
    rule.app.add_option("ROLE", rule.options.roles, "Any number of them");
    rule.app.add_flag("--everyone", rule.options.is_for_everyone, "Remove the restriction");

    const KeepingVerb rules =
        add_verb(network, globals, "rules",
                 "List admitted, waiting and banned hosts, roles and topic ACLs", show_rules);
    add_json_flag(rules.app, rules.options.is_json);

    const KeepingVerb key =
        add_verb(network, globals, "keeper", "Show or manage the admin key of the network", keeper);
    key.app.add_option("STEP", key.options.step, "create, follow, export, import")
        ->check(CLI::IsMember({"create", "follow", "export", "import"}));
    key.app.add_option("KEY", key.options.key, "With follow: the key to follow");
    key.app
        .add_flag("--recover", key.options.is_recovery,
                  "Restore the admin key here from its recovery line")
        ->excludes("STEP");
    add_json_flag(key.app, key.options.is_json);
}

}  // namespace hearsay::client
