#include "base/insist.h"
#include "crypto/keeping.h"
#include "daemon/gossip/statements/keeping.h"

// What a person decides where the network is kept, and what the keeper's daemon lists by itself.
namespace hearsay::gossip {

// As the one that it joined with: add() takes no admission without its invitation.
bool Keeping::is_passing(const Decision& admission) const {
    return decisions_.find(About::invitation, subject_of(invitation_of(admission)))
        ->says.is_passing;
}

void Keeping::set_keeper(const crypto::Signer& keeper, Now now) {
    signer_ = &keeper;
    adopt(keeper.id(), now);
    look_at_ = now.monotonic;
}

// So that the others can name who decides.
void Keeping::tell_who_keeps(Now now) {
    if (decisions_.find(About::keeper, subject_of(core_.self_id)) != nullptr) return;
    Decision here;
    here.about = About::keeper;
    here.subject = subject_of(core_.self_id);
    here.name = core_.self.name;
    here.decided_ms = now.wall.ms;
    sign({here}, now);
}

SeenHost Keeping::seen(const crypto::NodeId& host) const {
    const auto known = seen_.find(host);
    SeenHost result{host, {}, known == seen_.end() ? 0 : known->second.since_ms};
    if (host == core_.self_id) result.name = core_.self.name;
    const Member* member = membership_.find(host);
    if (member != nullptr) result.name = member->presence().name;
    if (!result.name.empty()) return result;
    if (known != seen_.end()) result.name = known->second.name;
    const SignedDecision* decided = decisions_.admission_of(host);
    if (result.name.empty() && decided != nullptr) result.name = decided->says.name;
    return result;
}

// Once the network is closed, who is here may have been let in by nobody: but an invitation may
// have, and it is going to end.
std::vector<SeenHost> Keeping::belonging() const {
    std::vector<SeenHost> hosts;
    if (!decisions_.is_closed()) {
        hosts.push_back(seen(core_.self_id));
        for (const auto& [id, host] : seen_)
            if (id != core_.self_id) hosts.push_back(seen(id));
    }
    decisions_.for_each(About::admission, [&](const SignedDecision& admission) {
        const crypto::NodeId host = key_of(admission.says);
        const Member* member = membership_.find(host);
        const bool is_here = member != nullptr && !member->is_gone();
        if (!is_passing(admission.says) || is_here)
            hosts.push_back({host, admission.says.name, admission.says.decided_ms});
    });
    return hosts;
}

std::optional<DecidingError> Keeping::decide(const Order& order, Now now) {
    INSIST(signer_ != nullptr);
    look_who_has_come(now);
    const Deciding deciding(decisions_, belonging(), now.wall.ms);
    const auto decided = std::visit(
        [&]<typename Kind>(const Kind& what) {
            if constexpr (std::is_same_v<Kind, BanHost>)
                return deciding.ban(seen(what.host));
            else if constexpr (std::is_same_v<Kind, AcceptHost>)
                return deciding.accept(seen(what.host));
            else if constexpr (std::is_same_v<Kind, SetRole>)
                return deciding.set_role(seen(what.host), what.role, what.has_it);
            else if constexpr (std::is_same_v<Kind, LimitTopics>)
                return deciding.set_topics(what);
            else
                return deciding.invite(what);
        },
        order);
    if (!decided) return decided.error();
    sign(*decided, now);
    return std::nullopt;
}

void Keeping::sign(const std::vector<Decision>& decided, Now now) {
    for (const Decision& decision : decided)
        take(SignedDecision::make(decision, *signer_, core_.network.id), 0, now);
}

// In an open network everybody who was ever here stays in when it is closed, also who is away then.
// In a closed one whoever has come by an invitation is listed, so that it can end.
void Keeping::look_who_has_come(Now now) {
    look_at_ = now.monotonic + kLookAgain;
    tell_who_keeps(now);
    if (decisions_.is_closed()) {
        std::vector<SeenHost> admitted;
        decisions_.for_each(About::admission, [&](const SignedDecision& admission) {
            if (!is_passing(admission.says))
                admitted.push_back(
                    {key_of(admission.says), admission.says.name, admission.says.decided_ms});
        });
        sign(Deciding(decisions_, std::move(admitted), now.wall.ms).list_seen(), now);
        return;
    }
    for (const auto& [id, member] : membership_.all()) {
        if (seen_.contains(id) || member.spoken == nullptr) continue;
        if (seen_.size() >= Decisions::kHostsInMax) return;
        seen_[id] = {member.presence().name, now.wall.ms};
        save_at_ = save_at_.value_or(now.monotonic + kSavePause);
    }
}

}  // namespace hearsay::gossip
