#include <netdb.h>

#include <cstdio>

#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "config/commit.h"
#include "config/text/endpoint.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

struct ControlOptions {
    std::string target;
    bool is_json = false;
};

void show_key(const Globals& globals, const ControlOptions& options) {
    const Json reply = Visit(globals).ask("key");
    if (options.is_json) return print_json(reply);
    std::printf("%s\n", reply["node"].get<std::string>().c_str());
}

// The daemon would go on asking for a name that does not exist: whoever types it is told.
void check_name(const std::string& target) {
    const auto host = config::parse_host_port(target);
    if (!host) return;  // the daemon says what is wrong with it
    addrinfo* found = nullptr;
    const int result = getaddrinfo(host->host.c_str(), nullptr, nullptr, &found);
    if (result == 0) return freeaddrinfo(found);
    throw Stop{kExitRefused, "the name " + printable(host->host) + " cannot be resolved: " +
                                 gai_strerror(result) + ". You can also give an IP address"};
}

void connect_to(const Globals& globals, const ControlOptions& options) {
    Visit visit(globals);
    check_name(options.target);
    tell_port_doubt(options.target);
    visit.ask("connect", {{"address", options.target}});
    advise("Connecting. To see whether it worked: " + config::hint::sudo() + "hearsay links\n");
}

std::string commit_text(const Json& commit) {
    return commit.is_string() ? printable(commit.get<std::string>()) : "unknown";
}

// Says what this command is even when there is no daemon to ask.
void show_version(const Globals& globals, const ControlOptions& options) {
    Json versions{{"client", hearsay_library_version()}, {"daemon", nullptr}, {"api", nullptr}};
    versions["client_commit"] = *config::commit() == '\0' ? Json() : Json(config::commit());
    versions["daemon_commit"] = nullptr;
    std::string missing;
    try {
        const Json reply = Visit(globals).ask("version");
        versions["daemon"] = reply["version"];
        versions["api"] = reply["api"];
        versions["daemon_commit"] = reply.value("commit", Json());
    } catch (const Stop& stop) {
        missing = stop.text.substr(0, stop.text.find('\n'));
        if (missing.starts_with("hearsayd ")) missing.erase(0, 9);
    }
    if (options.is_json) return print_json(versions);
    std::printf("hearsay   %s\n", hearsay_library_version());
    if (versions["daemon"].is_null())
        std::printf("hearsayd  %s\n", missing.c_str());
    else
        std::printf("hearsayd  %s (API %d)\n", versions["daemon"].get<std::string>().c_str(),
                    versions["api"].get<int>());
    // On a line of its own, without a program's name: scripts search and cut the two above.
    std::string commits = commit_text(versions["client_commit"]);
    if (!versions["daemon"].is_null() && versions["daemon_commit"] != versions["client_commit"])
        commits += " (daemon: " + commit_text(versions["daemon_commit"]) + ")";
    std::printf("commit    %s\n", commits.c_str());
}

}  // namespace

void add_control(CLI::App& app, Globals& globals) {
    auto connect = std::make_shared<ControlOptions>();
    CLI::App& connect_verb = *app.add_subcommand("connect", "Connect to a host by its address");
    connect_verb
        .add_option("ADDRESS", connect->target,
                    "Address to connect to, as HOST or HOST:PORT (default port: 4327)")
        ->required();
    on_run(connect_verb, connect,
           [&globals](const ControlOptions& chosen) { connect_to(globals, chosen); });

    auto disconnect = std::make_shared<ControlOptions>();
    CLI::App& disconnect_verb =
        *app.add_subcommand("disconnect", "Close the link to a member for at least a minute");
    disconnect_verb
        .add_option("MEMBER", disconnect->target,
                    "Member to disconnect from: its name, address, key or key prefix")
        ->required();
    on_run(disconnect_verb, disconnect, [&globals](const ControlOptions& chosen) {
        Visit(globals).ask("disconnect", {{"member", chosen.target}});
    });

    auto forget = std::make_shared<ControlOptions>();
    CLI::App& forget_verb =
        *app.add_subcommand("forget", "Remove a decommissioned host from the member list");
    forget_verb
        .add_option("MEMBER", forget->target, "Member to forget: its name, key or key prefix")
        ->required();
    on_run(forget_verb, forget, [&globals](const ControlOptions& chosen) {
        Visit(globals).ask("member.forget", {{"member", chosen.target}});
    });

    CLI::App& key = *app.add_subcommand("key", "Show the identity of this host");
    key.require_subcommand(1);
    auto show = std::make_shared<ControlOptions>();
    CLI::App& show_verb = *key.add_subcommand(
        "show", "Print the public key that identifies this host to other hosts");
    add_json_flag(show_verb, show->is_json);
    on_run(show_verb, show,
           [&globals](const ControlOptions& chosen) { show_key(globals, chosen); });

    auto leave = std::make_shared<ControlOptions>();
    CLI::App& leave_verb =
        *app.add_subcommand("leave", "Stop the daemon cleanly; the host stays a member");
    on_run(leave_verb, leave, [&globals](const ControlOptions&) { Visit(globals).ask("leave"); });

    auto version = std::make_shared<ControlOptions>();
    CLI::App& version_verb =
        *app.add_subcommand("version", "Show the versions of this command and the daemon");
    add_json_flag(version_verb, version->is_json);
    on_run(version_verb, version,
           [&globals](const ControlOptions& chosen) { show_version(globals, chosen); });
}

}  // namespace hearsay::client
