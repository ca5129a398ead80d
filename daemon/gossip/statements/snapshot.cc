#include <set>

#include "crypto/keeping.h"
#include "daemon/gossip/statements/keeping.h"

// What people are told of it.
namespace hearsay::gossip {

Bytes make_pass(const crypto::Signer& invitation, const crypto::NetworkId& network,
                const crypto::NodeId& host, const std::string& name, std::uint64_t now_ms) {
    Decision pass;
    pass.about = About::admission;
    pass.subject = subject_of_admission(host, invitation.id());
    pass.name = name;
    pass.decided_ms = now_ms;
    return SignedDecision::make(pass, invitation, network).encode();
}

namespace {

DecidedBy by_whom(const SignedDecision* decided) {
    if (decided == nullptr) return DecidedBy::nobody;
    if (decided->says.about == About::admission) return DecidedBy::invitation;
    return decided->says.number == 0 ? DecidedBy::keeper : DecidedBy::person;
}

bool obeys_keeper(const Member& member) {
    return member.spoken == nullptr || (member.spoken->header.flags & wire::kFlagObeysKeeper) != 0;
}

}  // namespace

// A host that was not let in is shown that the network is closed, and no more.
Standing Keeping::own_standing() const {
    const Standing standing = decisions_.standing_of(core_.self_id);
    const bool is_shut_out = standing == Standing::in &&
                             decisions_.find(About::closing, "network") != nullptr &&
                             decisions_.admission_of(core_.self_id) == nullptr;
    return is_shut_out ? Standing::waiting : standing;
}

// Who was put out or forgotten; and once it has gone, who came with a passing invitation.
bool Keeping::is_hidden(const Member& member) const {
    if (member.is_forgotten) return true;
    if (decisions_.limits_nobody()) return false;
    const SignedDecision* decided = decisions_.admission_of(member.id);
    if (decided == nullptr) return false;
    if (decided->says.about != About::admission) return decided->says.is_out;
    return member.is_gone() && is_passing(decided->says);
}

KeepingSnapshot::Host Keeping::describe(const crypto::NodeId& id) const {
    const SignedDecision* decided = decisions_.admission_of(id);
    const SeenHost known = seen(id);
    KeepingSnapshot::Host host;
    host.id = id;
    host.name = known.name;
    host.standing = id == core_.self_id ? own_standing() : decisions_.standing_of(id);
    host.by = by_whom(decided);
    host.since_ms = decided != nullptr ? decided->says.decided_ms : known.since_ms;
    host.roles = decisions_.roles_of(id);
    const Member* member = membership_.find(id);
    host.is_keeper = decisions_.find(About::keeper, subject_of(id)) != nullptr;
    host.is_here = id == core_.self_id || (member != nullptr && !member->is_gone());
    host.is_too_old = member != nullptr && !obeys_keeper(*member);
    return host;
}

KeepingSnapshot Keeping::snapshot() const {
    KeepingSnapshot result;
    result.keeper = keeper_;
    result.is_proven = keeper_ && crypto::kept_network_id(*keeper_) == core_.network.id;
    result.is_keeper = is_keeper();
    result.is_closed = decisions_.find(About::closing, "network") != nullptr;
    result.own = own_standing();
    result.refused_topic = refused_topic_;
    std::set<crypto::NodeId> hosts{core_.self_id};
    for (const auto& [id, host] : seen_) hosts.insert(id);
    for (const auto& [id, member] : membership_.all())
        if (!is_hidden(member)) hosts.insert(id);
    decisions_.for_each([&](const SignedDecision& decision) {
        const Decision& says = decision.says;
        if (says.about == About::host || (says.about == About::admission && !is_passing(says)))
            hosts.insert(key_of(says));
        if (says.about == About::topics && !says.is_out)
            result.rules.push_back({says.subject, says.roles});
        if (says.about == About::invitation && !says.is_out)
            result.invitations.push_back(
                {key_of(says), says.roles, says.decided_ms, says.limit, says.is_passing});
    });
    for (const crypto::NodeId& id : hosts) result.hosts.push_back(describe(id));
    std::stable_sort(result.hosts.begin(), result.hosts.end(),
                     [](const auto& a, const auto& b) { return a.name < b.name; });
    for (const auto& [keeper, by] : claims_) result.claims.push_back({keeper, by});
    return result;
}

}  // namespace hearsay::gossip
