#include "daemon/health/components.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/installation.h"
#include "config/text/hint.h"

namespace hearsay::host {
namespace {

struct ComponentKind {
    std::string_view name;
    bool reports;  // the others cannot reach the daemon, or may not write to it
    std::string_view effect;
};
constexpr std::array kComponentKinds{
    ComponentKind{"handlers", true, "no handler and no remote command runs here"},
    ComponentKind{"files", true, "no file is received or sent"},
    ComponentKind{"services", true, "this host's services are not offered"},
    ComponentKind{"dns", false, "service names are not answered by DNS"},
    ComponentKind{"web", false, "the web page and the metrics are not served"},
    ComponentKind{"hosts", false, "/etc/hosts is not updated"},
};
constexpr std::size_t kComponentProblemsMax = 16;
constexpr std::size_t kProblemCodeSizeMax = 32;

Components::Problem component_problem(const std::string& line) {
    const std::size_t end = line.find_first_not_of("abcdefghijklmnopqrstuvwxyz_");
    if (end == 0 || end > kProblemCodeSizeMax || line.compare(end, 2, ": ") != 0)
        return {"problem", line};
    return {line.substr(0, end), line.substr(end + 2)};
}

Finding failure_finding(const Components::State& state) {
    const std::string unit = "hearsay-" + std::string(state.name);
    const bool is_down = state.state == "down";
    std::string text = unit + (is_down ? " is not running or does not respond" : " keeps crashing");
    if (!state.cause.empty()) text += " (" + state.cause + ")";
    text += ", so ";
    text += std::ranges::find(kComponentKinds, state.name, &ComponentKind::name)->effect;
    std::vector<std::string> commands;
    if (!Installation::current().is_of_user) commands.push_back(config::hint::status(unit));
    if (is_down) commands.push_back(config::hint::start(unit));
    return {"component_down", Severity::error, std::move(text), std::move(commands)};
}

}  // namespace

bool Components::take(const std::string& name, Report report, Instant now) {
    const auto kind = std::ranges::find(kComponentKinds, name, &ComponentKind::name);
    if (kind == kComponentKinds.end() || !kind->reports) return false;
    if (report.problems.size() > kComponentProblemsMax)
        report.problems.resize(kComponentProblemsMax);
    const auto [entry, is_first] = heard_.try_emplace(name);
    Heard& heard = entry->second;
    const bool is_replaced = !is_first && heard.report.run != report.run;
    if (is_replaced && !heard.report.is_stopping && !heard.report.has_failed && !report.has_failed)
        heard.crashes.push_back(now);
    if (report.has_failed) heard.crashes.push_back(now);
    while (heard.crashes.size() > kCrashesInLoop) heard.crashes.pop_front();
    heard.report = std::move(report);
    heard.at = now;
    return true;
}

std::string_view Components::cause_of(std::string_view name, Instant now) const {
    const auto state = reported_state(name, true, now);
    if (!state || state->state != "running") return {};
    return heard_.find(name)->second.report.cause;
}

std::optional<Components::State> Components::reported_state(std::string_view name,
                                                            bool is_configured, Instant now) const {
    const auto found = heard_.find(name);
    if (found == heard_.end()) {
        if (!is_configured) return std::nullopt;
        return State{name, now - started_ < kSilenceMax ? "unknown" : "down", {}, {}};
    }
    const auto& [report, at, crashes] = found->second;
    const bool is_silent = now - at >= kSilenceMax;
    if (!is_configured && (report.is_stopping || now - at >= kDeathShownFor)) return std::nullopt;
    if (report.has_failed)
        return State{name, "down", report.problems.empty() ? "" : report.problems.front(), {}};
    if (is_silent) return State{name, "down", {}, {}};
    if (report.is_stopping) return State{name, "unknown", {}, {}};
    // The loop is over once an instance has lasted.
    const bool is_looping = crashes.size() == kCrashesInLoop &&
                            now - crashes.front() < kCrashWindow &&
                            now - crashes.back() < kSilenceMax;
    State state{name, is_looping ? "restarting" : "running", {}, {}};
    for (const std::string& line : report.problems)
        state.problems.push_back(component_problem(line));
    return state;
}

std::vector<Components::State> Components::states(const Look& look, Instant now) const {
    std::vector<State> states;
    for (const ComponentKind& kind : kComponentKinds) {
        const ComponentSetup setup = look(kind.name);
        if (kind.reports) {
            if (auto state = reported_state(kind.name, setup.is_configured, now))
                states.push_back(std::move(*state));
        } else if (setup.has_process && *setup.has_process) {
            states.push_back({kind.name, "running", {}, {}});
        } else if (setup.has_process && setup.is_configured) {
            states.push_back(
                {kind.name, now - started_ < kSilenceMax ? "unknown" : "down", {}, {}});
        }
    }
    return states;
}

std::vector<Finding> component_findings(const std::vector<Components::State>& states) {
    std::vector<Finding> findings;
    for (const Components::State& state : states) {
        if (state.state == "down" || state.state == "restarting")
            findings.push_back(failure_finding(state));
        for (const Components::Problem& problem : state.problems)
            findings.push_back({"component_problem", Severity::notice,
                                "hearsay-" + std::string(state.name) + ": " + problem.text});
    }
    return findings;
}

}  // namespace hearsay::host
