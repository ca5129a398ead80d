#include "daemon/gossip/statements/access/deciding.h"

#include <algorithm>
#include <iterator>
#include <optional>

#include "config/text/typed.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

// Of Decisions::kHostsKept the last 1,024 are for keepers that are apart, those before for bans.
constexpr std::size_t kDecidedMax = Decisions::kHostsKept - 1024;
constexpr std::size_t kListedMax = kDecidedMax - 1024;
// Beyond it a role is decided by the list alone, so that each host has room for one.
constexpr std::size_t kRoleChangesMax = Decisions::kHostsKept - 2 * Decisions::kHostsInMax;

static_assert(kAdmittedMax == Decisions::kHostsInMax && kRulesMax == Decisions::kTopicsMax);

}  // namespace

std::optional<Refusal> put_in_order(std::vector<std::string>& roles) {
    std::sort(roles.begin(), roles.end());
    roles.erase(std::unique(roles.begin(), roles.end()), roles.end());
    if (!std::all_of(roles.begin(), roles.end(), is_valid_role)) return refusals::kBadRole;
    if (roles.size() > kRolesMax) return refusals::kTooManyRoles;
    return std::nullopt;
}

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
    std::size_t hosts = decisions_.count(About::host);
    for (const Decision& decision : decisions)
        if (decision.about == About::host &&
            decisions_.find(About::host, decision.subject) == nullptr)
            ++hosts;
    Decision closing = about(About::closing, "network");
    closing.limit = hosts;
    decisions.push_back(std::move(closing));
}

Decision Deciding::end_of(const Decision& invitation) const {
    Decision end = about(About::invitation, invitation.subject);
    end.is_out = true;
    // The flag says that `roles` are those of its hosts that nobody has listed.
    end.is_passing = true;
    if (invitation.is_passing) end.roles = invitation.roles;
    end.decided_ms = std::max(now_ms_, invitation.decided_ms);
    return end;
}

std::size_t Deciding::count_in() const {
    std::size_t count = 0;
    decisions_.for_each(About::host,
                        [&](const SignedDecision& known) { count += known.says.is_out ? 0U : 1U; });
    return count;
}

std::string Deciding::name_to_sign(const SeenHost& host) const {
    const std::string_view listed = decisions_.listed_name(host.id);
    return listed.empty() ? host.name : std::string(listed);
}

std::vector<crypto::NodeId> Deciding::owners_of(const std::string& name) const {
    std::vector<crypto::NodeId> owners;
    if (name.empty()) return owners;
    const auto names = decisions_.confirmed_names();
    const auto [first, last] = names.equal_range(config::small_letters(name));
    std::transform(first, last, std::back_inserter(owners),
                   [](const auto& each) { return each.second; });
    return owners;
}

// The same decisions without the name. Else it would return there when its new owner is banned.
void Deciding::take_name_from(const crypto::NodeId& host, std::vector<Decision>& decisions) const {
    for (const About kind : {About::host, About::roles}) {
        const SignedDecision* const known = decisions_.find(kind, subject_of(host));
        if (known == nullptr || known->says.number == 0 || known->says.name.empty()) continue;
        Decision next = kind == About::roles ? same_roles(host) : about(kind, subject_of(host));
        next.name.clear();
        next.decided_ms = known->says.decided_ms;
        decisions.push_back(std::move(next));
    }
}

Decision Deciding::same_roles(const crypto::NodeId& host) const {
    Decision list = about(About::roles, subject_of(host));
    decisions_.about_roles(list.subject).fill_list(list, decisions_.roles_of(host));
    return list;
}

// A role confirms the name that the person sees, unless that is another host's.
std::string Deciding::name_to_confirm(const SeenHost& host, bool gets_role) const {
    if (const Decision* const confirmed = decisions_.confirmation_of(host.id))
        return confirmed->name;
    return gets_role && owners_of(host.name).empty() ? host.name : "";
}

bool Deciding::has_room(About about, const crypto::NodeId& host, std::size_t most) const {
    return decisions_.count(about) < most || decisions_.find(about, subject_of(host)) != nullptr;
}

std::vector<const SeenHost*> Deciding::fitting_hosts() const {
    const std::size_t fullest =
        std::max(decisions_.count(About::host), decisions_.count(About::roles));
    const std::size_t in = count_in();
    std::vector<const SeenHost*> hosts;
    for (const SeenHost& host : seen_)
        if (decisions_.find(About::host, subject_of(host.id)) == nullptr &&
            fullest + hosts.size() < kListedMax &&
            (host.is_here || in + hosts.size() < Decisions::kHostsInMax))
            hosts.push_back(&host);
    return hosts;
}

std::vector<Decision> Deciding::list_seen() const {
    std::vector<Decision> listed;
    for (const SeenHost* const fitting : fitting_hosts()) {
        const SeenHost& host = *fitting;
        Decision decision = about(About::host, subject_of(host.id));
        decision.number = 0;
        decision.name = name_to_sign(host);
        if (host.since_ms != 0) decision.decided_ms = host.since_ms;
        listed.push_back(std::move(decision));
        list_roles(host, listed);
    }
    return listed;
}

void Deciding::list_roles(const SeenHost& host, std::vector<Decision>& decisions) const {
    if (decisions_.find(About::roles, subject_of(host.id)) != nullptr) return;
    const std::vector<std::string>& roles = decisions_.roles_of(host.id);
    if (roles.empty()) return;
    Decision decision = about(About::roles, subject_of(host.id));
    decision.number = 0;
    decision.name = name_to_sign(host);
    decision.roles = roles;
    decisions.push_back(std::move(decision));
}

Deciding::Result Deciding::ban(const SeenHost& host) const {
    const SignedDecision* known = decisions_.find(About::host, subject_of(host.id));
    if (known != nullptr && known->says.is_out) return std::vector<Decision>{};
    if (!has_room(About::host, host.id, kDecidedMax)) return refusals::kListFull;
    std::vector<Decision> decisions = list_seen();
    std::erase_if(decisions, [&](const Decision& listed) {
        return listed.about == About::host && listed.subject == subject_of(host.id);
    });
    Decision out = about(About::host, subject_of(host.id));
    out.is_out = true;
    out.name = host.name;
    decisions.insert(decisions.begin(), std::move(out));  // it is what hurries
    close(decisions);
    decisions_.for_each(About::invitation, [&](const SignedDecision& each) {
        if (!each.says.is_out) decisions.push_back(end_of(each.says));
    });
    return decisions;
}

Deciding::Result Deciding::accept(const SeenHost& host) const {
    const SignedDecision* known = decisions_.find(About::host, subject_of(host.id));
    const bool is_listed = known != nullptr && !known->says.is_out;
    const std::vector<crypto::NodeId> owners = owners_of(host.name);
    const bool has_name = is_listed && known->says.number > 0 && known->says.name == host.name &&
                          owners == std::vector{host.id};
    if (is_listed && (has_name || host.name.empty())) return std::vector<Decision>{};
    if (!is_listed && !host.is_here && count_in() >= Decisions::kHostsInMax)
        return refusals::kTooManyHosts;
    if (!has_room(About::host, host.id, kListedMax)) return refusals::kListFull;
    std::vector<Decision> decisions = admit(host);
    for (const crypto::NodeId& owner : owners)
        if (owner != host.id) take_name_from(owner, decisions);
    return decisions;
}

std::vector<Decision> Deciding::admit(const SeenHost& host) const {
    std::vector<Decision> decisions{about(About::host, subject_of(host.id))};
    decisions.front().name = host.name;
    list_roles(host, decisions);
    return decisions;
}

std::vector<Decision> Deciding::list_and_close() const {
    std::vector<Decision> decisions = list_seen();
    close(decisions);
    return decisions;
}

bool Deciding::is_replaced(const Decision& invitation, const std::string& name) const {
    const bool has_expired = invitation.limit != 0 && invitation.limit <= now_ms_;
    return !invitation.is_out && (invitation.name == name || has_expired);
}

// A host that is not listed is out when its invitation ends. The passing hosts of the invitations
// that stay open stay unlisted.
Deciding::Result Deciding::replace_invitations(const std::string& name) const {
    std::vector<SeenHost> unlisted = seen_;
    std::erase_if(unlisted, [&](const SeenHost& host) {
        const SignedDecision* const admission = decisions_.admission_of(host.id);
        if (admission == nullptr) return false;
        if (admission->says.about == About::host) return true;
        const std::string invitation = subject_of(invitation_of(admission->says));
        return !is_replaced(decisions_.find(About::invitation, invitation)->says, name);
    });
    const Deciding listing(decisions_, unlisted, now_ms_);
    if (unlisted.size() > listing.fitting_hosts().size())
        return count_in() + unlisted.size() > Decisions::kHostsInMax ? refusals::kTooManyHosts
                                                                     : refusals::kListFull;
    std::vector<Decision> decisions = listing.list_and_close();
    decisions_.for_each(About::invitation, [&](const SignedDecision& known) {
        if (is_replaced(known.says, name)) decisions.push_back(end_of(known.says));
    });
    return decisions;
}

Deciding::Result Deciding::end_invitation(const std::string& name) const {
    bool is_open = false;
    decisions_.for_each(About::invitation, [&](const SignedDecision& known) {
        is_open |= !known.says.is_out && known.says.name == name;
    });
    if (!is_open) return refusals::kNoSuchInvitation;
    return replace_invitations(name);
}

Deciding::Result Deciding::invite(const Invite& invitation) const {
    std::vector<std::string> roles = invitation.roles;
    if (const auto problem = put_in_order(roles)) return *problem;
    // Every host forgets the oldest invitation of a full table, even an open one.
    const Decision* oldest = nullptr;
    decisions_.for_each(About::invitation, [&](const SignedDecision& known) {
        if (is_replaced(known.says, invitation.name)) return;  // its end gets today's date
        if (oldest == nullptr || known.says.decided_ms < oldest->decided_ms) oldest = &known.says;
    });
    if (decisions_.count(About::invitation) >= Decisions::kInvitationsKept && oldest != nullptr &&
        !oldest->is_out)
        return refusals::kInvitationTooOld;
    const Result ends = replace_invitations(invitation.name);
    if (!ends) return ends.error();
    std::vector<Decision> decisions = *ends;
    Decision open = about(About::invitation, subject_of(invitation.invitation));
    open.name = invitation.name;
    open.roles = std::move(roles);
    open.decided_ms = std::max(now_ms_, invitation.made_ms);
    open.limit = invitation.until_ms;
    open.is_passing = invitation.is_passing;
    decisions.push_back(std::move(open));
    return decisions;
}

// To take a role that is not had is a change all the same: another keeper may be giving it.
Deciding::Result Deciding::set_role(const SeenHost& host, const std::string& role, bool has_it,
                                    const crypto::NodeId& keeping_host) const {
    std::vector<Decision> decisions;
    std::vector<std::string> roles = decisions_.roles_of(host.id);
    const bool had_it = std::erase(roles, role) > 0;
    if (has_it && had_it && decisions_.confirmation_of(host.id) == nullptr) {
        Decision list = same_roles(host.id);  // as those of an invitation
        list.name = name_to_confirm(host, true);
        if (!list.name.empty()) decisions.push_back(std::move(list));
    }
    if (has_it ? had_it : !is_valid_role(role)) return decisions;
    if (has_it) {
        roles.push_back(role);
        if (const auto problem = put_in_order(roles)) return *problem;
    }
    if (!has_room(About::roles, host.id, has_it ? kListedMax : kDecidedMax))
        return refusals::kListFull;
    const HostRoles decided = decisions_.about_roles(subject_of(host.id));
    Decision list = about(About::roles, subject_of(host.id));
    list.name = name_to_confirm(host, has_it);
    decided.fill_list(list, std::move(roles));
    const bool is_news = had_it != has_it;
    Decision change = decided.make_change(host.id, role, has_it, keeping_host,
                                          is_news ? list.number : list.number - 1);
    if (decisions_.count(About::roles) < kRoleChangesMax ||
        decisions_.find(About::roles, change.subject) != nullptr)
        decisions.push_back(std::move(change));
    else
        list.limit = 0;  // it replaces the changes
    if (is_news) decisions.push_back(std::move(list));
    return decisions;
}

std::vector<Decision> Deciding::merge_roles() const {
    std::vector<Decision> lists;
    decisions_.for_each(About::roles, [&](const SignedDecision& known) {
        if (HostRoles::is_change(known.says) || known.says.is_out) return;
        const std::vector<std::string>& held = decisions_.roles_of(key_of(known.says));
        if (held == known.says.roles) return;
        Decision list = about(About::roles, known.says.subject);
        list.is_merged = true;
        if (known.says.number == 0) list.name.clear();  // nobody has confirmed it
        decisions_.about_roles(list.subject).fill_list(list, held);
        if (list.roles != known.says.roles) lists.push_back(std::move(list));
    });
    return lists;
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
    // Above all rules, so above one about this pattern that is forgotten here and not elsewhere.
    decisions_.for_each(About::topics, [&](const SignedDecision& each) {
        decision.number = std::max(decision.number, each.says.number + 1);
    });
    decision.is_out = roles.empty();
    decision.roles = std::move(roles);
    return std::vector<Decision>{std::move(decision)};
}

}  // namespace hearsay::gossip
