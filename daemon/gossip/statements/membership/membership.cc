#include "daemon/gossip/statements/membership/membership.h"

#include "base/insist.h"

namespace hearsay::gossip {

using namespace std::chrono_literals;

namespace {

Duration lifetime_of(const Record& record) {
    return std::chrono::milliseconds(record.header.lifetime_ms);
}

// By its date and this host's clock. One that is more than a day off, either way, counts as a day.
Duration age_by_date(const Record& record, WallTime now) {
    const std::uint64_t created = record.header.created_ms;
    constexpr auto kMostMs = static_cast<std::uint64_t>(Membership::kReapAfter / 1ms);
    const Duration apart = std::chrono::milliseconds(
        std::min(std::max(now.ms, created) - std::min(now.ms, created), kMostMs));
    return created <= now.ms ? apart : -apart;
}

// The leave has replaced it in the records, and it still says who that was.
bool is_last_presence(const wire::BatchHeader& header, const Member& member) {
    return header.kind == wire::Kind::presence && member.state == MemberState::left &&
           header.epoch == member.epoch && header.seq < member.version &&
           (member.spoken == nullptr || member.spoken->epoch() != member.epoch);
}

Whereabouts whereabouts_of(const Member& member) {
    Whereabouts entry{member.id, {}, member.known_for()};
    if (member.reached_at.port != 0) entry.addresses.push_back(member.reached_at);
    for (const Endpoint& at : member.presence().addresses)
        if (at != member.reached_at) entry.addresses.push_back(at);
    return entry;
}

}  // namespace

Membership::Membership(Core& core, Records& records, Instant now)
    : core_(core),
      records_(records),
      members_(16, KeyedHash{core.hash_key}),
      own_(core, members_, publications_, now),
      accusations_(core, members_, publications_) {
    living_.add(core.self_id);
}

const Member* Membership::find(const crypto::NodeId& id) const {
    const auto found = members_.find(id);
    return found == members_.end() ? nullptr : &found->second;
}

bool Membership::is_ignored(const wire::BatchHeader& header, Instant now) const {
    return header.kind == wire::Kind::suspect && accusations_.is_ignored(header.publisher, now);
}

Membership::Standing Membership::standing_of(const wire::BatchHeader& header) const {
    // Of accusations, and of kinds of the future, the uid cache knows repeats.
    if (header.kind != wire::Kind::presence && header.kind != wire::Kind::leave)
        return Standing::news;
    const Record* held = records_.find(header.publisher);
    if (held == nullptr) return Standing::news;
    if (is_newer(header.epoch, header.seq, held->epoch(), held->version())) return Standing::news;
    const Member* const member = find(header.publisher);
    if (member != nullptr && is_last_presence(header, *member)) return Standing::news;
    const bool is_same = header.epoch == held->epoch() && header.seq == held->version();
    return is_same ? Standing::known : Standing::stale;
}

bool Membership::accept(const Record& record, Now now, bool is_admitted) {
    switch (record.header.kind) {
        case wire::Kind::presence:
            return accept_presence(record, now);
        case wire::Kind::suspect:
            return accept_suspect(record, now, is_admitted);
        case wire::Kind::leave:
            return accept_leave(record, now);
        case wire::Kind::message:
        case wire::Kind::letter:
        case wire::Kind::answer:
            break;
    }
    return true;  // a kind of the future: relayed, not understood
}

bool Membership::accept_presence(const Record& record, Now now) {
    auto presence = decode_presence(record.body);
    if (!presence) return false;
    const crypto::NodeId& id = record.header.publisher;
    if (id == core_.self_id) {
        own_.watch_for_clone(record, presence->addresses, now.monotonic);
        own_.handle_own_record(record.epoch(), record.version(), now.monotonic);
        return true;
    }
    const bool was_known = members_.contains(id);
    Member* member = get(id, now.monotonic);
    if (member == nullptr) return true;
    const bool is_changed = !(member->presence() == *presence);
    const bool has_returned =
        was_known && member->state == MemberState::failed && member->epoch == record.epoch();
    const bool refutes = Accusations::does_refute(*member, record);
    const bool has_restarted = was_known && member->epoch != record.epoch();
    if (has_restarted && !member->is_gone()) ++departures_;
    if (member->suspicion != nullptr && has_restarted) member->suspicion->accuse_again_at = {};
    if (has_restarted || has_returned) clear_doubt(*member);
    member->epoch = record.epoch();
    member->version = record.version();
    note_signed(*member, record, now);
    member->lapse_at = now.monotonic + lifetime_of(record);
    take_presence(*member, record, std::move(*presence));
    const bool is_back = refutes && (!was_known || member->state == MemberState::failed ||
                                     member->state == MemberState::left);
    if (is_back || (refutes && member->state == MemberState::suspect)) ++signs_of_life_;
    if (refutes) accusations_.accept_refutation(*member, now.monotonic);
    set_state(*member, refutes ? MemberState::alive : member->state, now.monotonic);
    if (is_back || is_changed) news_.push_back(id);
    if (is_back && has_returned) own_.answer_return(now.monotonic);
    if (is_back)
        tell(core_, EventKind::member_joined, *member);
    else if (is_changed)
        tell(core_, EventKind::member_updated, *member);
    return true;
}

void Membership::take_presence(Member& member, const Record& record, Presence presence) {
    member.presence_at = {};  // it dates the presence before, and note_presence() may not follow
    Record kept = record;
    kept.presence = std::move(presence);
    member.spoken = is_last_presence(record.header, member)
                        ? std::make_shared<const Record>(std::move(kept))
                        : records_.put(std::move(kept));
}

// Of a current record. Its date is used where it can be true, since all hosts see the same one.
void Membership::note_signed(Member& member, const Record& record, Now now) {
    const Duration age = age_by_date(record, now.wall);
    member.heard = now.monotonic;
    member.signed_at = now.monotonic - (age > 0s && age <= lifetime_of(record) ? age : 0s);
}

bool Membership::accept_suspect(const Record& record, Now now, bool is_admitted) {
    const auto suspect = decode_suspect(record.body);
    if (!suspect) return false;
    const crypto::NodeId& accuser = record.header.publisher;
    const bool is_credible = is_admitted && accusations_.is_credible(accuser, now.monotonic);
    if (suspect->target == core_.self_id) {
        own_.refute(*suspect, now.monotonic);
        return true;
    }
    const auto found = members_.find(suspect->target);
    if (found != members_.end() && is_credible)
        accusations_.accept(found->second, *suspect, accuser, alive_count(), now.monotonic);
    return true;
}

bool Membership::is_superfluous(const Record& record) const {
    if (record.header.kind != wire::Kind::suspect) return false;
    const auto suspect = decode_suspect(record.body);
    const Member* const member = suspect ? find(suspect->target) : nullptr;
    return member != nullptr && accusations_.is_superfluous(*member, *suspect);
}

bool Membership::accept_leave(const Record& record, Now now) {
    if (!record.body.empty()) return false;
    const crypto::NodeId& id = record.header.publisher;
    if (id == core_.self_id) {
        if (!own_.has_left())
            own_.handle_own_record(record.epoch(), record.version(), now.monotonic, true);
        return true;
    }
    Member* member = get(id, now.monotonic);
    if (member == nullptr) return true;
    take_goodbye(*member, record);
    note_signed(*member, record, now);
    records_.put(record);
    accusations_.forgive(*member);
    if (member->state != MemberState::left) tell(core_, EventKind::member_left, *member);
    set_state(*member, MemberState::left, now.monotonic);
    return true;
}

void Membership::take_goodbye(Member& member, const Record& leave) {
    member.epoch = leave.epoch();
    member.version = leave.version();
}

// ---- records of the past: rules 7 and 8 ---------------------------------------------------------

bool Membership::expect(const PastRecord& past, Instant now) {
    const wire::BatchHeader& header = past.chunk.header;
    if (past.age >= kReapAfter || standing_of(header) != Standing::news ||
        has_expired({header.publisher, header.epoch, header.seq}))
        return false;
    ages_.put(past.chunk.signature, past.age, now);
    return true;
}

bool Membership::has_expired(const wire::RecordVersion& record) const {
    const Expired* const expired = expired_.find(record.member);
    return expired != nullptr &&
           !is_newer(record.epoch, record.version, expired->epoch, expired->version);
}

bool Membership::vouches_for(const Member& member, Instant now) {
    return !member.is_gone() && member.spoken != nullptr &&
           now - member.heard <= lifetime_of(*member.spoken);
}

bool Membership::follows_another(const crypto::NodeId& id, Instant now) const {
    if (const Member* const member = find(id))
        return now - std::max(member->heard, member->known_since) <= kFollowsWithin;
    const Expired* const expired = expired_.find(id);
    return expired != nullptr && now - expired->came_at <= kFollowsWithin;
}

std::optional<Duration> Membership::age_if_past(const Record& record, bool is_vouched_for,
                                                Now now) const {
    const crypto::NodeId& id = record.header.publisher;
    if (record.header.kind == wire::Kind::suspect || id == core_.self_id) return std::nullopt;
    if (const Member* const member = find(id)) {
        if (is_last_presence(record.header, *member)) return now.monotonic - member->signed_at;
        // Or a neighbour could keep a refutation from counting.
        if (vouches_for(*member, now.monotonic)) return std::nullopt;
    }
    if (const Duration* const told = ages_.find(record.signature)) return *told;
    // What waited in the socket during a long sleep was vouched for before it.
    if (is_vouched_for && !is_slept_through(now.monotonic)) return std::nullopt;
    const Duration age = age_by_date(record, now.wall);
    const Duration leeway = core_.config.flood.clock_skew_max;
    if ((age >= -leeway && age <= lifetime_of(record) + leeway && age < kReapAfter) ||
        follows_another(id, now.monotonic))
        return std::nullopt;
    return age < 0s ? kReapAfter : age;  // a date in the future gives no age to expire by
}

bool Membership::accept_past(const Record& record, Duration age, Now now) {
    const bool is_leave = record.header.kind == wire::Kind::leave;
    auto presence = is_leave ? std::nullopt : decode_presence(record.body);
    if (is_leave ? !record.body.empty() : !presence) return false;
    const crypto::NodeId& id = record.header.publisher;
    const bool was_known = members_.contains(id);
    if (!was_known && (age >= kReapAfter || is_full())) {
        expired_.put(id, {record.epoch(), record.version(), now.monotonic}, now.monotonic);
        return true;
    }
    Member* const member = get(id, now.monotonic, MemberState::failed);
    if (member == nullptr) return true;
    if (is_last_presence(record.header, *member)) {
        take_presence(*member, record, std::move(*presence));
        tell(core_, EventKind::member_recalled, *member);
        return true;
    }
    const Instant signed_at = now.monotonic - age;
    if (!was_known) member->signed_at = member->heard = member->since = signed_at;
    member->signed_at = std::max(member->signed_at, signed_at);
    member->is_secondhand |= !was_known;
    if (is_leave) {
        take_goodbye(*member, record);
        records_.put(record);
        accusations_.forgive(*member);
        tell(core_, member->is_gone() ? EventKind::member_recalled : EventKind::member_left,
             *member);
        set_state(*member, MemberState::left, member->is_gone() ? signed_at : now.monotonic);
        return true;
    }
    member->epoch = record.epoch();
    member->version = record.version();
    member->lapse_at = std::max(member->lapse_at, signed_at + lifetime_of(record));
    take_presence(*member, record, std::move(*presence));
    const bool had_left = member->state == MemberState::left;  // and has run again since
    set_state(*member, had_left ? MemberState::failed : member->state, signed_at);
    tell(core_, EventKind::member_recalled, *member);
    if (!member->is_gone() ||
        (member->is_probed() && std::chrono::abs(age_by_date(record, now.wall)) < kProbedWithin))
        accusations_.plan_recheck(*member, now.monotonic);
    return true;
}

void Membership::reap(Member& member, Instant now) {
    expired_.put(member.id, {member.epoch, member.version, member.heard}, now);
    if (!member.is_forgotten) reaped_.push_back(whereabouts_of(member));
    forget(member);
}

// ---- the table ----------------------------------------------------------------------------------

Member* Membership::get(const crypto::NodeId& id, Instant now, MemberState first_state) {
    if (const auto found = members_.find(id); found != members_.end()) return &found->second;
    if (is_full() && !make_room(now)) return nullptr;
    Member& member = members_[id];
    member.id = id;
    member.known_since = member.since = now;
    member.heard = member.signed_at = now;
    member.state = first_state;
    if (first_state == MemberState::failed) {
        ++failed_count_;
        return &member;
    }
    ++alive_others_;
    living_.add(id);
    return &member;
}

bool Membership::make_room(Instant now) {
    const auto rank = [](const Member& member) {
        const bool is_gone = member.is_gone();
        return std::make_tuple(!is_gone, member.was_linked, member.heard);
    };
    const auto worst = std::min_element(
        members_.begin(), members_.end(),
        [&](const auto& a, const auto& b) { return rank(a.second) < rank(b.second); });
    core_.count(Counter::members_evicted);
    // Every entry is a member we have been linked with: the newcomer has to wait.
    if (worst == members_.end() || worst->second.is_linked ||
        (worst->second.was_linked && worst->second.state == MemberState::alive))
        return false;
    Member& member = worst->second;
    if (member.is_gone()) {
        reap(member, now);  // or it would be fetched again, and push out the next
    } else {
        set_state(member, MemberState::failed, now);
        forget(member);
    }
    return true;
}

void Membership::forget(Member& member) {
    accusations_.forget(member);
    std::replace(neighbours_.begin(), neighbours_.end(), &member, static_cast<Member*>(nullptr));
    if (member.state == MemberState::failed) --failed_count_;
    records_.erase(member.id);
    members_.erase(members_.find(member.id));
}

void Membership::set_state(Member& member, MemberState state, Instant now) {
    const auto lives = [](MemberState s) {
        return s == MemberState::alive || s == MemberState::suspect;
    };
    if (lives(member.state) && !lives(state)) {
        --alive_others_;
        living_.remove(member.id);
        ++departures_;
    } else if (!lives(member.state) && lives(state)) {
        ++alive_others_;
        living_.add(member.id);
    }
    if (member.state == MemberState::failed) --failed_count_;
    if (state == MemberState::failed) ++failed_count_;
    member.become(state, now);
    sweep_at_ = std::min(sweep_at_, lapse_of(member));
}

// When the member changes though nobody speaks of it: it has lapsed, or is forgotten. Mostly that
// only moves away, each time it is heard of, so no order is kept of it.
Instant Membership::lapse_of(const Member& member) {
    if (member.is_linked) return Instant::max();
    return member.is_gone() ? member.signed_at + kReapAfter : member.lapse_at;
}

void Membership::handle_link_up(const crypto::NodeId& id, std::size_t slot, const Endpoint& at,
                                Instant now) {
    const auto found = members_.find(id);
    if (found == members_.end()) return;
    Member& member = found->second;
    neighbours_[slot] = &member;
    if (!member.is_linked) ++linked_count_;
    alone_at_.reset();
    unsure_until_ = std::min(unsure_until_, now + kAloneAfter);
    own_.note_linked(now);
    member.is_linked = true;
    member.was_linked = true;
    member.reached_at = at;
    member.heard = now;
    clear_doubt(member);
    accusations_.forgive(member);
    const bool is_back = member.state == MemberState::failed;
    if (member.state != MemberState::left) set_state(member, MemberState::alive, now);
    if (!is_back) return;
    tell(core_, EventKind::member_joined, member);
    own_.answer_return(now);
}

void Membership::handle_link_down(const crypto::NodeId& id, std::size_t slot, bool is_silent,
                                  Instant now) {
    neighbours_[slot] = nullptr;
    const auto found = members_.find(id);
    if (found == members_.end()) return;
    Member& member = found->second;
    if (member.is_linked && --linked_count_ == 0)
        alone_at_ = std::max(now + kAloneAfter, awake_at_);
    member.is_linked = false;
    member.lapse_at =
        std::max(member.lapse_at, now + OwnPresence::kRefreshesMissed * own_.refresh_interval());
    sweep_at_ = std::min(sweep_at_, lapse_of(member));
    if (is_silent && !is_slept_through(now)) accuse(id, now, Silence::link);
    accusations_.act_on(member, alive_count(), now);
}

void Membership::note_heard(std::size_t slot, Instant now) {
    Member* const member = neighbours_[slot];
    if (member == nullptr) return;
    member->heard = now;
    const bool is_in_doubt =
        member->is_accused() || (member->suspicion != nullptr && member->suspicion->recheck_at);
    if (member->state == MemberState::alive && is_in_doubt) accusations_.forgive(*member);
}

void Membership::note_presence(const crypto::NodeId& id, std::uint8_t hops, Instant now) {
    const auto found = members_.find(id);
    if (found == members_.end()) return;
    found->second.presence_hops = hops;
    found->second.presence_at = now;
}

bool Membership::forget(const crypto::NodeId& id) {
    const auto found = members_.find(id);
    if (found == members_.end() || !found->second.is_gone()) return false;
    found->second.is_forgotten = true;
    return true;
}

void Membership::accuse(const crypto::NodeId& id, Instant now, Silence silence) {
    const auto found = members_.find(id);
    if (found == members_.end()) return;
    Member& member = found->second;
    if (member.suspicion != nullptr && member.suspicion->is_hearsay)
        fail(member, {}, "had failed before this node heard of it", now);
    else if (!own_.has_left())
        accusations_.accuse(member, silence, alive_count(), now);
}

void Membership::note_proof(const crypto::NodeId& id, Instant now) {
    const auto found = members_.find(id);
    if (found == members_.end()) return;
    Member& member = found->second;
    clear_doubt(member);
    if (!member.is_gone() || !member.is_probed()) return;
    member.heard = now;
    member.lapse_at = now + OwnPresence::kRefreshesMissed * own_.refresh_interval();
    set_state(member, MemberState::alive, now);
    news_.push_back(id);
    tell(core_, EventKind::member_joined, member);
}

void Membership::clear_doubt(Member& member) {
    if (member.suspicion == nullptr) return;
    member.suspicion->probe_counts_at = {};
    member.suspicion->is_hearsay = false;
}

void Membership::handle_failure_report(const Suspect& report, Instant now) {
    if (report.target == core_.self_id) return own_.refute(report, now);
    const auto found = members_.find(report.target);
    if (found == members_.end()) return;
    Member& member = found->second;
    if (member.is_gone() || member.is_linked ||
        is_newer(member.epoch, member.version, report.epoch, report.version))
        return;
    accusations_.plan_recheck(member, now);
    member.suspicion->is_hearsay |= !member.was_linked && now - member.known_since < kHearsayTime;
}

void Membership::note_slept(Duration length, Instant now) {
    // After a shorter stall it is enough to refute, and every presence is checked by all hosts.
    if (length >= core_.config.link.dead_after + core_.grace) own_.assert_alive(now);
    judge_at_ = std::max(judge_at_, now + std::min(length, kAloneAfter));
    if (length < kLongSleep) return;
    awake_at_ = now + kWaking;
    if (alone_at_) alone_at_ = awake_at_;
    for (auto& [id, member] : members_) member.lapse_at = std::max(member.lapse_at, awake_at_);
}

void Membership::handle_timeout(Instant now) {
    own_.handle_timeout(now);
    ages_.expire(now);
    expired_.expire(now);
    if (now < judge_at_) return;
    if (alone_at_ && *alone_at_ + core_.grace <= now) fail_everybody(now);
    while (Member* const member = accusations_.next_failed(alive_count(), now)) {
        const crypto::NodeId accuser = member->suspicion->accusations.front().accuser;
        fail(*member, accuser, "silent and did not answer the accusation", now);
    }
    accusations_.publish(now);
    if (sweep_at_ <= now) sweep(now);
}

void Membership::fail_everybody(Instant now) {
    alone_at_.reset();
    unsure_until_ = Instant::max();
    for (auto& [id, member] : members_)
        if (!member.is_gone()) fail(member, {}, "this node has no link to anybody", now);
}

void Membership::fail(Member& member, const crypto::NodeId& accuser, std::string why, Instant now) {
    accusations_.drop(member);
    set_state(member, MemberState::failed, now);
    tell(core_, EventKind::member_failed, member, accuser, std::move(why));
}

void Membership::sweep(Instant now) {
    sweep_at_ = Instant::max();
    std::vector<Member*> due;
    for (auto& [id, member] : members_) {
        const Instant at = lapse_of(member);
        if (at <= now)
            due.push_back(&member);
        else
            sweep_at_ = std::min(sweep_at_, at);
    }
    sweep_at_ = std::max(sweep_at_, now + kSweepPause);
    for (Member* member : due) {
        if (member->is_gone())
            reap(*member, now);
        else
            fail(*member, {}, "not heard of any more", now);
    }
}

std::optional<Instant> Membership::next_deadline() const {
    std::optional<Instant> next = accusations_.next_deadline();
    if (alone_at_) next = earliest(next, *alone_at_ + core_.grace);
    if (sweep_at_ != Instant::max()) next = earliest(next, sweep_at_);
    if (next) next = std::max(*next, judge_at_);
    return earliest(own_.next_deadline(), next);
}

std::vector<Whereabouts> Membership::remembered() const {
    std::vector<Whereabouts> result;
    for (const auto& [id, member] : members_) {
        Whereabouts entry = whereabouts_of(member);
        if (!entry.addresses.empty() && member.state != MemberState::left && !member.is_forgotten)
            result.push_back(std::move(entry));
    }
    return result;
}

void Membership::check_invariants() const {
    INSIST(members_.size() < std::max<std::size_t>(core_.config.limits.members, 1));
    std::size_t alive = 0;
    std::size_t failed = 0;
    std::size_t linked = 0;
    MemberSums living;
    living.add(core_.self_id);
    for (const auto& [id, member] : members_) {
        INSIST(id == member.id && id != core_.self_id);
        INSIST(sweep_at_ - kSweepPause <= lapse_of(member));
        if (member.state == MemberState::alive || member.state == MemberState::suspect) ++alive;
        if (member.state == MemberState::failed) ++failed;
        if (member.is_linked) ++linked;
        if (!member.is_gone()) living.add(id);
    }
    INSIST(linked == linked_count_ && living == living_);
    accusations_.check_invariants();
    INSIST(alive == alive_others_ && failed == failed_count_);
}

}  // namespace hearsay::gossip
