#include "daemon/gossip/statements/access/revision.h"

#include <algorithm>
#include <set>

namespace hearsay::gossip {
namespace {

// What takes rights away comes before what gives them. But a role that no ACL names is granted
// first and revoked last, so that a host that keeps a right under another role never lacks it.
enum class RevisionPhase : std::uint8_t {
    confirm_name,
    ban,
    grant_unused_role,
    revoke_role,
    set_acl,
    grant_role,
    remove_acl,
    revoke_unused_role,
    admit,
};

using RolesByPattern = std::map<std::string, std::vector<std::string>>;

RolesByPattern acls_in(const Decisions& decisions) {
    RolesByPattern acls;
    decisions.for_each(About::topics, [&](const SignedDecision& each) {
        if (!each.says.is_out) acls[each.says.subject] = each.says.roles;
    });
    return acls;
}

std::set<std::string> roles_named_by(const RolesByPattern& acls) {
    std::set<std::string> roles;
    for (const auto& [pattern, listed] : acls) roles.insert(listed.begin(), listed.end());
    return roles;
}

}  // namespace

std::optional<Refusal> refuse_revision(const Revision& revision, const Decisions& decisions,
                                       const crypto::NodeId& self) {
    if (std::ranges::count(revision.bans, self) > 0) return refusals::kOwnBan;
    std::set<crypto::NodeId> hosts;
    decisions.for_each(About::host, [&](const SignedDecision& each) {
        if (!each.says.is_out) hosts.insert(key_of(each.says));
    });
    const std::size_t hosts_max = std::max(hosts.size(), kAdmittedMax);
    if (revision.closes) hosts.insert(self);
    for (const Revision::Host& host : revision.hosts)
        if (host.name) hosts.insert(host.id);
    if (hosts.size() > hosts_max) return refusals::kTooManyHosts;

    RolesByPattern acls = acls_in(decisions);
    const std::size_t acls_max = std::max(acls.size(), kRulesMax);
    for (const LimitTopics& rule : revision.rules)
        if (!rule.roles.empty()) acls[rule.pattern] = rule.roles;
    if (acls.size() > acls_max) return refusals::kTooManyRules;
    return std::nullopt;
}

std::vector<RevisionStep> steps_of(const Revision& revision, const Decisions& decisions) {
    using enum RevisionPhase;
    std::multimap<RevisionPhase, RevisionStep> steps;
    for (const crypto::NodeId& host : revision.bans) steps.emplace(ban, BanHost{host});
    RolesByPattern acls = acls_in(decisions);
    const std::set<std::string> used_before = roles_named_by(acls);
    for (const LimitTopics& rule : revision.rules) {
        steps.emplace(rule.roles.empty() ? remove_acl : set_acl, rule);
        acls[rule.pattern] = rule.roles;
    }
    const std::set<std::string> used_after = roles_named_by(acls);

    for (const Revision::Host& host : revision.hosts) {
        const bool is_in = decisions.standing_of(host.id) == Standing::in;
        if (host.name) steps.emplace(is_in ? confirm_name : admit, AcceptHost{host.id, host.name});
        const std::vector<std::string>& held = decisions.roles_of(host.id);
        std::vector<std::string> granted;
        std::ranges::set_difference(host.roles, held, std::back_inserter(granted));
        const bool has_room = held.size() + granted.size() <= kRolesMax;
        for (const std::string& role : granted)
            steps.emplace(has_room && !used_before.contains(role) ? grant_unused_role : grant_role,
                          SetRole{host.id, role, true});
        for (const std::string& role : held) {
            if (std::ranges::count(host.roles, role) > 0) continue;
            steps.emplace(has_room && !used_after.contains(role) ? revoke_unused_role : revoke_role,
                          SetRole{host.id, role, false});
        }
    }
    std::vector<RevisionStep> ordered;
    ordered.reserve(steps.size());
    for (auto& [phase, step] : steps) ordered.push_back(std::move(step));
    return ordered;
}

}  // namespace hearsay::gossip
