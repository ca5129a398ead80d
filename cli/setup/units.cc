#include "cli/setup/units.h"

#include <chrono>
#include <thread>

#include "base/installation.h"
#include "cli/shared/findings.h"
#include "config/text/hint.h"
#include "os/process/job_pool.h"

namespace hearsay::client::setup {
namespace {

// Above systemd's default time limit for starting a unit, 90 seconds.
constexpr std::chrono::seconds kUnitTimeout{120};
// The daemon calls a silent component down after 10 seconds.
constexpr std::chrono::seconds kComponentTimeout{15};
// A guess: a program that cannot work has exited by then.
constexpr std::chrono::seconds kSettleTime{1};
constexpr std::chrono::milliseconds kComponentPause{100};

std::string run_systemctl(const std::vector<std::string>& arguments) {
    std::vector<std::string> words{"systemctl"};
    words.insert(words.end(), arguments.begin(), arguments.end());
    if (auto output = os::output_of(words, kUnitTimeout, 4096)) return std::move(*output);
    throw Stop{kExitRefused, "`systemctl " + arguments.front() + " " + arguments.back() +
                                 "` has failed; see " + config::hint::log_of(arguments.back())};
}

struct UnitState {
    explicit UnitState(const std::string& unit)
        : shown("\n" + run_systemctl({"show", "-p", "LoadState,UnitFileState,ActiveState", unit})) {
    }
    bool has(const std::string& line) const { return shown.find("\n" + line + "\n") != shown.npos; }

    std::string shown;
};

std::vector<std::string> units_of(const std::string& component) {
    const std::string name = "hearsay-" + component;
    if (component == "handlers") return {name + ".path", name + ".service"};
    return {name + ".service"};
}

std::string package_of(const std::string& component) {
    if (component == "services" || component == "dns") return "hearsay-services";
    return component == "hosts" ? "python3-hearsay" : "hearsay";
}

void check_unit(const std::string& unit, const std::string& package) {
    const UnitState state(unit);
    if (state.has("LoadState=not-found"))
        throw Stop{kExitRefused, unit + " is not installed: sudo apt install " + package};
    if (state.has("LoadState=masked"))
        throw Stop{kExitRefused, unit + " is masked: sudo systemctl unmask " + unit};
}

void start_unit(const std::string& unit, Report& report) {
    const UnitState state(unit);
    const auto change = [&](const char* action) {
        if (!report.is_dry_run()) run_systemctl({action, unit});
        report.add_change(action, unit);
    };
    if (!state.has("UnitFileState=enabled")) change("enable");
    if (!state.has("ActiveState=active")) change("start");
}

// Empty: they all run.
std::string first_not_running(const api::Status& status,
                              const std::vector<std::string>& components) {
    for (const std::string& name : components) {
        bool is_running = false;
        for (const api::Component& known : status.components)
            is_running |= known.name == name && known.state == "running";
        if (!is_running) return "hearsay-" + name;
    }
    return "";
}

[[noreturn]] void refuse_stopped(const api::Status& status, const std::string& program) {
    std::string text = program + " is not running";
    for (const Finding& finding : findings_in(status.health))
        if (finding.code == "component_down" && finding.text.starts_with(program))
            text = printable(finding.text);
    if (has_units()) throw Stop{kExitRefused, text + "; see " + config::hint::log_of(program)};
    throw Stop{kExitRefused, text + ". Without its systemd unit, setup cannot start it: run `" +
                                 program + (Installation::current().is_of_user ? " --user" : "") +
                                 "` yourself, or give --no-start"};
}

}  // namespace

bool has_units() { return !Installation::current().is_of_user && Installation::has_systemd(); }

void check_units(const std::vector<std::string>& components) {
    check_unit("hearsay.service", "hearsay");
    for (const std::string& component : components)
        for (const std::string& unit : units_of(component)) check_unit(unit, package_of(component));
}

void start_daemon(Report& report) { start_unit("hearsay.service", report); }

void start_components(const std::vector<std::string>& components, Report& report) {
    for (const std::string& component : components)
        for (const std::string& unit : units_of(component)) start_unit(unit, report);
}

void await_components(const Globals& globals, const std::vector<std::string>& components,
                      bool is_any_new) {
    if (components.empty()) return;
    if (is_any_new && has_units()) std::this_thread::sleep_for(kSettleTime);
    const auto end = std::chrono::steady_clock::now() + kComponentTimeout;
    for (Visit visit(globals);; std::this_thread::sleep_for(kComponentPause)) {
        const auto status = visit.ask<api::Status>();
        const std::string program = first_not_running(status, components);
        if (program.empty()) return;
        if (!has_units() || std::chrono::steady_clock::now() >= end)
            refuse_stopped(status, program);
    }
}

}  // namespace hearsay::client::setup
