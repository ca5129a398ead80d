#include "daemon/gossip/statements/deciding.h"

#include <algorithm>
#include <optional>

#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

std::optional<Refusal> put_in_order(std::vector<std::string>& roles) {
    std::sort(roles.begin(), roles.end());
    roles.erase(std::unique(roles.begin(), roles.end()), roles.end());
    if (!std::all_of(roles.begin(), roles.end(), is_valid_role)) return refusals::kBadRole;
    if (roles.size() > kRolesMax) return refusals::kTooManyRoles;
    return std::nullopt;
}

}  // namespace

// The next one about that subject: above whatever was decided.
Decision Deciding::about(About about, std::string subject) const {
    Decision decision;
    decision.about = about;
    decision.number = 1;
    decision.decided_ms = now_ms_;
    if (const SignedDecision* known = decisions_.find(about, subject)) {
        decision.number = std::max(known->says.number, known->says.number + 1);  // UINT64_MAX stays
        decision.name = known->says.name;
    }
    decision.subject = std::move(subject);
    return decision;
}

void Deciding::close(std::vector<Decision>& decisions) const {
    if (decisions_.is_closed()) return;
    std::size_t hosts = 0;
    decisions_.for_each(About::host, [&](const SignedDecision&) { ++hosts; });
    for (const Decision& decision : decisions)
        if (decision.about == About::host &&
            decisions_.find(About::host, decision.subject) == nullptr)
            ++hosts;
    Decision closing = about(About::closing, "network");
    closing.limit = hosts;
    decisions.push_back(std::move(closing));
}

void Deciding::end_invitations(std::vector<Decision>& decisions) const {
    decisions_.for_each(About::invitation, [&](const SignedDecision& known) {
        if (known.says.is_out) return;
        Decision end = about(About::invitation, known.says.subject);
        end.is_out = true;
        decisions.push_back(std::move(end));
    });
}

std::size_t Deciding::count_in() const {
    std::size_t count = 0;
    decisions_.for_each(About::host,
                        [&](const SignedDecision& known) { count += known.says.is_out ? 0U : 1U; });
    return count;
}

std::vector<Decision> Deciding::list_seen() const {
    std::vector<Decision> listed;
    std::size_t room = Decisions::kHostsInMax - std::min(Decisions::kHostsInMax, count_in());
    for (const SeenHost& host : seen_) {
        if (decisions_.find(About::host, subject_of(host.id)) != nullptr || room == 0) continue;
        Decision decision = about(About::host, subject_of(host.id));
        decision.number = 0;
        decision.name = host.name;
        if (host.since_ms != 0) decision.decided_ms = host.since_ms;
        listed.push_back(std::move(decision));
        list_roles(host, listed);
        --room;
    }
    return listed;
}

void Deciding::list_roles(const SeenHost& host, std::vector<Decision>& decisions) const {
    if (decisions_.find(About::roles, subject_of(host.id)) != nullptr) return;
    const std::vector<std::string>& roles = decisions_.roles_of(host.id);
    if (roles.empty()) return;
    Decision decision = about(About::roles, subject_of(host.id));
    decision.number = 0;
    decision.name = host.name;
    decision.roles = roles;
    decisions.push_back(std::move(decision));
}

Deciding::Result Deciding::ban(const SeenHost& host) const {
    const SignedDecision* known = decisions_.find(About::host, subject_of(host.id));
    if (known != nullptr && known->says.is_out) return std::vector<Decision>{};
    std::vector<Decision> decisions = list_seen();
    std::erase_if(decisions, [&](const Decision& listed) {
        return listed.about == About::host && listed.subject == subject_of(host.id);
    });
    Decision out = about(About::host, subject_of(host.id));
    out.is_out = true;
    out.name = host.name;
    decisions.insert(decisions.begin(), std::move(out));  // it is what hurries
    close(decisions);
    end_invitations(decisions);
    return decisions;
}

Deciding::Result Deciding::accept(const SeenHost& host) const {
    if (!decisions_.is_closed()) return std::vector<Decision>{};
    const SignedDecision* known = decisions_.find(About::host, subject_of(host.id));
    if (known != nullptr && !known->says.is_out) return std::vector<Decision>{};
    if (count_in() >= Decisions::kHostsInMax) return refusals::kTooManyHosts;
    Decision in = about(About::host, subject_of(host.id));
    in.name = host.name;
    return std::vector<Decision>{std::move(in)};
}

Deciding::Result Deciding::invite(const Invite& invitation) const {
    std::vector<std::string> roles = invitation.roles;
    if (const auto problem = put_in_order(roles)) return *problem;
    std::vector<Decision> decisions = list_seen();
    close(decisions);
    end_invitations(decisions);
    Decision open = about(About::invitation, subject_of(invitation.invitation));
    open.roles = std::move(roles);
    open.limit = invitation.until_ms;
    open.is_passing = invitation.is_passing;
    decisions.push_back(std::move(open));
    return decisions;
}

Deciding::Result Deciding::set_role(const SeenHost& host, const std::string& role,
                                    bool has_it) const {
    std::vector<std::string> roles = decisions_.roles_of(host.id);
    std::erase(roles, role);
    if (has_it) roles.push_back(role);
    if (const auto problem = put_in_order(roles)) return *problem;
    if (decisions_.roles_of(host.id) == roles) return std::vector<Decision>{};
    Decision decision = about(About::roles, subject_of(host.id));
    decision.name = host.name;
    decision.roles = std::move(roles);
    return std::vector<Decision>{std::move(decision)};
}

Deciding::Result Deciding::set_topics(const LimitTopics& rule) const {
    std::vector<std::string> roles = rule.roles;
    if (const auto problem = put_in_order(roles)) return *problem;
    if (!wire::is_valid_topic(rule.pattern)) return refusals::kBadTopic;
    const SignedDecision* known = decisions_.find(About::topics, rule.pattern);
    const bool is_lifted = known == nullptr || known->says.is_out;
    if (is_lifted ? roles.empty() : known->says.roles == roles) return std::vector<Decision>{};
    std::size_t count = 0;
    decisions_.for_each(About::topics,
                        [&](const SignedDecision& each) { count += each.says.is_out ? 0U : 1U; });
    if (is_lifted && count >= Decisions::kTopicsMax) return refusals::kTooManyRules;
    Decision decision = about(About::topics, rule.pattern);
    decision.is_out = roles.empty();
    decision.roles = std::move(roles);
    return std::vector<Decision>{std::move(decision)};
}

}  // namespace hearsay::gossip
