#include "config/text/acl.h"

#include <algorithm>

#include "config/text/glob.h"
#include "config/text/pattern_doubt.h"

namespace hearsay::config {

std::string acl_subject(const RoleLimit& limit) {
    return std::string(kAclLimitPrefix).append(limit.role).append("/").append(limit.pattern);
}

std::optional<RoleLimit> role_limit_in(std::string_view subject) {
    if (!subject.starts_with(kAclLimitPrefix)) return std::nullopt;
    subject.remove_prefix(kAclLimitPrefix.size());
    const std::size_t slash = subject.find('/');
    if (slash == subject.npos) return std::nullopt;
    return RoleLimit{subject.substr(0, slash), subject.substr(slash + 1)};
}

std::optional<std::string_view> answered_pattern_in(std::string_view subject) {
    if (!subject.starts_with(kAclAnswerPrefix)) return std::nullopt;
    return subject.substr(kAclAnswerPrefix.size());
}

void TopicDemands::add(std::string_view subject, const std::vector<std::string>& roles,
                       std::string_view topic) {
    // A reply has no topic. It counts only at a host that has asked its sender, and the request
    // has passed the ACLs.
    if (roles.empty() || topic.empty()) return;
    if (const auto limit = role_limit_in(subject)) {
        restricted_.push_back(limit->role);
        if (glob_matches(limit->pattern, topic) || topic == kAclRespondersKey)
            permitted_.push_back(limit->role);
    } else if (rule_covers(subject, topic)) {
        needed_.push_back(&roles);
    }
}

bool TopicDemands::are_met_by(std::span<const std::string> roles) const {
    const auto has_one_of = [&](const auto& listed) {
        return std::ranges::any_of(
            roles, [&](const std::string& role) { return std::ranges::count(listed, role) > 0; });
    };
    return std::ranges::all_of(needed_, [&](const auto* listed) { return has_one_of(*listed); }) &&
           (!has_one_of(restricted_) || has_one_of(permitted_));
}

std::size_t TopicDemands::hash() const {
    std::string text;
    for (const std::vector<std::string>* const roles : needed_) {
        for (const std::string& role : *roles) text += role + ' ';
        text += ';';
    }
    for (const std::string_view role : permitted_) text.append(role).append("+");
    return std::hash<std::string>{}(text);
}

}  // namespace hearsay::config
