#include <signal.h>
#include <sys/resource.h>
#include <sysexits.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <new>
#include <optional>
#include <string>
#include <string_view>

#include "config/for_user.h"
#include "config/keys.h"
#include "config/load.h"
#include "config/validate.h"
#include "crypto/identity.h"
#include "crypto/random.h"
#include "daemon/api/control.h"
#include "daemon/dev_host.h"
#include "daemon/heap.h"
#include "daemon/loop/confinement.h"
#include "daemon/loop/loop.h"
#include "daemon/loop/memory_limit.h"
#include "daemon/loop/startup_error.h"
#include "daemon/node/node.h"
#include "daemon/service.h"
#include "os/arguments.h"
#include "os/log.h"
#include "os/standard_streams.h"

namespace hearsay::host {
namespace {

constexpr const char* kUsage =
    "Usage: hearsayd [--user] [--config FILE] [--check]\n"
    "       hearsayd --dev [--name NAME] [--join SOCKET] [--dir DIR] [--watch-stdin]\n"
    "The gossip daemon. See hearsayd(8); to talk to it: hearsay(1).\n"
    "  --user         for this user alone, without root: ~/.config/hearsay/hearsay.toml,\n"
    "                 ~/.local/state/hearsay, and a socket that `hearsay` finds by itself\n"
    "  --config FILE  read this instead of /etc/hearsay/hearsay.toml; FILE's directory may\n"
    "                 have a conf.d with more\n"
    "  --check        check the configuration and exit: 0, or 78 with every problem\n"
    "  --dev          for tests, without root or configuration: loopback only, temporary state\n"
    "                 and a network of its own; prints the path of its socket when it is ready\n"
    "    --name NAME    the host's name\n"
    "    --join SOCKET  join the network of the dev daemon that printed this path\n"
    "    --dir DIR      keep the socket and the state in DIR, to start the same host again\n"
    "    --watch-stdin  stop when standard input ends, as when the test has been killed\n"
    "  --version, --help\n";

struct Arguments {
    std::optional<std::string> config_file;
    bool is_for_user = false;
    bool is_check = false;
    bool is_dev = false;
    DevOptions dev;
};

// Empty: the options fit together.
std::string conflict_in(const Arguments& arguments) {
    if (!arguments.is_dev)
        return arguments.dev.has_any() ? "--name, --join, --dir and --watch-stdin need --dev" : "";
    if (arguments.config_file || arguments.is_for_user || arguments.is_check)
        return "--dev takes no --config, --user or --check; settings go into DIR/conf.d of --dir";
    if (arguments.dev.name && !config::is_valid_node_name(*arguments.dev.name))
        return "--name: that is not a valid host name; see node.name in hearsay.toml(5)";
    return "";
}

// The exit code when there is nothing more to do.
std::optional<int> parse(int count, char** words, Arguments& arguments) {
    const std::vector options{os::text_option("config", arguments.config_file),
                              os::flag_option("user", arguments.is_for_user),
                              os::flag_option("check", arguments.is_check),
                              os::flag_option("dev", arguments.is_dev),
                              os::text_option("name", arguments.dev.name),
                              os::text_option("join", arguments.dev.join),
                              os::text_option("dir", arguments.dev.folder),
                              os::flag_option("watch-stdin", arguments.dev.watches_stdin)};
    const auto done = os::parse_arguments({"hearsayd", kUsage, options}, count, words);
    const std::string conflict = conflict_in(arguments);
    if (done || conflict.empty()) return done;
    std::fprintf(stderr, "hearsayd: %s\n%s", conflict.c_str(), kUsage);
    return EX_USAGE;
}

// Nothing can go on without, and nobody up the stack could do more than this.
[[noreturn]] void end_without_memory() {
    constexpr std::string_view kLine =
        "hearsayd: out of memory: raise the limit it runs under, or lower those in [limits] of the "
        "configuration\n";
    (void)!write(STDERR_FILENO, kLine.data(), kLine.size());
    _exit(kExitOsError);
}

// Of connections there may be more than the 1,024 that a shell allows, and the system much more.
void raise_descriptor_limit() {
    rlimit limit{};
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
}

// A limit of size does not stop a dump into a pipe, and PR_SET_DUMPABLE would hide /proc/PID from
// the daemon's own user: core(5). Without /proc the unit's LimitCORE= has to do.
void keep_memory_out_of_core_dumps() { std::ofstream("/proc/self/coredump_filter") << "0"; }

void run(const config::Config& config, const std::string& config_file,
         const std::optional<DevHost>& dev) {
    keep_memory_out_of_core_dumps();
    if (!crypto::initialise())
        throw StartupError(kExitOsError, "the system provides no random numbers");
    Loop loop;
    Node node(loop, config, config_file);
    Control control(
        loop, node, config, [&node](std::string_view text) { node.log().warning("api", text); },
        [&node](std::string_view text) { node.log().audit(text); }, config_file);
    control.report_losses_to([&node](std::string_view text) { node.log().warning("", text); });
    Service service(loop, node, os::SdNotify::from_environment(), [&] { control.stop_node(); });
    if (Installation::current().is_of_user && usual_socket() != config.api.socket)
        node.log().warning("", "to make programs use this daemon: export HEARSAY_SOCKET='" +
                                   config.api.socket + "'");
    HeapCare heap(loop);
    node.on_delivery = [&heap, to_programs = std::move(node.on_delivery)](gossip::DeliveryRun run) {
        heap.note_message(run.front().payload.size());  // a large one is a batch of its own
        to_programs(run);
    };
    if (dev) {
        dev->enter_network(node);
        dev->announce(node);
    }
    service.ready();
    loop.run();
}

void respect_memory_limit(config::Config& config, os::Log& log) {
    const auto limit = memory_limit();
    if (!limit || !fit_into_memory(config, *limit)) return;
    std::string text = "this process may use " + std::to_string(*limit >> 20) + " MiB of memory";
    for (const char* const key : {"limits.store", "api.subscriber_queue"})
        text +=
            std::string(", ") + key + " is " + config::value_text(*config::find_key(key), config);
    log.info("", text);
}

void choose_installation_of_user() try {
    Installation::current() = Installation::of_user();
} catch (const std::runtime_error& error) {
    throw StartupError(kExitConfig, error.what());
}

// As systemd does for the service.
void make_folders_of_user(const config::Config& config) try {
    const Installation& own = Installation::current();
    if (config.node.state_dir == own.state_folder())
        config::make_private_folder(own.state_folder());
    if (config.api.socket == own.socket()) config::make_private_folder(own.socket_folder());
} catch (const std::runtime_error& error) {
    throw StartupError(kExitConfig, error.what());
}

int start(int count, char** words) {
    os::reserve_standard_streams();
    std::set_new_handler(end_without_memory);
    signal(SIGPIPE, SIG_IGN);  // whoever read the log has gone
    signal(SIGXFSZ, SIG_IGN);  // a limit on files is as a full disk
    raise_descriptor_limit();
    prepare_heap();
    Arguments arguments;
    if (const auto done = parse(count, words, arguments)) return *done;
    os::Log log(config::LogLevel::info);
    try {
        if (arguments.is_for_user) choose_installation_of_user();
        const std::string usual_file = Installation::current().config_file();
        std::optional<DevHost> dev;
        if (arguments.is_dev)
            Installation::current().dev_folder = dev.emplace(arguments.dev).folder();
        const std::string file =
            dev ? dev->config_file() : arguments.config_file.value_or(usual_file);
        const bool is_default = file == usual_file;
        config::Loaded loaded = config::load_files(
            file, is_default ? config::MainFile::optional : config::MainFile::required);
        for (const auto& problem : loaded.problems) log.error("", config::to_text(problem));
        for (const auto& doubt : loaded.doubts) log.warning("", config::to_text(doubt));
        if (!loaded.is_good()) return kExitConfig;
        if (arguments.is_check) return 0;
        respect_memory_limit(loaded.config, log);
        if (arguments.is_for_user) make_folders_of_user(loaded.config);
        run(loaded.config, file, dev);
        return 0;
    } catch (const StartupError& error) {
        log.error("", with_confinement(error.what()));
        return error.exit_code();
    } catch (const crypto::IdentityError& error) {
        log.error("", with_confinement(error.what()));
        return error.may_pass ? kExitCannotCreate : kExitConfig;
    } catch (const std::exception& error) {
        log.error("", with_confinement(error.what()));
        return kExitOsError;
    }
}

}  // namespace
}  // namespace hearsay::host

int main(int count, char** words) { return hearsay::host::start(count, words); }
