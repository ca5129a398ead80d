#include "client/run/host.h"

namespace hearsay::client::runs {
namespace {

RunReport with_cause(RunState status, const char* cause, std::string why) {
    RunReport report{status, std::move(why)};
    report.cause = cause;
    return report;
}

bool was_told_to_start(const RunReport& report) {
    return report.status == RunState::running || report.status == RunState::lost;
}

RunReport state_queued(const Host& host) {
    if (host.has_sealed_report)
        return with_cause(RunState::lost, "hidden",
                          "has reported, but only the host that queued the run can read that");
    if (!host.is_cancelled) return {RunState::later};
    if (host.misses_cancel)
        return with_cause(RunState::later, "not_cancelled",
                          "may still get the order, since its cancellation could not be stored; "
                          "stop the run again");
    if (host.lacks_order) return with_cause(RunState::skipped, "cancelled", "");
    return with_cause(RunState::lost, "cancelled",
                      "had the order when it went offline, and may have started it by then");
}

}  // namespace

RunReport Host::state_unheard(RunReport seen) const {
    if (reported) return state_heard(*reported);
    if (recorded && (is_result(*recorded) || is_recovering(*recorded))) return *recorded;
    if (seen.status == RunState::skipped && is_reinstalled)
        return with_cause(RunState::skipped, "replaced",
                          "was reinstalled, and the order has not passed to its new key; `hearsay "
                          "network accept` passes on an order that has a tag or role, and a sealed "
                          "one has to be queued again");
    if (seen.status == RunState::skipped)  // the record may know why
        return recorded && recorded->status == RunState::refused && !is_queued ? *recorded : seen;
    const bool is_away = seen.status == RunState::off || seen.status == RunState::silent;
    if (is_away && recorded &&
        (recorded->status == RunState::skipped || recorded->status == RunState::refused))
        return *recorded;
    if (is_queued && (is_away || (is_cancelled && misses_cancel))) return state_queued(*this);
    if (is_cancelled && recorded &&
        (recorded->status == RunState::asked || recorded->status == RunState::waiting))
        return {RunState::silent,
                "could not be told to stop, and the run's client may still start it"};
    if (recorded && was_told_to_start(*recorded)) {
        if (is_away) seen = *recorded;
        seen.status = RunState::lost;
        return seen;
    }
    return is_away && recorded && recorded->status == RunState::off ? *recorded : seen;
}

// Only the record knows whether the host came back afterwards, and it outlasts the host's report.
RunReport Host::state_heard(RunReport said) const {
    if (reported && said.output.empty()) said.output = reported->output;
    if (recorded && is_recovering(*recorded)) return *recorded;
    if (const auto open = open_conditions(said)) return {open->pending_state()};
    if (!recorded || !is_result(*recorded)) return said;
    if (recorded->status == said.status && said.cause != "forgotten") return said;
    said.status = recorded->status;
    said.why = recorded->why;
    said.cause = recorded->cause;
    said.exit_code = recorded->exit_code;
    return said;
}

std::optional<api::RunConditions> Host::open_conditions(const RunReport& said) const {
    // A host without the record has them from the report.
    const api::RunConditions& wanted = conditions.is_set() ? conditions : said.conditions;
    if ((recorded && is_result(*recorded)) || !said.depends_on(wanted)) return std::nullopt;
    return wanted;
}

}  // namespace hearsay::client::runs
