#include "platform/metrics/metrics.h"

#include <cstdio>

#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"

namespace hearsay::client {
namespace {

// A file for a collector has to say that the daemon is away, so there is always something to print.
void print_metrics(const Globals& globals) {
    try {
        std::fputs(Visit(globals).use(platform::ask_for_metrics).c_str(), stdout);
    } catch (const Stop&) {
        std::fputs(platform::metrics_of_nothing().c_str(), stdout);
        throw;
    }
}

}  // namespace

void add_metrics(CLI::App& app, Globals& globals) {
    CLI::App& verb =
        *app.add_subcommand("metrics", "Print the metrics of this host for Prometheus");
    verb.callback([&globals] { print_metrics(globals); });
}

}  // namespace hearsay::client
