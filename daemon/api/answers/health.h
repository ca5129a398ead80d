#pragma once

#include "daemon/api/answers/operations.h"

namespace hearsay::host {

struct HealthRequest : TypedRequest {
    std::string name = needed_text("name");
    Text key = text("key");
    List problems = list("problems");
    bool on = flag("on", true);
    bool failed = flag("failed");
    Text cause = text("cause");
};
void answer_health_report(const ApiCall& to, const HealthRequest& request);
// As `queues` lists them: without errors that an allow list keeps from the caller.
std::vector<api::Queue> visible_queues(const ApiCall& to);
// Everything that is wrong on this host, the gravest first.
std::vector<Finding> all_findings(const ApiCall& to, const NodeFacts& facts,
                                  const std::vector<Components::State>& components,
                                  const std::vector<api::Queue>& queues);
std::vector<Components::State> component_states(const ApiContext& context);
std::vector<api::Component> listed_components(const std::vector<Components::State>& components);

}  // namespace hearsay::host
