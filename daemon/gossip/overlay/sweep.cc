#include "daemon/gossip/overlay/sweep.h"

namespace hearsay::gossip {

void Sweep::handle_departure(Instant now) {
    const bool follows_another = departed_at_ && now - *departed_at_ < kWindow;
    are_departures_many_ = follows_another || (sweep_at_ && are_departures_many_);
    departed_at_ = now;
    sweep_at_ = sweep_at_.value_or(now + kSweepDelay);
}

void Sweep::handle_link_down(const ClosedLink& closed, Instant now) {
    if (closed.is_silent || closed.has_other_links || watched_.size() >= kProbesMax) return;
    watched_[closed.id] = {now + kWatchDelay, closed.is_surplus ? now : now + kWatchTime};
    watched_due_ = earliest(now + kWatchDelay, watched_due_);
}

void Sweep::note_slept() {
    for (auto& [id, probe] : probes_) probe.tries_left = kTries;
}

void Sweep::handle_timeout(Instant now) {
    begin_due_walk(now);
    Ways ways(membership_);
    if (walk_ && walk_->step_at <= now) step(ways, now);
    if (watched_due_ && *watched_due_ <= now) probe_watched(ways, now);
    while (const Member* const member = has_room() ? membership_.take_recheck(now) : nullptr)
        begin_probe(*member, ways, now);
    if (!probes_due_ || *probes_due_ > now) return;
    probes_due_.reset();
    const bool is_counted = links_.heard_count(now) > 0;
    for (auto probe = probes_.begin(); probe != probes_.end();) {
        if (go_on(probe->first, probe->second, is_counted, now))
            probes_due_ = earliest((probe++)->second.again_at, probes_due_);
        else
            probe = probes_.erase(probe);
    }
}

std::optional<Instant> Sweep::next_deadline() const {
    std::optional<Instant> next = earliest(probes_due_, watched_due_);
    next = earliest(next, walk_ ? walk_->step_at : sweep_at_);
    return has_room() ? earliest(next, membership_.next_recheck()) : next;
}

// ---- whom to probe ------------------------------------------------------------------------------

// A walk that is under way is finished first, or constant churn would keep it at its beginning.
void Sweep::begin_due_walk(Instant now) {
    if (!walk_ && sweep_at_ && *sweep_at_ <= now) {
        sweep_at_.reset();
        if (!links_.acts_as_leaf()) begin_walk(are_departures_many_ ? 2 : 1, now);
    }
}

void Sweep::begin_walk(std::size_t wanted, Instant now) {
    for (auto& [id, probe] : probes_) probe.is_of_walk = false;
    walk_ = {core_.self_id, wanted, wanted, now};
}

void Sweep::step(Ways& ways, Instant now) {
    walk_->step_at = now + kStepPause;
    if (probes_.size() + walk_->step_size > kProbesMax) return;
    const std::vector<const Member*> members = next_in_ring(walk_->last, walk_->step_size);
    if (members.empty()) return walk_.reset();
    walk_->last = members.back()->id;
    walk_->step_size = std::min(2 * walk_->step_size, kStepMax);
    for (auto member = members.begin(); walk_ && member != members.end(); ++member) {
        const Link* const link = links_.find((*member)->id);
        if (link == nullptr)
            begin_probe(**member, ways, now).is_of_walk = true;
        else if (link->is_heard(now))
            note_living(**member);
    }
}

// The ring begins above this node's key and ends below it.
std::vector<const Member*> Sweep::next_in_ring(const crypto::NodeId& after,
                                               std::size_t count) const {
    const auto place = [&](const crypto::NodeId& id) { return std::pair(id < core_.self_id, id); };
    std::vector<const Member*> members;
    for (const auto& [id, member] : membership_.all())
        if (!member.is_gone() && place(id) > place(after)) members.push_back(&member);
    const auto end = members.begin() + static_cast<std::ptrdiff_t>(std::min(count, members.size()));
    std::partial_sort(members.begin(), end, members.end(), [&](const Member* a, const Member* b) {
        return place(a->id) < place(b->id);
    });
    members.erase(end, members.end());
    return members;
}

void Sweep::note_living(const Member& member) {
    const bool sweeps = member.spoken != nullptr && !member.has_flag(wire::kFlagLeaf);
    if (walk_ && sweeps && --walk_->wanted == 0) walk_.reset();
}

void Sweep::probe_watched(Ways& ways, Instant now) {
    watched_due_.reset();
    for (auto entry = watched_.begin(); entry != watched_.end();) {
        auto& [id, watch] = *entry;
        const Member* const member = membership_.find(id);
        bool is_over = member == nullptr || member->is_gone() || member->is_linked;
        if (!is_over && watch.probe_at <= now) {
            watch.probe_at = now + kWatchPause;
            is_over = has_room() && watch.probe_at > watch.until;
            if (has_room()) begin_probe(*member, ways, now);
        }
        if (!is_over) watched_due_ = earliest(watch.probe_at, watched_due_);
        entry = is_over ? watched_.erase(entry) : std::next(entry);
    }
}

// ---- one probe ----------------------------------------------------------------------------------

Sweep::Probe& Sweep::begin_probe(const Member& member, Ways& ways, Instant now) {
    std::vector<Endpoint> addresses = ways.to(member);
    std::erase_if(addresses, [](const Endpoint& at) { return !at.is_dialable(); });
    Probe& probe = probes_.try_emplace(member.id, Probe{std::move(addresses), now}).first->second;
    probes_due_ = earliest(probe.again_at, probes_due_);
    return probe;
}

bool Sweep::go_on(const crypto::NodeId& id, Probe& probe, bool is_counted, Instant now) {
    if (probe.again_at > now) return true;
    const Member* const member = membership_.find(id);
    const Link* const link = links_.find(id);
    if (member == nullptr || !member->is_probed() || (link != nullptr && link->is_heard(now)))
        return false;
    if (is_counted && (probe.tries_left == 0 || probe.addresses.empty())) {
        watched_.erase(id);  // if it refutes this, only the way from here is gone
        membership_.accuse(id, now, Silence::probe);
        return false;
    }
    if (!core_.outbox.has_room()) return true;
    probe.again_at = now + kTryPause + core_.grace / kTries;
    if (probe.addresses.empty()) return true;
    // Every other HELLO goes to the likeliest address.
    const std::size_t place = probe.sent % 2 == 0 ? 0 : (probe.sent + 1) / 2;
    handshakes_.knock(probe.addresses[place % probe.addresses.size()]);
    ++probe.sent;
    if (is_counted) --probe.tries_left;
    return true;
}

void Sweep::handle_answer(const Endpoint& at, Instant now) {
    for (auto& [id, probe] : probes_) {
        if (std::ranges::count(probe.addresses, at) == 0) continue;
        // The handshake gets as long as the HELLOs had, from when there is room for it.
        const bool has_begun = handshakes_.identify(at, now);
        if (!std::exchange(probe.was_answered, has_begun) || !has_begun) probe.tries_left = kTries;
    }
}

void Sweep::handle_identity(const Identity& identity, Instant now) {
    if (const auto found = probes_.find(identity.id); found != probes_.end()) {
        const Member* const member = membership_.find(identity.id);
        if (member != nullptr && found->second.is_of_walk) note_living(*member);
        membership_.note_proof(identity.id, now);
        probes_.erase(found);
    }
    for (auto& [id, probe] : probes_) std::erase(probe.addresses, identity.at);
}

}  // namespace hearsay::gossip
