#include "daemon/gossip/overlay/overlay.h"

#include "daemon/gossip/overlay/ways.h"
#include "wire/plaintext.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

std::string_view name_of(LearntFrom source) {
    switch (source) {
        case LearntFrom::seed: return "seed";
        case LearntFrom::operator_: return "operator";
        case LearntFrom::beacon: return "beacon";
        case LearntFrom::remembered: return "remembered";
        case LearntFrom::presence: return "presence";
        case LearntFrom::close: return "close";
        case LearntFrom::scan: return "scan";
    }
    return "unknown";
}

}  // namespace

Overlay::Overlay(Core& core, Links& links, Membership& membership, Handshakes& handshakes,
                 Instant now, const Beacons* beacons)
    : core_(core),
      links_(links),
      membership_(membership),
      handshakes_(handshakes),
      beacons_(beacons),
      tend_at_(now),
      dial_failed_at_(now),
      explore_at_(now + core_.random.between(0s, kExploreInterval)) {}

bool Overlay::is_small() const {
    return !links_.acts_as_leaf() && membership_.alive_count() <= kEveryoneMax &&
           unknown_heard_ <= kEveryoneMax &&
           candidates_.size() - hint_count_ - further_count_ <= 4 * kEveryoneMax;
}

bool Overlay::is_counted(const Link& link) const {
    return !is_own_leaf(link) && !dependents_.contains(link.id()) &&
           !sites_.partners().contains(link.id());
}

Overlay::LinkCounts Overlay::counts() const {
    LinkCounts result;
    links_.for_each([&](const Link& link) {
        if (is_counted(link)) ++(link.is_chosen() ? result.chosen : result.accepted);
    });
    return result;
}

// Whom nobody else has chosen would have too few when one of them goes.
std::size_t Overlay::chosen_wanted() const {
    return counts().accepted == 0 ? kChosen + 1 : kChosen;
}

bool Overlay::wants_links(Instant now) const {
    if (links_.acts_as_leaf()) return false;  // tend_hubs()
    return counts().chosen + handshakes_.hopeful_dials(now) < chosen_wanted();
}

// The fifth stays until two others have come, so that one that comes and goes moves nothing.
bool Overlay::has_chosen_too_many() const {
    const auto [chosen, accepted] = counts();
    return chosen > kChosen + 1 || (chosen > kChosen && accepted > 1);
}

bool Overlay::needs_tending() const {
    if (is_small()) return false;
    if (links_.acts_as_leaf()) return links_.size() != kHubs;
    if (leaf_count() > leaves_max() || !thinned_sides_.empty()) return true;
    const auto [chosen, accepted] = counts();
    // The usual case, without counting twice more: this is asked after every datagram.
    if (chosen == kChosen && accepted > 0) return accepted > kAccepted;
    return chosen < chosen_wanted() || has_chosen_too_many() || accepted > kAccepted;
}

void Overlay::add(const Endpoint& at, LearntFrom source, std::optional<crypto::NodeId> id,
                  Instant now) {
    if (!at.is_dialable()) return;
    const auto [found, is_new] = candidates_.try_emplace(at);
    Candidate& candidate = found->second;
    if (is_new) {
        candidate.source = source;
        hint_count_ += is_hint(candidate) ? 1U : 0U;
        candidate.next_try = candidate.added_at = now;
        due_.emplace(now, at);
        if (candidates_.size() > kCandidatesMax) forget_worst_candidate();
        if (!candidates_.contains(at)) return;
    } else if (source == LearntFrom::seed || source == LearntFrom::operator_ ||
               is_hint(candidate)) {
        hint_count_ -= is_hint(candidate) && source != LearntFrom::beacon ? 1U : 0U;
        candidate.source = source;
    }
    if (id) candidate.id = id;
    candidate.is_urged |= source == LearntFrom::operator_;
    // Whoever asks by hand has changed their mind about a disconnect.
    if (source == LearntFrom::operator_ && candidate.id) {
        avoided_.erase(*candidate.id);
        shunned_.erase(*candidate.id);
        if (core_.is_leaf()) full_.erase(*candidate.id);  // it closed that link itself
    }
    // Of two members that hear of each other, the one with the higher key dials first, so that
    // usually only one handshake is made.
    Instant next = now;
    if (source == LearntFrom::presence && id)
        next += core_.self_id > *id ? core_.random.between(0ms, 50ms)
                                    : core_.random.between(400ms, 800ms);
    // A hint may be a spoofed one: it does not hurry a place known otherwise either.
    const bool is_by_hint = source == LearntFrom::beacon || is_hint(candidate);
    if (candidate.tried_at)
        next = std::max(next, *candidate.tried_at + (is_by_hint ? kHintPause : kBackoffFirst));
    if (is_new || next < candidate.next_try) schedule(at, candidate, next);
}

void Overlay::add_hint(const Endpoint& at, const crypto::NodeId& named, Instant from) {
    add(at, LearntFrom::beacon, std::nullopt, from);
    if (const auto found = candidates_.find(at); found != candidates_.end())
        found->second.named = named;
    count_unknown_heard(from);
}

// Only is_small() needs the count, so a large network does not pay for it.
void Overlay::count_unknown_heard(Instant now) {
    unknown_heard_ = 0;
    if (beacons_ == nullptr || membership_.alive_count() > kEveryoneMax) return;
    for (const HeardSnapshot& heard : beacons_->heard(now))
        unknown_heard_ += membership_.find(heard.id) == nullptr ? 1U : 0U;
}

void Overlay::add_member(const crypto::NodeId& id, Instant now) {
    plan_at_ = std::min(plan_at_, now + kPlanDelay);
    const Member* member = membership_.find(id);
    if (member == nullptr || member->state == MemberState::left || !is_small()) return;
    if (member->is_linked) return;
    add_all(member->presence().addresses, LearntFrom::presence, id, now);
}

// A host with many addresses counts once for is_small().
void Overlay::add_all(std::span<const Endpoint> addresses, LearntFrom source,
                      const crypto::NodeId& id, Instant now) {
    for (const Endpoint& at : addresses) {
        add(at, source, id, now);
        const auto found = candidates_.find(at);
        if (found == candidates_.end() || at == addresses.front()) continue;
        further_count_ += std::exchange(found->second.is_further, true) ? 0U : 1U;
    }
}

void Overlay::forget_worst_candidate() {
    core_.count(Counter::candidates_evicted);
    const auto worst = std::max_element(
        candidates_.begin(), candidates_.end(), [](const auto& a, const auto& b) {
            const auto rank = [](const Candidate& candidate) {
                const bool is_kept = candidate.source == LearntFrom::seed;
                return std::make_tuple(!is_kept, candidate.failures, candidate.next_try);
            };
            return rank(a.second) < rank(b.second);
        });
    forget(worst);
}

void Overlay::forget(std::map<Endpoint, Candidate>::iterator candidate) {
    due_.erase({candidate->second.next_try, candidate->first});
    hint_count_ -= is_hint(candidate->second) ? 1U : 0U;
    further_count_ -= candidate->second.is_further ? 1U : 0U;
    candidates_.erase(candidate);
}

void Overlay::schedule(const Endpoint& at, Candidate& candidate, Instant next_try) {
    due_.erase({candidate.next_try, at});
    candidate.next_try = next_try;
    due_.emplace(next_try, at);
}

void Overlay::handle_link_up(const crypto::NodeId& id, const Endpoint& at) {
    sites_.mark_links();
    lost_.remove(at);
    const auto found = candidates_.find(at);
    if (found == candidates_.end()) return;
    found->second.id = id;
    found->second.failures = found->second.times_self = 0;
}

void Overlay::handle_link_down(const ClosedLink& closed, bool has_left, Instant now) {
    const crypto::NodeId& id = closed.id;
    tend_at_ = std::min(tend_at_, now);
    sites_.handle_link_down(closed.slot);
    if (has_several_sides()) thinned_sides_.insert(side_of(closed.origin));
    if (!closed.is_surplus) {
        links_lost_ = now - link_lost_at_ < core_.config.link.dead_after ? links_lost_ + 1 : 1;
        link_lost_at_ = watch_at_ = now;
    }
    // Hubs that it had no use for, or that had no room for a second link, are needed now.
    const bool needs_hub = closed.is_surplus ? !links_.acts_as_leaf() : links_.size() < kHubs;
    if (core_.is_leaf() && needs_hub)
        std::erase_if(full_, [&](const auto& entry) { return entry.first != id; });
    if (closed.is_surplus && links_.acts_as_leaf() && links_.size() < kHubs && full_.contains(id))
        full_[id] = now + kFullHubTime;
    if (is_small()) add(closed.at, LearntFrom::presence, id, now);
    for (auto& [place, candidate] : candidates_)
        if (candidate.times_self > 0 && is_named(candidate) && links_.size() == 0) {
            schedule(place, candidate, std::min(candidate.next_try, now + kBackoffFirst));
        } else if (candidate.id == id) {
            candidate.failures = 0;
            schedule(place, candidate,
                     now + (has_left ? kBackoffMax : core_.random.between(100ms, 1s)));
        }
}

void Overlay::handle_reaped(const Whereabouts& reaped) {
    for (const Endpoint& at : reaped.addresses)
        if (at.is_dialable())
            lost_.add({at, reaped.id, known_before(reaped.id) + reaped.known_for});
}

void Overlay::forget_places_of(const crypto::NodeId& id) {
    lost_.remove_all_of(id);
    for (auto next = candidates_.begin(); next != candidates_.end();)
        if (const auto each = next++; each->second.id == id && !is_named(each->second))
            forget(each);
}

std::vector<Whereabouts> Overlay::remembered() const {
    std::vector<Whereabouts> all = membership_.remembered();
    for (Whereabouts& member : all) member.known_for += known_before(member.id);
    for (const LostPlaces::Place& place : lost_.all())
        if (membership_.find(place.owner) == nullptr)
            all.push_back({place.owner, {place.at}, place.known_for});
    // Or a second restart would lose those that have not been given up yet.
    for (const auto& [at, candidate] : candidates_)
        if (candidate.source == LearntFrom::remembered && candidate.id &&
            membership_.find(*candidate.id) == nullptr)
            all.push_back({*candidate.id, {at}, known_before(*candidate.id)});
    return all;
}

void Overlay::restore(const Whereabouts& member, Instant now) {
    known_before_[member.id] = member.known_for;
    add_all(member.addresses, LearntFrom::remembered, member.id, now);
}

Duration Overlay::known_before(const crypto::NodeId& id) const {
    const auto found = known_before_.find(id);
    return found != known_before_.end() ? found->second : Duration{};
}

void Overlay::dial_all(Instant now) {
    for (auto& [at, candidate] : candidates_) schedule(at, candidate, now);
}

void Overlay::handle_failed_dial(const FailedDial& failed, Instant now) {
    const auto found = candidates_.find(failed.at);
    if (found == candidates_.end()) return;
    Candidate& candidate = found->second;
    if (failed.why == FailedDial::Why::self) {
        schedule(failed.at, candidate, now + pause_after_self(candidate));
        return;
    }
    candidate.failures = std::min(candidate.failures + 1, 16U);
    const bool is_seed = candidate.source == LearntFrom::seed;
    Duration pause = std::min<Duration>(kBackoffFirst * (1U << std::min(candidate.failures, 5U)),
                                        is_seed ? kSeedBackoffMax : kBackoffMax);
    if (is_hint(candidate)) pause = std::max<Duration>(pause, kHintPause);
    schedule(failed.at, candidate, now + core_.random.between(pause / 2, pause));
}

Duration Overlay::pause_after_self(Candidate& candidate) const {
    if (!is_named(candidate)) return kSelfPause;
    const Duration pause = kBackoffFirst * (1U << std::min(candidate.times_self, 10U));
    candidate.times_self = std::min(candidate.times_self + 1, 16U);
    return std::min(pause, links_.size() == 0 ? kSeedBackoffMax : kSelfPause);
}

void Overlay::avoid(const crypto::NodeId& id, bool is_refused, Instant now) {
    std::erase_if(avoided_, [&](const auto& entry) { return entry.second.until <= now; });
    if (avoided_.size() < kAvoidedMax) avoided_[id] = {now + kAvoidTime, is_refused};
}

void Overlay::avoid_too_old(const crypto::NodeId& id, const Endpoint& at, Instant now) {
    if (const auto found = candidates_.find(at); found != candidates_.end()) found->second.id = id;
    avoid(id, false, now);
}

void Overlay::shun(const crypto::NodeId& id) {
    avoided_.erase(id);
    shunned_.insert(id);
}

void Overlay::welcome(const crypto::NodeId& id, Instant now) {
    if (avoided_.erase(id) + shunned_.erase(id) == 0) return;
    for (auto& [place, candidate] : candidates_)
        if (candidate.id == id) schedule(place, candidate, now);
}

bool Overlay::is_avoided(const crypto::NodeId& id, Instant now) const {
    const auto found = avoided_.find(id);
    return (found != avoided_.end() && found->second.until > now) || shunned_.contains(id);
}

bool Overlay::is_refused(const crypto::NodeId& id, Instant now) const {
    const auto found = avoided_.find(id);
    return found != avoided_.end() && found->second.until > now && found->second.is_refused;
}

void Overlay::note_reached(const crypto::NodeId& id, const Endpoint& at) {
    if (!is_asked_for(at)) return;
    avoided_.erase(id);
    shunned_.erase(id);
}

bool Overlay::is_pointless(const Endpoint& at, const Candidate& candidate, Instant now) const {
    if (links_.is_linked_at(at) || (handshakes_.is_dialling(at) && !candidate.is_urged))
        return true;
    if (is_hint(candidate) && candidate.named && links_.find(*candidate.named) != nullptr)
        return true;
    if (!candidate.id) return false;
    const Member* const member = membership_.find(*candidate.id);
    if (links_.find(*candidate.id) != nullptr) return !candidate.is_urged;
    return *candidate.id == core_.self_id || is_avoided(*candidate.id, now) ||
           (links_.size() > 0 &&
            (has_no_room(*candidate.id, now) || (member != nullptr && is_spared_leaf(*member))));
}

bool Overlay::is_spared_leaf(const Member& member) const {
    return member.state == MemberState::alive && member.has_flag(wire::kFlagLeaf) &&
           (!core_.is_leaf() || links_.acts_as_leaf());
}

// A full host that is running out of relays asks again whoever had no room: by rule 3 each takes it
// for a while, and by rule 7 for good if it keeps coming back.
bool Overlay::has_no_room(const crypto::NodeId& id, Instant now) const {
    const auto found = full_.find(id);
    if (found == full_.end() || found->second <= now) return false;
    return core_.is_leaf() || heard_relays(now) >= kRelaysMin;
}

bool Overlay::is_wanted(const Candidate& candidate, Instant now) const {
    if (candidate.source == LearntFrom::operator_ || is_small()) return true;
    if (links_.acts_as_leaf() && links_.size() >= kHubs && is_owner_alive(candidate)) return false;
    // A beacon of somebody who is not with us: a newcomer, or the other half of a split.
    if (is_hint(candidate)) return true;
    // Who was closed for want of room was handed places for as long as it knew too few: those were
    // known to whoever had no room, and most have none either.
    const bool is_handed = candidate.source == LearntFrom::close;
    if (wants_links(now)) return !is_handed || membership_.alive_count() <= kEveryoneMax;
    // So may be a seed that is none of the living. A leaf may reach no hub but its seeds.
    return candidate.source == LearntFrom::seed &&
           (!is_owner_alive(candidate) || links_.acts_as_leaf());
}

// A hint whose owner has turned out to be a member, who is chosen from the directory, or not.
bool Overlay::is_spent(const Candidate& candidate) const {
    if (!is_hint(candidate) || is_small()) return false;
    const Member* const named = candidate.named ? membership_.find(*candidate.named) : nullptr;
    return named != nullptr ? named->state == MemberState::alive : is_owner_alive(candidate);
}

bool Overlay::is_owner_alive(const Candidate& candidate) const {
    const Member* member = candidate.id ? membership_.find(*candidate.id) : nullptr;
    return member != nullptr && member->state == MemberState::alive;
}

// By address, whatever the port: beacons may name every port of a victim.
bool Overlay::may_follow_hint(const Endpoint& at, Instant now) {
    std::erase_if(hinted_, [&](const auto& entry) { return entry.second <= now; });
    if (hinted_.size() >= kHintedMax) return false;
    if (!hinted_.try_emplace(at.with_port(0), now + kHintPause).second) return false;
    hints_paid_at_ = std::max(hints_paid_at_, now) + kHintInterval + 2 * core_.grace;
    return true;
}

void Overlay::handle_timeout(Now now) {
    dial_due(now.monotonic);
    if (watch_at_ <= now.monotonic) watch_neighbours(now.monotonic);
    if (search_ && search_->next_at <= now.monotonic) search(now.monotonic);
    if (sites_.is_on() && plan_at_ <= now.monotonic) follow_sites(now.monotonic);
    if (tend_at_ <= now.monotonic) tend(now);
    if (dial_failed_at_ <= now.monotonic) dial_failed(now.monotonic);
    if (dial_lost_at_ <= now.monotonic) dial_lost(now.monotonic);
    if (explore_at_ <= now.monotonic) explore(now.monotonic);
}

void Overlay::dial_due(Instant now) {
    while (!due_.empty() && due_.begin()->first <= now && handshakes_.has_room()) {
        const Endpoint at = due_.begin()->second;
        Candidate& candidate = candidates_.at(at);
        const bool has_failed = comes_back(candidate) && candidate.failures >= kHintTries;
        if (has_failed || is_spent(candidate)) {
            forget(candidates_.find(at));
            continue;
        }
        if (is_lost(candidate, now)) {
            give_up(at);
            continue;
        }
        if (is_pointless(at, candidate, now) || !is_wanted(candidate, now) || links_.is_full()) {
            candidate.is_urged = false;
            schedule(at, candidate, now + core_.random.between(4s, 6s));
            continue;
        }
        const Instant turn = hints_paid_at_ - (kHintBurst - 1) * kHintInterval;
        if (is_hint(candidate) && now < turn) {
            // All that wait share one wake-up, in a random order.
            schedule(at, candidate, turn + core_.random.between(0us, 100us));
            continue;
        }
        if (is_hint(candidate) && !may_follow_hint(at, now)) {
            schedule(at, candidate, now + core_.random.between(kHintPause, 2 * kHintPause));
            continue;
        }
        if (!core_.outbox.has_room()) return;
        candidate.tried_at = now;
        if (std::exchange(candidate.is_urged, false))
            handshakes_.dial_to_move({{}, at}, now);
        else
            handshakes_.dial(at, hellos_for(candidate), now);
        // The result of the dial reschedules it; this only outlasts the dial.
        schedule(at, candidate, now + kBackoffMax);
    }
}

// By time, since a place that no rule asks for is not dialled and has no failures to count.
bool Overlay::is_lost(const Candidate& candidate, Instant now) const {
    if (is_named(candidate) || comes_back(candidate) || links_.size() == 0) return false;
    const Member* const owner = candidate.id ? membership_.find(*candidate.id) : nullptr;
    if (owner != nullptr && !owner->is_gone()) return false;
    return now - std::max(candidate.added_at, owner != nullptr ? owner->since : Instant::min()) >=
           kLostAfter;
}

void Overlay::give_up(const Endpoint& at) {
    const auto found = candidates_.find(at);
    if (const auto& id = found->second.id) {
        const Member* const owner = membership_.find(*id);
        lost_.add({at, *id, known_before(*id) + (owner != nullptr ? owner->known_for() : 0s)});
    }
    forget(found);
}

void Overlay::dial_lost(Instant now) {
    if (lost_.all().empty()) return;
    dial_lost_at_ = now + (links_.size() == 0 ? kBackoffFirst : kLostPause);
    const LostPlaces::Place place = lost_.next();
    const Member* const owner = membership_.find(place.owner);
    if ((owner != nullptr && !owner->is_gone()) || links_.is_linked_at(place.at) ||
        shunned_.contains(place.owner) ||
        std::ranges::count(membership_.own().says().addresses, place.at) > 0)
        return lost_.remove(place.at);
    // All nodes keep much the same places, and whoever has such an address now hears them all.
    const std::size_t alive = membership_.alive_count();
    if (links_.size() > 0 && alive > kLostTogether && core_.random.below(alive) >= kLostTogether)
        return;
    if (!is_avoided(place.owner, now) && !links_.is_full() && core_.outbox.has_room())
        handshakes_.dial(place.at, 2, now);
}

unsigned Overlay::hellos_for(const Candidate& candidate) const {
    if (is_hint(candidate)) return 1;
    return is_named(candidate) ? Handshakes::kHellosToSeed : 4;
}

std::vector<const Member*> Overlay::draw_to_dial(MemberState state, std::size_t count,
                                                 Instant now) const {
    return membership_.draw(count, [&](const Member& member) {
        return member.state == state && !member.is_linked && !member.is_forgotten &&
               !is_avoided(member.id, now) &&
               (state != MemberState::alive ||
                !(has_no_room(member.id, now) || is_spared_leaf(member)));
    });
}

// The address of a failed member may be a living one's by now, which is not to be dialled for ever.
std::optional<Endpoint> Overlay::draw_address(const Member& member) const {
    std::vector<Endpoint> places = member.presence().addresses;
    if (member.reached_at.port != 0) places.push_back(member.reached_at);
    if (places.empty()) return std::nullopt;
    // A full list has probably been ranked, and then begins with an address that works.
    const bool takes_first =
        member.presence().addresses.size() >= kOwnAddressesMax && core_.random.below(2) == 0;
    const Endpoint at = places[takes_first ? 0 : core_.random.below(places.size())];
    const auto has_it = [&](const Presence& presence) {
        return std::ranges::count(presence.addresses, at) > 0;
    };
    const auto is_owner = [&](const auto& entry) {
        return !entry.second.is_gone() && has_it(entry.second.presence());
    };
    const bool is_taken =
        links_.is_linked_at(at) ||
        (member.is_gone() &&
         (has_it(membership_.own().says()) || std::ranges::any_of(membership_.all(), is_owner)));
    return is_taken ? std::nullopt : std::optional(at);
}

bool Overlay::dial_member(const Member& member, Instant now) {
    const auto at = draw_address(member);
    return at && handshakes_.dial(*at, 4, now);
}

void Overlay::tend(Now now) {
    tend_at_ = now.monotonic + core_.random.between(kTendInterval * 8 / 10,
                                                    kTendInterval * 12 / 10);
    std::erase_if(full_, [&](const auto& entry) { return entry.second <= now.monotonic; });
    std::erase_if(turned_away_, [&](const auto& entry) {
        return now.monotonic - entry.second.last > 2 * kFullTime;
    });
    count_unknown_heard(now.monotonic);
    if (links_.acts_as_leaf()) return tend_hubs(now);
    if (is_small()) return core_.is_leaf() ? choose(now.monotonic) : void();
    find_dependents();
    rejoin_sides(now.monotonic);
    choose(now.monotonic);
    if (core_.is_leaf()) search_hub(now.monotonic);
    trim(now);
}

// Rule 2. Members are drawn at random, so that the graph is.
void Overlay::choose(Instant now) {
    if (!wants_links(now)) return;
    // Twice as many as there are places: some are being dialled already.
    for (const Member* member : draw_to_dial(MemberState::alive, 2 * kChosen, now))
        if (wants_links(now) && core_.outbox.has_room()) dial_member(*member, now);
}

// Rule 4. All nodes together dial each failed member about 20 times a second, however many
// nodes there are, and no single node more than once a second.
void Overlay::dial_failed(Instant now) {
    Duration pause = 1s;
    for (const Member* member : draw_to_dial(MemberState::failed, 1, now)) {
        const auto known = static_cast<std::int64_t>(membership_.all().size());
        const auto failed = static_cast<std::int64_t>(membership_.failed_count());
        pause = std::max<Duration>(pause, std::chrono::milliseconds(50 * known / failed));
        dial_member(*member, now);
    }
    dial_failed_at_ = now + core_.random.between(pause * 9 / 10, pause * 11 / 10);
}

// All nodes together about once a second, as each is a link that comes and goes at both ends: a
// place whose owner may not be among the living, else one of them at random. Those that were handed
// to us or that a presence names are members anyway, and the same few old ones for many of us.
void Overlay::explore(Instant now) {
    explore_at_ = now + core_.random.between(kExploreInterval * 9 / 10, kExploreInterval * 11 / 10);
    if (links_.acts_as_leaf()) return;
    if (is_small() || core_.random.below(membership_.alive_count()) >= kExploreTogether) return;
    const auto is_member = [&](const Candidate& candidate) {
        return candidate.source == LearntFrom::close || candidate.source == LearntFrom::presence ||
               is_owner_alive(candidate);
    };
    std::vector<Endpoint> places;
    for (const auto& [at, candidate] : candidates_)
        if (!is_hint(candidate) && !is_member(candidate) && !is_pointless(at, candidate, now))
            places.push_back(at);
    if (!places.empty()) {
        handshakes_.dial(places[core_.random.below(places.size())], 2, now);
        return;
    }
    for (const Member* member : draw_to_dial(MemberState::alive, 1, now)) dial_member(*member, now);
}

std::optional<Instant> Overlay::next_deadline() const {
    std::optional<Instant> next;
    if (needs_tending()) next = tend_at_;
    if (search_) next = earliest(next, search_->next_at);
    if (sites_.is_on()) next = earliest(next, plan_at_);
    if (!is_small()) next = earliest(next, explore_at_);
    if (membership_.failed_count() > 0) next = earliest(next, dial_failed_at_);
    if (!lost_.all().empty()) next = earliest(next, dial_lost_at_);
    if (!due_.empty() && handshakes_.has_room()) next = earliest(next, due_.begin()->first);
    return next;
}

std::vector<CandidateSnapshot> Overlay::snapshot(Instant now) const {
    std::vector<CandidateSnapshot> result;
    for (const auto& [at, candidate] : candidates_)
        if (!links_.is_linked_at(at))
            result.push_back({at, std::string(name_of(candidate.source)), candidate.failures,
                              candidate.next_try - now});
    return result;
}

// ---- the search for survivors -------------------------------------------------------------------
// Rule 8.

// Neighbours that are heard, without this host's own leaves, which relay nothing.
std::size_t Overlay::heard_relays(Instant now) const {
    std::size_t count = 0;
    links_.for_each([&](const Link& link) {
        count += link.is_heard(now) && !is_own_leaf(link) ? 1U : 0U;
    });
    return count;
}

// It needs no deadline: a link that is overdue makes a turn every Link::kAskInterval.
void Overlay::watch_neighbours(Instant now) {
    watch_at_ = now + Link::kAskInterval / 2;
    if (now - link_lost_at_ >= core_.config.link.dead_after) links_lost_ = 0;
    const std::size_t heard = heard_relays(now);
    const std::size_t missed = links_lost_ + links_.size() - leaf_count() - heard;
    const bool is_worse = missed > std::exchange(links_missed_, missed);
    if (!is_worse || missed < heard || is_small()) return;
    if (!search_) search_ = {{}, now};
    search_->until = now + kSearchTime;
    full_.clear();  // whoever had no room may have plenty now
}

void Overlay::search(Instant now) {
    if (now >= search_->until || heard_relays(now) >= links_wanted()) return search_.reset();
    search_->next_at = now + kSearchPause;
    for (const Member* member : draw_to_dial(MemberState::alive, search_->count, now)) {
        const auto at = draw_address(*member);
        if (!at || !core_.outbox.has_room()) continue;
        handshakes_.knock(*at);
        search_->asked.insert(*at);
    }
    search_->count = std::min(2 * search_->count, kSearchedMax);
}

void Overlay::handle_answer(const Endpoint& at, Instant now) {
    if (!search_ || search_->asked.erase(at) == 0 || links_.is_linked_at(at)) return;
    std::erase_if(search_->dialled, [&](const auto& old) { return !handshakes_.is_dialling(old); });
    if (heard_relays(now) + search_->dialled.size() >= links_wanted()) return;
    handshakes_.dial(at, Handshakes::kHellosToSeed, now);
    search_->dialled.insert(at);
}

// ---- room for links -----------------------------------------------------------------------------
// Which links go when there are more than the rules of overlay.h ask for.

// Rule 3, when the table itself is full: whoever has had the time to learn of others goes.
void Overlay::make_room(Now now) {
    if (Link* const guest = oldest_guest(now.monotonic)) return close_full(*guest, now);
    if (!links_.is_full()) return;
    Link* spare = leaf_count() > leaves_max() ? spare_leaf(now.monotonic) : nullptr;
    if (spare == nullptr) spare = spare_accepted(now.monotonic);
    if (spare == nullptr) spare = oldest_accepted();
    if (spare != nullptr) close_full(*spare, now);
}

// The newest accepted link that has lived long enough to tell its end of other members: long
// friendships are kept.
Link* Overlay::spare_accepted(Instant now) {
    Link* newest = nullptr;
    links_.for_each([&](Link& link) {
        if (link.is_chosen() || now - link.opened_at < kSurplusTime || is_needed(link)) return;
        if (!is_counted(link)) return;
        if (newest == nullptr || link.opened_at > newest->opened_at) newest = &link;
    });
    return newest;
}

// Of those that have only just come, when there are kGuestsMax: it is handed others to dial.
Link* Overlay::oldest_guest(Instant now) {
    std::size_t count = 0;
    Link* oldest = nullptr;
    links_.for_each([&](Link& link) {
        if (link.is_chosen() || now - link.opened_at >= kSurplusTime || is_own_leaf(link)) return;
        ++count;
        if (oldest == nullptr || link.opened_at < oldest->opened_at) oldest = &link;
    });
    return count < kGuestsMax ? nullptr : oldest;
}

std::size_t Overlay::count_settled_accepted(Instant now) const {
    std::size_t count = 0;
    links_.for_each([&](const Link& link) {
        if (!link.is_chosen() && now - link.opened_at >= kSurplusTime && is_counted(link)) ++count;
    });
    return count;
}

Link* Overlay::oldest_accepted() {
    Link* oldest = nullptr;
    links_.for_each([&](Link& link) {
        if (link.is_chosen()) return;
        if (oldest == nullptr || link.opened_at < oldest->opened_at) oldest = &link;
    });
    return oldest;
}

// What grew beyond the rules, as when the tenth member came or many join at one seed. Who has just
// come is not counted yet: who only explored closes the link in time, and no friend has to go.
void Overlay::trim(Now now) {
    while (count_settled_accepted(now.monotonic) > kAccepted && core_.outbox.has_room()) {
        Link* const spare = spare_accepted(now.monotonic);
        if (spare == nullptr) break;
        close_full(*spare, now);
    }
    while (leaf_count() > leaves_max() && core_.outbox.has_room()) {
        Link* const leaf = spare_leaf(now.monotonic);
        if (now.monotonic - leaf->opened_at < kSurplusTime) break;
        close_full(*leaf, now);
    }
    // Our own choice goes one at a time, so that the other end finds another before the next.
    if (has_chosen_too_many()) close_newest_chosen(now);
}

void Overlay::close_newest_chosen(Now now) {
    Link* newest = nullptr;
    links_.for_each([&](Link& link) {
        if (!link.is_chosen() || now.monotonic - link.opened_at < kSurplusTime) return;
        if (is_asked_for(link) || is_needed(link) || !is_counted(link)) return;
        if (newest == nullptr || link.opened_at > newest->opened_at) newest = &link;
    });
    if (newest != nullptr) close_full(*newest, now);
}

bool Overlay::is_asked_for(const Endpoint& at) const {
    const auto found = candidates_.find(at);
    return found != candidates_.end() && found->second.source == LearntFrom::operator_;
}

void Overlay::close_full(Link& link, Now now) {
    std::vector<Endpoint> handed;
    Ways ways(membership_);
    for (const Member* member : membership_.draw(kHandedMax, [&](const Member& each) {
             return each.id != link.id() && each.state == MemberState::alive &&
                    !each.presence().addresses.empty() && !each.has_flag(wire::kFlagLeaf);
         })) {
        // One that it names itself: where it was reached may mean nothing to another.
        const std::vector<Endpoint> best = ways.to(*member);
        const auto named = std::ranges::find_first_of(best, member->presence().addresses);
        if (named != best.end()) handed.push_back(*named);
    }
    note_full(link.id(), now.monotonic);
    if (!link.is_chosen() && turned_away_.size() < kAvoidedMax)
        turned_away_.try_emplace(link.id(), Turned{now.monotonic, {}}).first->second.last =
            now.monotonic;
    links_.close(link, {wire::CloseReason::full, handed}, "room was made for others", now);
}

void Overlay::note_full(const crypto::NodeId& id, Instant now) {
    if (full_.size() < kAvoidedMax) full_[id] = now + kFullTime;
}

// ---- leaves, sites and hosts that cannot be dialled ---------------------------------------------

// Rule 6. Hubs that an operator named stay first, then those of the own site, then the oldest.
void Overlay::tend_hubs(Now now) {
    std::vector<Link*> hubs;
    std::vector<Link*> surplus;
    links_.for_each([&](Link& link) {
        const bool is_hub = !link.is_leaf() && link.service() == Link::Service::all;
        (is_hub ? hubs : surplus).push_back(&link);
    });
    std::ranges::stable_sort(hubs, {}, [&](const Link* link) {
        return std::tuple(!is_asked_for(*link), !sites_.partners().contains(link->id()),
                          link->opened_at);
    });
    for (; hubs.size() > kHubs; hubs.pop_back()) surplus.push_back(hubs.back());
    for (Link* const link : surplus) {
        if (hubs.empty() || now.monotonic - link->opened_at < kSurplusTime) continue;
        if (core_.is_auto_leaf && !link->has_detour) continue;
        close_full(*link, now);
    }
    if (hubs.size() < kHubs) dial_hubs(now.monotonic);
}

// Rule 5. It waits until rule 2 has what it wants, which mostly brings a hub already.
void Overlay::search_hub(Instant now) {
    if (now < hub_search_at_ || wants_links(now)) return;
    hub_search_at_ = now + kHubSearchPause;
    dial_hubs(now);
}

// Several at once: most may be out of reach, and the surplus is closed again.
void Overlay::dial_hubs(Instant now) {
    const auto is_free_hub = [&](const Member& member) {
        return member.state == MemberState::alive && !member.is_linked &&
               !is_avoided(member.id, now) && !has_no_room(member.id, now) &&
               member.spoken != nullptr && !member.has_flag(wire::kFlagLeaf);
    };
    for (const Member* member : membership_.draw(kHubs, is_free_hub))
        if (core_.outbox.has_room()) dial_member(*member, now);
}

void Overlay::handle_mode_changed(Instant now) {
    full_.clear();
    tend_at_ = plan_at_ = now;
    for (const auto& [id, member] : membership_.all()) add_member(id, now);
}

std::size_t Overlay::leaf_count() const {
    return core_.is_leaf() ? 0 : static_cast<std::size_t>(std::popcount(links_.leaves()));
}

std::size_t Overlay::leaves_max() const {
    const std::size_t links = core_.config.limits.links;
    const std::size_t others = links_.size() - leaf_count() + kSpareLinks;
    return std::max(kDependentsMax * links / kLinksMax, links - std::min(links, others));
}

// The newest leaf that has another hub, or else the newest of all. Within its first second
// a leaf may not have said which it is, so those come last.
Link* Overlay::spare_leaf(Instant now) {
    Link* spare = nullptr;
    const auto rank = [&](const Link& link) {
        const bool has_said = now - link.opened_at >= kSurplusTime;
        return std::tuple(has_said, !link.is_primary_hub, link.opened_at);
    };
    links_.for_each([&](Link& link) {
        if (is_own_leaf(link) && (spare == nullptr || rank(link) > rank(*spare))) spare = &link;
    });
    return spare;
}

bool Overlay::is_dependent(const Link& link) const {
    if (link.is_chosen() || is_own_leaf(link)) return false;
    const auto turned = turned_away_.find(link.id());
    if (turned != turned_away_.end() && turned->second.last - turned->second.first >= kFullTime / 2)
        return true;
    return is_behind_nat(link);
}

bool Overlay::is_behind_nat(const Link& link) const {
    const Member* const member = membership_.find(link.id());
    if (member == nullptr || link.at().is_link_local() || link.at().is_loopback()) return false;
    const std::vector<Endpoint>& own = member->presence().addresses;
    return !own.empty() && own.size() < kOwnAddressesMax &&
           std::ranges::find(own, link.at().address, &Endpoint::address) == own.end();
}

// Rule 7. One stays a dependent for as long as its link lasts.
void Overlay::find_dependents() {
    std::erase_if(dependents_, [&](const auto& id) { return links_.find(id) == nullptr; });
    const std::size_t most = kDependentsMax * core_.config.limits.links / kLinksMax;
    links_.for_each([&](const Link& link) {
        if (dependents_.size() + leaf_count() < most && is_dependent(link))
            dependents_.insert(link.id());
    });
}

void Overlay::handle_routes(const Link& from, ByteView bytes, Instant now) {
    if (!sites_.handle_routes(from, bytes)) core_.count(Counter::refused_malformed_frames);
    plan_at_ = std::min(plan_at_, now + kPlanDelay);
}

void Overlay::follow_sites(Instant now) {
    plan_at_ = now + kPlanInterval;
    const std::set<crypto::NodeId> before = sites_.partners();
    sites_.plan();
    if ((partners_at_ > now && sites_.partners() == before) || links_.is_full()) return;
    partners_at_ = now + kPartnerInterval;
    for (const crypto::NodeId& id : sites_.partners())
        if (links_.find(id) == nullptr && !is_avoided(id, now) &&
            !(core_.is_leaf() && has_no_room(id, now)))
            dial_member(*membership_.find(id), now);
}

// ---- between networks ---------------------------------------------------------------------------
// Rule 9.

std::uint32_t Overlay::side_of(const Endpoint& at) const {
    const Interface* const interface = beacons_->interface_of(at);
    return interface != nullptr ? interface->index : 0;
}

bool Overlay::has_several_sides() const {
    return beacons_ != nullptr &&
           std::ranges::adjacent_find(beacons_->interfaces(), std::not_equal_to<>(),
                                      &Interface::index) != beacons_->interfaces().end();
}

std::size_t Overlay::count_on_side(std::uint32_t side) const {
    std::size_t count = 0;
    links_.for_each([&](const Link& link) {
        count += !link.is_leaf() && side_of(link.origin()) == side ? 1U : 0U;
    });
    return count;
}

bool Overlay::is_needed(const Link& link) const {
    const auto full_hosts = static_cast<std::size_t>(std::popcount(links_.hubs()));
    return (!link.is_leaf() && full_hosts <= kRelaysMin) ||
           (has_several_sides() && count_on_side(side_of(link.origin())) <= kRelaysMin);
}

// Where there is no link left, also who has just had no room: rule 3 makes it take this node.
void Overlay::rejoin_sides(Instant now) {
    for (const std::uint32_t side : std::exchange(thinned_sides_, {})) {
        const std::size_t count = count_on_side(side);
        if (count >= kRelaysMin) continue;
        const auto fits = [&](const Member& member) {
            return !member.is_gone() && !member.is_linked && member.reached_at.port != 0 &&
                   side_of(member.reached_at) == side && !member.has_flag(wire::kFlagLeaf) &&
                   !is_avoided(member.id, now) && (count == 0 || !has_no_room(member.id, now));
        };
        for (const Member* member : membership_.draw(kRelaysMin - count, fits))
            if (core_.outbox.has_room()) handshakes_.dial(member->reached_at, 4, now);
    }
}

}  // namespace hearsay::gossip
