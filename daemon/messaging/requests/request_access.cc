#include "daemon/messaging/requests/request_access.h"

#include <algorithm>
#include <utility>

#include "api/names.h"
#include "config/text/acl.h"
#include "daemon/messaging/hosts/labels.h"
#include "daemon/messaging/port/glob.h"

namespace hearsay::host {
namespace {

std::string answer_acl_text(const gossip::KeepingSnapshot::Rule& rule) {
    return "an ACL lets only hosts with the role " + some_of(rule.roles) + " answer " +
           rule.pattern;
}

}  // namespace

void RequestAccess::handle_event(const gossip::Event& event) {
    using enum gossip::EventKind;
    for (const auto kind : {decided, overruled, admitted, banned, sync_changed})
        is_stale_ |= event.kind == kind;
}

void RequestAccess::refresh() {
    if (!std::exchange(is_stale_, false)) return;
    gossip::KeepingSnapshot keeping = node_.keeping();
    roles_.clear();
    for (gossip::KeepingSnapshot::Host& host : keeping.hosts)
        if (!host.roles.empty()) roles_[host.id] = std::make_shared<Texts>(std::move(host.roles));
    rules_.clear();
    for (const Rule& rule : keeping.rules)
        if (const auto pattern = config::answered_pattern_in(rule.pattern))
            rules_.push_back({std::string(*pattern), rule.roles});
}

std::shared_ptr<const RequestAccess::Texts> RequestAccess::roles_of(const crypto::NodeId& host) {
    refresh();
    const auto found = roles_.find(host);
    return found == roles_.end() ? nullptr : found->second;
}

bool RequestAccess::meets(const crypto::NodeId& host, const Rule& rule) const {
    const auto found = roles_.find(host);
    return found != roles_.end() &&
           std::ranges::find_first_of(rule.roles, *found->second) != rule.roles.end();
}

bool RequestAccess::may_answer(const crypto::NodeId& host, std::string_view topic) {
    refresh();
    return api::is_service_topic(topic) || api::is_daemon_topic(topic) ||
           std::ranges::all_of(rules_, [&](const Rule& rule) {
               return !glob_matches(rule.pattern, topic) || meets(host, rule);
           });
}

std::optional<ApiError> RequestAccess::refuse(const Texts& patterns) {
    refresh();
    for (const Rule& rule : rules_)
        for (const std::string& pattern : patterns)
            if (config::glob_covers(rule.pattern, pattern) && !api::is_service_topic(pattern) &&
                !meets(node_.identity().id, rule))
                return ApiError{"no_role", "this host may not answer " + pattern + ": " +
                                               answer_acl_text(rule) +
                                               ". `hearsay clients` shows who calls it"};
    return std::nullopt;
}

void RequestAccess::warn_of_missed(const Texts& patterns, Texts& warnings) {
    refresh();
    for (const Rule& rule : rules_) {
        const auto overlaps = [&](const std::string& pattern) {
            return globs_overlap(rule.pattern, pattern) && !api::is_service_topic(pattern);
        };
        if (std::ranges::any_of(patterns, overlaps) && !meets(node_.identity().id, rule))
            warnings.push_back(rule.pattern + " is left out: " + answer_acl_text(rule));
    }
}

}  // namespace hearsay::host
