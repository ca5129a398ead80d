#include "daemon/api/answers/planned_network.h"

#include <algorithm>
#include <utility>

#include "config/text/pattern_doubt.h"
#include "config/text/typed.h"
#include "config/validate.h"
#include "wire/signed_bytes.h"

namespace hearsay::host {

std::optional<ApiError> PlannedNetwork::add(const PlanRequest& request) {
    if (request.member.has_value() == request.topic.has_value())
        return ApiError{"bad_request", R"(network.plan needs either "member" or "topic")"};
    std::vector<std::string> roles = request.roles.value_or(std::vector<std::string>());
    if (const auto refusal = gossip::put_in_order(roles)) return error_of(*refusal);
    if (request.member) return add_host(request, std::move(roles));
    if (!wire::is_valid_topic(*request.topic)) return error_of(gossip::refusals::kBadTopic);
    if (auto error = refuse_doubtful_acl(*request.topic); error && !roles.empty()) return error;
    if (plan_.rules.size() >= gossip::kRulesMax) return error_of(gossip::refusals::kTooManyRules);
    plan_.rules.push_back({*request.topic, std::move(roles)});
    return std::nullopt;
}

std::optional<ApiError> PlannedNetwork::add_host(const PlanRequest& request,
                                                 std::vector<std::string> roles) {
    const auto id = crypto::node_id_from_text(request.member.value_or(""));
    if (!id) return ApiError{"bad_request", R"("member" is the whole key of a host)"};
    const std::string name = config::small_letters(request.name.value_or(""));
    if (!name.empty() && !config::is_valid_node_name(name))
        return ApiError{"bad_name", "the name of a host has 1 to 63 letters, digits and . _ -"};
    if (keys_.contains(*id) || names_.contains(name))
        return ApiError{"bad_request", "the plan already has a host with this key or name"};
    if ((request.banned ? plan_.bans.size() : plan_.hosts.size()) >= gossip::kAdmittedMax)
        return error_of(gossip::refusals::kTooManyHosts);
    keys_.insert(*id);
    if (!name.empty()) names_.insert(name);
    if (request.banned)
        plan_.bans.push_back(*id);
    else
        plan_.hosts.push_back({*id, request.name, std::move(roles)});
    return std::nullopt;
}

std::optional<gossip::Revision> PlannedNetwork::take() {
    gossip::Revision plan = std::exchange(*this, {}).plan_;
    if (plan.hosts.empty() && plan.bans.empty() && plan.rules.empty()) return std::nullopt;
    return plan;
}

std::optional<ApiError> refuse_doubtful_acl(const std::string& pattern) {
    const std::string doubt = config::pattern_warning(pattern);
    if (doubt.empty()) return std::nullopt;
    return ApiError{"bad_topic", "the ACL would not cover the topics that it seems to: " + doubt};
}

}  // namespace hearsay::host
