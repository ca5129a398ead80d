#include "daemon/gossip/statements/membership/accusations.h"

#include <algorithm>

#include "base/insist.h"
#include "daemon/gossip/statements/membership/own_presence.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

}  // namespace

Accusations::Accusations(Core& core, Members& members, Publications& publications)
    : core_(core), members_(members), publications_(publications), accusers_(core.hash_key) {}

bool Accusations::is_credible(const crypto::NodeId& accuser, Instant now) {
    if (!members_.contains(accuser)) return false;
    if (accusers_.note(accuser, now)) core_.count(Counter::accusers_doubted);
    return accusers_.is_believed(accuser, now);
}

void Accusations::accept(Member& member, const Suspect& suspect, const crypto::NodeId& accuser,
                         std::size_t alive, Instant now) {
    if (is_newer(member.epoch, member.version, suspect.epoch, suspect.version)) return;
    note_accused_version(member, suspect);
    if (member.is_gone()) return;
    add(member, accuser, now);
    // We hear the accused ourselves: nobody needs to tell us.
    if (!is_heard(member, now)) act_on(member, alive, now);
}

bool Accusations::is_superfluous(const Member& member, const Suspect& suspect) const {
    if (failing_.size() <= kManySuspects || !member.is_accused()) return false;
    // Of a state that we do not know yet nobody may have heard.
    if (is_newer(suspect.epoch, suspect.version, member.epoch, member.version)) return false;
    // We have passed on what others say; what we say ourselves may still wait for its turn.
    return !is_accused_by_us(member) || member.suspicion->accusations.size() > 1;
}

void Accusations::note_accused_version(Member& member, const Suspect& suspect) {
    const bool is_ahead = suspect.epoch == member.epoch && suspect.version > member.version &&
                          suspect.version - member.version <= OwnPresence::kVersionsAheadMax;
    if (!is_ahead) return;
    std::uint64_t& newest = against(member).version;
    newest = std::max(newest, suspect.version);
}

bool Accusations::does_refute(const Member& member, const Record& presence) {
    return member.suspicion == nullptr || member.epoch != presence.epoch() ||
           member.suspicion->version < presence.version();
}

Suspicion& Accusations::against(Member& member) {
    if (member.suspicion == nullptr) member.suspicion = std::make_unique<Suspicion>();
    return *member.suspicion;
}

void Accusations::set_fail_at(Member& member, std::optional<Instant> at) {
    if (!at && member.suspicion == nullptr) return;
    std::optional<Instant>& known = against(member).fail_at;
    if (known) failing_.erase({*known, member.id});
    if (at) failing_.emplace(*at, member.id);
    known = at;
}

void Accusations::plan_recheck(Member& member, Instant from) {
    std::optional<Instant>& at = against(member).recheck_at;
    if (at && *at <= from + 3 * kRecheckAfter) return;
    cancel_recheck(member);
    at = from + core_.random.between(kRecheckAfter, 3 * kRecheckAfter);
    rechecks_.emplace(*at, member.id);
}

void Accusations::cancel_recheck(Member& member) {
    if (const auto at = std::exchange(member.suspicion->recheck_at, std::nullopt))
        rechecks_.erase({*at, member.id});
}

const Member* Accusations::take_recheck(Instant now) {
    if (rechecks_.empty() || rechecks_.begin()->first > now) return nullptr;
    Member& member = members_.at(rechecks_.begin()->second);
    cancel_recheck(member);
    return &member;
}

std::optional<Instant> Accusations::next_recheck() const {
    return rechecks_.empty() ? std::nullopt : std::optional(rechecks_.begin()->first);
}

void Accusations::add(Member& member, const crypto::NodeId& accuser, Instant now) {
    const auto is_his = [&](const Suspicion::Accusation& known) {
        return known.accuser == accuser;
    };
    auto& accusations = against(member).accusations;
    auto& refuted = member.suspicion->refuted;
    std::erase_if(refuted, [&](const Suspicion::Accusation& answered) {
        return now - answered.at >= kNotBelievedFor;
    });
    const bool is_believed =
        accuser == core_.self_id || std::none_of(refuted.begin(), refuted.end(), is_his);
    const bool is_repeat = std::any_of(accusations.begin(), accusations.end(), is_his);
    if (!is_believed) return plan_recheck(member, now);
    if (is_repeat || accusations.size() >= kAccusersMax) return;
    accusations.push_back({accuser, now});
}

void Accusations::act_on(Member& member, std::size_t alive, Instant now) {
    if (member.is_gone() || !member.is_accused()) return;
    const Suspicion& known = *member.suspicion;
    if (member.state == MemberState::alive) {
        member.become(MemberState::suspect, now);
        tell(core_, EventKind::member_suspected, member, known.accusations.front().accuser);
    }
    Duration patience = known.accusations.size() >= 2 ? kConfirmedAfter : kUnconfirmedAfter;
    if (alive == 3) patience = kConfirmedAfter;
    if (alive <= 2) patience = {};
    // Until its turn comes, the member has had no chance to answer our accusation.
    if (known.is_unpublished && known.accusations.size() == 1)
        patience += Accusers::kPause * static_cast<int>(accusing_.size());
    set_fail_at(member, std::min(known.fail_at.value_or(Instant::max()), now + patience));
}

Member* Accusations::next_failed(std::size_t alive, Instant now) {
    while (!failing_.empty() && failing_.begin()->first + core_.grace <= now) {
        Member& member = members_.at(failing_.begin()->second);
        if (!retract_doubted(member, alive, now)) return &member;
    }
    return nullptr;
}

// Takes back what was said by those who have lost their credit since. False: nothing was.
bool Accusations::retract_doubted(Member& member, std::size_t alive, Instant now) {
    const auto is_doubted = [&](const Suspicion::Accusation& known) {
        return !accusers_.is_believed(known.accuser, now);
    };
    if (std::erase_if(member.suspicion->accusations, is_doubted) == 0) return false;
    set_fail_at(member, std::nullopt);
    if (member.is_accused())
        act_on(member, alive, now);
    else
        member.become(MemberState::alive, now);
    return true;
}

void Accusations::forgive(Member& member) {
    if (member.suspicion == nullptr) return;
    member.suspicion->version = 0;
    member.suspicion->is_recheck_owed = false;
    drop(member);
}

void Accusations::drop(Member& member) {
    if (member.suspicion == nullptr) return;
    set_fail_at(member, std::nullopt);
    cancel_recheck(member);
    Suspicion& known = *member.suspicion;
    known.accusations.clear();
    known.is_unpublished = known.is_hearsay = false;
    if (known.refuted.empty() && known.accuse_again_at == Instant{} &&
        known.version <= member.version)
        member.suspicion.reset();
}

void Accusations::accept_refutation(Member& member, Instant now) {
    if (member.suspicion == nullptr) return;
    std::vector<Suspicion::Accusation>& refuted = member.suspicion->refuted;
    for (const Suspicion::Accusation& accusation : member.suspicion->accusations) {
        if (refuted.size() >= kAccusersMax) refuted.erase(refuted.begin());
        refuted.push_back({accusation.accuser, now});
    }
    const bool is_owed = member.suspicion->is_recheck_owed;
    const Instant again_at = member.suspicion->accuse_again_at;
    forgive(member);
    if (is_owed) plan_recheck(member, std::max(now, again_at));
}

void Accusations::accuse(Member& member, Silence silence, std::size_t alive, Instant now) {
    if (member.is_gone()) return;
    Suspicion& known = against(member);
    const bool is_probe = silence != Silence::link;
    const Instant again_at =
        std::max(known.accuse_again_at, is_probe ? known.probe_counts_at : Instant{});
    if (now < again_at) return plan_recheck(member, again_at);
    known.accuse_again_at = now + kAccuseAgainAfter;
    if (is_probe) known.probe_counts_at = now + kNotBelievedFor;
    known.is_recheck_owed = !is_probe;
    known.is_unpublished = true;
    add(member, core_.self_id, now);
    accusing_.push_back(member.id);
    publish(now);
    act_on(member, alive, now);
}

// Of many that have gone at once each is accused by all its neighbours, and two accusers are enough
// for everybody. So we accuse one after the other, and mostly hear of the others first.
void Accusations::publish(Instant now) {
    while (!accusing_.empty() && accuse_next_at_ <= now) {
        const auto found = members_.find(accusing_.front());
        accusing_.pop_front();
        if (found == members_.end()) continue;
        const Member& member = found->second;
        if (!is_accused_by_us(member)) continue;  // it has answered
        member.suspicion->is_unpublished = false;
        const std::size_t enough = failing_.size() > kManySuspects ? 1 : 2;
        if (member.suspicion->accusations.size() > enough) continue;  // one of them is ours
        const Suspect suspect{member.id, member.epoch, member.version};
        publications_.push_back(
            {wire::Kind::suspect, core_.epoch, ++count_, encode_suspect(suspect), true, 10'000});
        accuse_next_at_ = now + Accusers::kPause;
    }
}

std::optional<Instant> Accusations::next_deadline() const {
    std::optional<Instant> next;
    if (!failing_.empty()) next = failing_.begin()->first + core_.grace;
    if (!accusing_.empty()) next = earliest(next, accuse_next_at_);
    return next;
}

bool Accusations::is_heard(const Member& member, Instant now) const {
    return member.is_linked && now - member.heard < core_.config.link.probe_after + core_.grace;
}

bool Accusations::is_accused_by_us(const Member& member) const {
    if (member.suspicion == nullptr) return false;
    const std::vector<Suspicion::Accusation>& known = member.suspicion->accusations;
    return std::any_of(known.begin(), known.end(), [&](const Suspicion::Accusation& accusation) {
        return accusation.accuser == core_.self_id;
    });
}

void Accusations::check_invariants() const {
    std::size_t failing = 0;
    std::size_t rechecks = 0;
    for (const auto& [id, member] : members_) {
        static const Suspicion kNone;
        const Suspicion& known = member.suspicion != nullptr ? *member.suspicion : kNone;
        INSIST(known.accusations.size() <= kAccusersMax);
        INSIST(known.refuted.size() <= kAccusersMax);
        INSIST(member.state != MemberState::suspect || known.fail_at.has_value());
        INSIST(!known.fail_at || failing_.contains({*known.fail_at, id}));
        if (known.fail_at) ++failing;
        INSIST(!known.recheck_at || rechecks_.contains({*known.recheck_at, id}));
        if (known.recheck_at) ++rechecks;
    }
    INSIST(failing == failing_.size() && rechecks == rechecks_.size());
}

// ---- who is believed ----------------------------------------------------------------------------

bool Accusers::note(const crypto::NodeId& accuser, Instant now) {
    if (busy_until_.size() >= clear_at_) {
        std::erase_if(busy_until_, [&](const auto& entry) { return entry.second <= now; });
        clear_at_ = std::max<std::size_t>(64, 2 * busy_until_.size());
    }
    Instant& until = busy_until_[accuser];
    if (until - now > kAheadMax) return false;
    until = std::max(until, now) + kPause;
    if (until - now <= kAheadMax) return false;
    until = now + kAheadMax + kDoubtedFor;
    return true;
}

bool Accusers::is_believed(const crypto::NodeId& accuser, Instant now) const {
    const auto found = busy_until_.find(accuser);
    return found == busy_until_.end() || found->second - now <= kAheadMax;
}

bool Accusers::is_ignored(const crypto::NodeId& accuser, Instant now) const {
    const auto found = busy_until_.find(accuser);
    if (found == busy_until_.end()) return false;
    const Duration left = found->second - now - kAheadMax;  // of the doubt
    return left > kDoubtSpreads && left <= kDoubtedFor - kDoubtSpreads;
}

}  // namespace hearsay::gossip
