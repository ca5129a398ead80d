#include <signal.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "base/installation.h"
#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "config/handlers/handlers.h"
#include "config/text/hint.h"
#include "platform/retry.h"

namespace hearsay::client {
namespace {

struct HandlersOptions {
    std::string file;  // empty: that of the service
    std::string skip;  // the id of a message
    bool is_json = false;
};

// What hearsay-handlers writes there. Null: it does not run.
Json read_handlers_status(const std::string& name) {
    std::ifstream file(name);
    if (!file && errno == EACCES)
        throw Stop{kExitRefused,
                   name + ": " + std::strerror(errno) + "; use sudo, or join the group hearsay"};
    Json status = Json::parse(file, nullptr, false);
    if (!status.is_object()) return nullptr;
    const bool runs = kill(status.value("pid", pid_t{0}), 0) == 0 || errno == EPERM;
    return runs ? status : Json();
}

std::string last_text(const Json& handler) {
    if (handler["running"] == true) return "runs now";
    const Json& last = handler["last"];
    if (last.is_null()) return "-";
    const double now =
        std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch()).count();
    return age_text(now - last["at"].get<double>()) + " ago, " +
           printable(last["ended"].get<std::string>()) + ", " +
           age_text(last["seconds"].get<double>()) +
           (last.value("killed_leftovers", false) ? ", background processes killed" : "");
}

// Not columns: scripts read the table, and these need their cause.
void print_permissions(const Json& handler) {
    const std::string name = printable(handler["name"].get<std::string>());
    for (const Json& undecided : handler.value("undecided", Json::array()))
        std::fprintf(stderr, "%s: %s waiting for permission: %s\n", name.c_str(),
                     undecided["count"].dump().c_str(),
                     printable(undecided.value("why", "")).c_str());
    if (handler.value("denied", std::uint64_t{0}) > 0)
        std::fprintf(stderr, "%s: %s denied, the last from %s\n", name.c_str(),
                     handler["denied"].dump().c_str(),
                     printable(handler.value("last_denial", "")).c_str());
}

void print_handlers(const Json& status, const Painter& paint) {
    Table table(
        {"HANDLER", "TOPIC", "USER", "RUNS", "FAILED", "WAITING", "DROPPED", "CUT OFF", "LAST"});
    for (std::size_t column = 3; column < 8; ++column) table.right_align(column);
    const auto count = [](const Json& number) {
        return std::to_string(number.get<std::uint64_t>());
    };
    for (const Json& handler : status["handlers"])
        table.row(
            {printable(handler["name"].get<std::string>()),
             printable(handler.value("file", "").empty() ? handler.value("topic", "")
                                                         : "file " + handler.value("file", "")),
             printable(handler["user"].get<std::string>()), count(handler["runs"]),
             count(handler["failed"]), count(handler["waiting"]), count(handler["dropped"]),
             count(handler["cut_off"]), last_text(handler)});
    if (table.empty())
        std::printf("There are no handlers. To write one, see `man hearsay-handlers`.\n");
    else
        std::fputs(table.text(paint).c_str(), stdout);
    std::fflush(stdout);
    for (const Json& handler : status["handlers"]) print_permissions(handler);
    for (const Json& problem : status["problems"])
        std::fprintf(stderr, "%s\n", problem.get<std::string>().c_str());
    for (const Json& warning : status.value("warnings", Json::array()))
        std::fprintf(stderr, "warning: %s\n", printable(warning.get<std::string>()).c_str());
}

void skip_message(const Json& status, const std::string& status_file, const std::string& id) {
    const auto retries_it = [&](const Json& handler) {
        return handler.value("retrying", Json()) == id;
    };
    if (std::none_of(status["handlers"].begin(), status["handlers"].end(), retries_it))
        throw Stop{kExitRefused, "no handler is retrying the message " + printable(id)};
    const std::string file =
        platform::skip_file(std::filesystem::absolute(status_file).parent_path(), id);
    if (!std::ofstream(file))
        throw Stop{kExitRefused, file + ": " + std::strerror(errno) + "; use sudo"};
}

void show_handlers(const Globals& globals, const HandlersOptions& options) {
    const std::string usual = Installation::current().handlers_run() + "/status";
    const std::string file = options.file.empty() ? usual : options.file;
    Json status = read_handlers_status(file);
    const bool runs = !status.is_null();
    if (!runs) {
        const bool has_files =
            !config::load_handlers(Installation::current().handlers_folder()).empty();
        if (has_files || file != usual)
            throw Stop{kExitNotRunning, "hearsay-handlers is not running: `" +
                                            config::hint::start("hearsay-handlers") + "`"};
        status = {{"handlers", Json::array()}, {"problems", Json::array()}};
    }
    if (!options.skip.empty()) return skip_message(status, file, options.skip);
    if (options.is_json)
        print_json(status);
    else
        print_handlers(status, globals.paint);
    if (!status["problems"].empty()) throw Stop{kExitRefused, ""};
}

}  // namespace

void add_handlers(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<HandlersOptions>();
    CLI::App& verb = *app.add_subcommand(
        "handlers", "List the handlers of this host, with their results and queues");
    add_json_flag(verb, options->is_json);
    verb.add_option("--skip", options->skip,
                    "Give up the message ID, which a handler is retrying, so that later ones run")
        ->type_name("ID")
        ->excludes("--json");
    verb.add_option("--file", options->file,
                    "Read the handlers' status from FILE instead of the service's own status file")
        ->type_name("FILE");
    on_run(verb, options,
           [&globals](const HandlersOptions& chosen) { show_handlers(globals, chosen); });
}

}  // namespace hearsay::client
