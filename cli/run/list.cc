#include "cli/run/list.h"

#include <algorithm>
#include <cstdio>

#include "api/run.h"
#include "api/runs.h"

namespace hearsay::client {
namespace {

std::uint64_t hosts_in(const api::Run& run, api::RunState state) {
    return api::count_of(run.states, name_of(state));
}

// "2 ok, 1 failed": the successes, then the rest by name.
std::string state_counts_text(const api::Run& run) {
    const std::uint64_t well = hosts_in(run, api::RunState::ok);
    std::string text = well > 0 ? std::to_string(well) + " ok" : "";
    for (const auto& [state, count] : run.states)
        if (state != name_of(api::RunState::ok))
            text += (text.empty() ? "" : ", ") + std::to_string(count) + " " + state;
    return text.empty() ? "-" : printable(text);
}

std::string listed_command_text(const api::Run& run) {
    if (!run.command) return "(hidden)";
    std::string text;
    for (const std::string& word : *run.command)
        text += (text.empty() ? "" : " ") + shell_word(word);
    if (run.is_command_cut) text += " ...";
    if (run.is_sealed) text += text.empty() ? "(sealed)" : " (sealed)";
    return printable(text);
}

Color color_of_run(const api::Run& run) {
    const std::uint64_t well = hosts_in(run, api::RunState::ok);
    if (well == run.host_count) return well == 0 ? Color::none : Color::green;
    const bool goes_on =
        run.is_active || well + hosts_in(run, api::RunState::later) == run.host_count;
    return goes_on ? Color::yellow : Color::red;
}

}  // namespace

void list_runs(const Globals& globals, bool is_json) {
    constexpr std::size_t kResultColumn = 3;
    Visit visit(globals);
    api::Runs reply = visit.ask<api::Runs>();
    if (is_json) return print_json(Json::parse(reply.json));
    std::reverse(reply.runs.begin(), reply.runs.end());
    // The id is whole, because hosts know a run only by that.
    Table table({"ID", "USER", "STARTED", "HOSTS", "COMMAND"});
    for (const api::Run& run : reply.runs)
        table.row({printable(run.id), run.user.empty() ? "-" : printable(run.user),
                   clock_text(run.created, "%Y-%m-%d %H:%M"), state_counts_text(run),
                   listed_command_text(run)},
                  color_of_run(run), kResultColumn);
    if (table.empty())
        std::fputs("This host has started no runs.\n", stderr);
    else
        std::fputs(table.text(globals.paint).c_str(), stdout);
}

}  // namespace hearsay::client
