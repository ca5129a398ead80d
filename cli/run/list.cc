#include "cli/run/list.h"

#include <algorithm>
#include <cstdio>

namespace hearsay::client {
namespace {

// "2 ok, 1 failed": the successes, then the rest by name.
std::string state_counts_text(const Json& states) {
    std::string text = states.contains("ok") ? states["ok"].dump() + " ok" : "";
    for (const auto& [state, count] : states.items())
        if (state != "ok") text += (text.empty() ? "" : ", ") + count.dump() + " " + state;
    return text.empty() ? "-" : printable(text);
}

std::string listed_command_text(const Json& run) {
    if (run["command"].is_null()) return "(hidden)";
    std::string text;
    for (const Json& word : run["command"])
        text += (text.empty() ? "" : " ") + shell_word(word.get<std::string>());
    if (run["command_cut"].get<bool>()) text += " ...";
    if (run["sealed"].get<bool>()) text += text.empty() ? "(sealed)" : " (sealed)";
    return printable(text);
}

Color color_of_run(const Json& run) {
    const Json& states = run["states"];
    const std::size_t well = states.value("ok", std::size_t{0});
    const auto all = run["host_count"].get<std::size_t>();
    if (well == all) return all == 0 ? Color::none : Color::green;
    const bool goes_on =
        run["active"].get<bool>() || well + states.value("later", std::size_t{0}) == all;
    return goes_on ? Color::yellow : Color::red;
}

Json recorded_runs(Visit& visit) {
    return Json::parse(visit.use([](Client& client) {
        try {
            return client.request(R"({"op":"runs"})");
        } catch (const Error& error) {
            if (error.name() != "unknown_op") throw;
            throw Stop{kExitRefused,
                       "this hearsayd is too old to record runs; upgrade it, or restart it"};
        }
    }));
}

}  // namespace

void list_runs(const Globals& globals, bool is_json) {
    constexpr std::size_t kResultColumn = 3;
    Visit visit(globals);
    Json reply = recorded_runs(visit);
    if (is_json) return print_json(reply);
    Json& runs = reply["runs"];
    std::reverse(runs.begin(), runs.end());
    // The id is whole, because hosts know a run only by that.
    Table table({"ID", "USER", "STARTED", "HOSTS", "COMMAND"});
    for (const Json& run : runs) {
        const auto user = run["user"].get<std::string>();
        table.row({printable(run["id"].get<std::string>()), user.empty() ? "-" : printable(user),
                   clock_text(run["created"].get<std::string>(), "%Y-%m-%d %H:%M"),
                   state_counts_text(run["states"]), listed_command_text(run)},
                  color_of_run(run), kResultColumn);
    }
    if (table.empty())
        std::fputs("This host has started no runs.\n", stderr);
    else
        std::fputs(table.text(globals.paint).c_str(), stdout);
}

}  // namespace hearsay::client
