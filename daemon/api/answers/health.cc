#include "daemon/api/answers/health.h"

#include <algorithm>

#include "daemon/messaging/hosts/draining.h"
#include "daemon/node/delivery_findings.h"
#include "daemon/node/job_findings.h"
#include "daemon/node/program_findings.h"
#include "daemon/node/request_findings.h"

namespace hearsay::host {

void answer_health_report(const ApiCall& to, const HealthRequest& request) {
    Components::Report report{request.key.value_or(""),
                              request.problems.value_or(std::vector<std::string>()), !request.on,
                              request.failed, request.cause.value_or("")};
    if (!to.context.components.take(request.name, std::move(report), to.context.now))
        return to.refuse({"bad_request", R"("name" is "handlers", "files" or "services")"});
    to.done(std::nullopt);
}

std::vector<api::Queue> visible_queues(const ApiCall& to) {
    std::vector<api::Queue> queues = to.context.use.queues().queues;
    to.caller.hide_errors(queues);
    return queues;
}

std::vector<Finding> all_findings(const ApiCall& to, const NodeFacts& facts,
                                  const std::vector<Components::State>& components,
                                  const std::vector<api::Queue>& queues) {
    const ApiContext& context = to.context;
    std::vector<Finding> findings = find_problems(facts, context.target.config());
    const auto add = [&](Finding finding) {
        const auto place = std::ranges::find_if(
            findings, [&](const Finding& other) { return other.severity > finding.severity; });
        findings.insert(place, std::move(finding));
    };
    if (!context.use.uncovered.empty()) add(uncovered_finding(context.use.uncovered));
    for (Finding& finding : component_findings(components)) add(std::move(finding));
    for (Finding& finding : find_job_problems(queues, context.use.groups(false), facts.snapshot,
                                              context.now - facts.status.started))
        add(std::move(finding));
    if (context.use.crowd) findings.push_back(*context.use.crowd);
    for (Finding& finding : find_program_problems(context.use.troubled_programs(to.caller)))
        add(std::move(finding));
    // `check` prints only the first finding, so an outage goes ahead of the other notices.
    const std::vector<Finding> outages = find_call_problems(context.use.calls(to.caller));
    findings.insert(
        std::ranges::find_if(findings,
                             [](const Finding& one) { return one.severity >= Severity::notice; }),
        outages.begin(), outages.end());
    for (Finding& finding : find_unenforced_acls(facts)) add(std::move(finding));
    if (has_draining_tag(context.target.tags())) add(draining_finding());
    if (context.use.memory) findings.push_back(*context.use.memory);
    if (context.use.backup) findings.push_back(*context.use.backup);
    return findings;
}

std::vector<Components::State> component_states(const ApiContext& context) {
    return context.components.states(
        [&](std::string_view name) {
            return look_at_component(name, context.places, context.target.config());
        },
        context.now);
}

std::vector<api::Component> listed_components(const std::vector<Components::State>& components) {
    std::vector<api::Component> listed;
    for (const Components::State& component : components) {
        listed.push_back({std::string(component.name), std::string(component.state), {}});
        for (const Components::Problem& problem : component.problems)
            listed.back().problems.push_back({problem.code, problem.text});
    }
    return listed;
}

}  // namespace hearsay::host
