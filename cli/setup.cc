// `setup`: takes a host from the installed package to a working member
// (docs/decisions/building.md#setup).
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <exception>

#include "base/installation.h"
#include "cli/drop_in.h"
#include "cli/setup/membership.h"
#include "cli/setup/run_grant.h"
#include "cli/setup/settings.h"
#include "cli/setup/units.h"
#include "cli/shared/arguments.h"
#include "cli/verbs.h"

namespace hearsay::client {
namespace setup {
namespace {

// The files that setup writes are those of the installation's own daemon.
Globals with_own_socket(Globals globals, const config::Config& config) {
    const char* const variable = std::getenv("HEARSAY_SOCKET");
    if (globals.socket.empty() && variable != nullptr) globals.socket = variable;
    if (!globals.socket.empty() && globals.socket != config.api.socket)
        throw Stop{kExitUsage, printable(globals.socket) +
                                   " is not the socket of the daemon that " + "reads " +
                                   printable(Installation::current().config_file()) +
                                   ", and setup configures no other"};
    globals.socket = config.api.socket;
    return globals;
}

void add_ports(const config::Config& config, const Request& request, Report& report) {
    if (config.listen.port != 0) report.add_port(config.listen.port, "udp", "hearsayd");
    if (config.discovery.beacon && config.listen.port != config::kDefaultPort)
        report.add_port(config::kDefaultPort, "udp", "discovery");
    const bool has_files =
        !config.files.senders.empty() || std::ranges::count(request.components, "files") > 0;
    if (has_files && config.files.port != 0)
        report.add_port(config.files.port, "tcp", "hearsay-files");
}

void set_up(const Globals& given, const Options& options, Report& report) {
    Request request(options);
    const Installation& installation = Installation::current();
    if (!installation.is_of_user && geteuid() != 0 && !options.is_dry_run)
        throw Stop{kExitRefused, "setup needs root; use sudo"};
    const config::Config loaded =
        load_before_change(installation.config_file(), config::MainFile::optional).config;
    const Globals globals = with_own_socket(given, loaded);
    if (options.adds_grants && !request.files_from.empty()) {
        std::ranges::copy(loaded.files.senders, std::back_inserter(request.files_from));
        request.files_from = canonical_grantees(request.files_from);
    }

    // Whatever can be refused is refused before the first change.
    const Settings settings(request, installation.config_file(), loaded);
    const auto run_grants =
        plan_run_grants(request, options.adds_grants, installation.handlers_folder(), report);
    Membership membership(options);
    const bool starts_units = has_units() && !options.is_no_start;
    if (starts_units) {
        check_units(request.components);
        start_daemon(report);  // only it knows the network
    }
    const bool is_to_start = starts_units && options.is_dry_run;
    const bool needs_daemon = !is_to_start && (membership.is_asked() || !options.is_no_start);
    const bool has_daemon = needs_daemon || is_daemon_running(globals);
    if (has_daemon) {
        Visit visit(globals);
        membership.inspect(visit);
    } else if (membership.is_asked()) {
        report.add_note("hearsayd is not running, so this host may be in a network already.");
    }

    // Tags before the network, so that no other host sees this one without them. Grants after it,
    // so that the services bind them to this network.
    settings.apply(globals, has_daemon, report);
    membership.apply(globals, report);
    for (const GeneratedFile& grant : run_grants) {
        if (!options.is_dry_run) grant.write();
        grant.add_to(report);
    }
    if (starts_units) start_components(request.components, report);
    add_ports(settings.config(), request, report);

    if (!options.is_dry_run && !options.is_no_start)
        await_components(globals, request.components, report.has_changes());
    if (has_daemon && !(options.is_dry_run && report.has_changes())) {
        Visit visit(globals);
        check_grants(visit, request, report);
    }
}

void set_up_and_report(const Globals& globals, const Options& options) {
    Report report(options.is_dry_run, options.is_json);
    try {
        set_up(globals, options, report);
    } catch (const Stop& stop) {
        report.print_failure(stop.text);
        throw;
    } catch (const std::exception& error) {
        report.print_failure(error.what());
        throw;
    }
    report.print_success();
}

// An unset variable of the shell must not pass for an option that was not given.
std::string refuse_empty(const std::string& value) { return value.empty() ? "it is empty" : ""; }

}  // namespace
}  // namespace setup

void add_setup(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<setup::Options>();
    CLI::App& verb = *app.add_subcommand(
        "setup", "Join a network, set tags, allow runs and files, and start the services");
    CLI::Option* const create =
        verb.add_option("--create", options->create,
                        "Create a network with this name; use it on the first host only")
            ->type_name("NAME")
            ->check(setup::refuse_empty);
    verb.add_flag("--join", options->joins,
                  "Join a network with a token from a prompt or standard input")
        ->excludes(create);
    verb.add_option("--token-file", options->token_file,
                    "Join with the token in this file; with --create, write the token there")
        ->type_name("FILE")
        ->check(setup::refuse_empty);
    verb.add_option("--seed", options->seeds,
                    "Connect to the member at this address; needed if no member is on this LAN")
        ->type_name("HOST[:PORT]");
    verb.add_option("--tag", options->tags, "Give this host a tag that lasts across restarts")
        ->type_name("KEY=VALUE");
    CLI::Option* const allow_run = verb.add_option("--allow-run", options->run_from,
                                                   "Let the hosts with this role, or the host with "
                                                   "this key, run commands on this host")
                                       ->type_name("@ROLE");
    verb.add_option("--run-as", options->run_user,
                    "Run the commands that --allow-run permits as this user (default: nobody)")
        ->type_name("USER")
        ->needs(allow_run);
    verb.add_option(
            "--allow-files", options->files_from,
            "Accept shared files from the hosts with this role, or from the host with this key")
        ->type_name("@ROLE");
    verb.add_flag("--add", options->adds_grants,
                  "Keep the senders that --allow-run and --allow-files have allowed before");
    CLI::Option* const enable =
        verb.add_option("--enable", options->components,
                        "Also start this component: files, services, dns, web or hosts")
            ->type_name("COMPONENT");
    verb.add_flag("--no-start", options->is_no_start,
                  "Enable and start no service, as in a container or an image")
        ->excludes(enable);
    verb.add_flag("--dry-run", options->is_dry_run, "Print what would change, and change nothing");
    add_json_flag(verb, options->is_json);
    on_run(verb, options,
           [&globals](const setup::Options& chosen) { setup::set_up_and_report(globals, chosen); });
}

}  // namespace hearsay::client
