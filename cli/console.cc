// hearsay console.
#include <cstdio>

#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"

namespace hearsay::client {
namespace {

struct ConsoleOptions {
    std::string url = "http://127.0.0.1:4328/";
};

// The key is in the fragment, which browsers send to no server, so that no proxy logs it.
void print_console_link(const Globals& globals, const ConsoleOptions& options) {
    const std::string key = Visit(globals).ask("console.link").at("key");
    const std::string scheme = options.url.find("://") == std::string::npos ? "http://" : "";
    const std::string page = scheme + options.url.substr(0, options.url.find('#'));
    std::printf("%s#overview?key=%s\n", printable(page).c_str(), key.c_str());
}

}  // namespace

void add_console(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<ConsoleOptions>();
    CLI::App& verb = *app.add_subcommand(
        "console", "Print a link with which the web console shows workers' errors for 12 hours");
    verb.add_option("URL", options->url,
                    "Address at which your browser reaches this host's console (default: "
                    "http://127.0.0.1:4328/)");
    on_run(verb, options,
           [&globals](const ConsoleOptions& chosen) { print_console_link(globals, chosen); });
}

}  // namespace hearsay::client
