#include <cstdio>

#include "base/installation.h"
#include "cli/doctor/diagnosis.h"
#include "cli/doctor/local_access.h"
#include "cli/doctor/local_facts.h"
#include "cli/handler_facts.h"
#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "config/text/hint.h"
#include "platform/connection.h"

namespace hearsay::client {
namespace {

struct DoctorOptions {
    bool is_json = false;
};

struct Examination {
    Json facts;  // null: no daemon
    std::vector<Finding> findings;
    std::vector<Finding> notes;
    bool is_searching = false;  // the daemon has neither found another host nor given up
};

std::vector<Finding> review_access(Visit& visit) {
    try {
        return unused_grants(platform::config_in_force(visit.client()).api);
    } catch (const std::runtime_error& error) {
        return {{"access_unknown",
                 std::string("the rights of local users were not checked: ") + error.what(),
                 {},
                 true}};
    }
}

std::vector<std::string> commands_to_start(const Stop& stop) {
    if (stop.text.find("hearsayd --user") != std::string::npos) return {"hearsayd --user"};
    return {config::hint::start(), config::hint::show_daemon_log()};
}

Examination examine(const Globals& globals) {
    Examination result;
    try {
        Visit visit(globals);
        result.facts = visit.ask("doctor");
        const auto rules = visit.ask<api::Rules>();
        result.notes = unheard_handlers(Installation::current().handlers_folder(), rules);
        for (Finding& finding : review_access(visit)) result.notes.push_back(std::move(finding));
    } catch (const Stop& stop) {
        if (stop.exit_code != kExitNotRunning) throw;
        result.findings.push_back(
            {"not_running", stop.text.substr(0, stop.text.find('\n')), commands_to_start(stop)});
        return result;
    }
    for (Finding& finding : diagnose(result.facts, read_local_facts())) {
        (finding.is_note ? result.notes : result.findings).push_back(std::move(finding));
    }
    for (Finding& finding : handler_findings(Installation::current().handlers_folder()))
        result.notes.push_back(std::move(finding));
    result.is_searching =
        !result.facts.value("alone_for", Json()).is_null() && !is_reported_alone(result.facts);
    for (const char* const judged : {"findings", "health"}) result.facts.erase(judged);
    return result;
}

Json findings_json(const std::vector<Finding>& findings) {
    Json list = Json::array();
    for (const Finding& finding : findings)
        list.push_back(
            {{"code", finding.code}, {"text", finding.text}, {"commands", finding.commands}});
    return list;
}

void print(const std::vector<Finding>& findings, const Painter& paint, Color color) {
    for (const Finding& finding : findings) {
        print_finding(finding, paint(color, finding.code + ":"), 0);
        if (&finding != &findings.back()) std::printf("\n");
    }
}

void print(const Examination& examination, const Painter& paint) {
    if (examination.findings.empty())
        std::printf("%s No connectivity problems found.\n", paint(Color::green, "ok").c_str());
    print(examination.findings, paint, Color::yellow);
    if (!examination.notes.empty()) std::printf("\nAlso worth checking:\n");
    print(examination.notes, paint, Color::dim);
}

void diagnose(const Globals& globals, const DoctorOptions& options) {
    const Examination examination = examine(globals);
    if (options.is_json)
        print_json({{"findings", findings_json(examination.findings)},
                    {"notes", findings_json(examination.notes)},
                    {"facts", examination.facts}});
    else
        print(examination, globals.paint);
    if (examination.is_searching)
        std::fprintf(stderr,
                     "hearsayd is still looking for other hosts. Some problems take 15 seconds to "
                     "show, so run this again then.\n");
    if (examination.facts.is_null()) throw Stop{kExitNotRunning, ""};
    if (!examination.findings.empty()) throw Stop{kExitRefused, ""};
}

}  // namespace

void add_doctor(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<DoctorOptions>();
    CLI::App& verb = *app.add_subcommand("doctor", "Troubleshoot this host and suggest fixes");
    add_json_flag(verb, options->is_json);
    on_run(verb, options, [&globals](const DoctorOptions& chosen) { diagnose(globals, chosen); });
}

}  // namespace hearsay::client
