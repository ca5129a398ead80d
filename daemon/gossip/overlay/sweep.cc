#include "daemon/gossip/overlay/sweep.h"

#include "daemon/gossip/overlay/ways.h"

namespace hearsay::gossip {

void Sweep::handle_suspicion(Instant now) {
    if (suspected_at_ && now - *suspected_at_ < kWindow) begin(kTries, now);
    suspected_at_ = now;
}

void Sweep::begin(unsigned tries, Instant now) {
    const bool is_under_way = until_ > now;
    until_ = now + kLength;
    if (is_under_way) return;
    tries_ = tries;
    next_at_ = now;
    unasked_.clear();
    unasked_.reserve(membership_.all().size());
    for (const auto& [id, member] : membership_.all()) unasked_.push_back(id);
}

void Sweep::handle_timeout(Instant now) {
    for (auto it = asked_.begin(); it != asked_.end();) {
        auto& [at, asked] = *it;
        if (asked.again_at > now) {
            ++it;
        } else if (asked.tries_left > 0) {
            ask(at, asked, now);
            ++it;
        } else {
            membership_.accuse(asked.id, now, asked.is_recheck ? Silence::recheck : Silence::probe);
            it = asked_.erase(it);
        }
    }
    if (next_recheck_at_ <= now) recheck(now);
    if (watch_at_ && *watch_at_ <= now) ask_former(now);
    if (first_at_ && *first_at_ <= now) {
        first_at_.reset();
        begin(kWatchTries, now);
    }
    if (until_ <= now) {
        next_at_ = until_;  // over, also when its end was slept through
        std::vector<crypto::NodeId>().swap(unasked_);
    } else if (next_at_ <= now) {
        ask_another(now);
    }
}

void Sweep::ask_another(Instant now) {
    next_at_ = now + kPause;
    if (asked_.size() >= kAskedMax || !core_.outbox.has_room()) return;
    if (const Member* const member = draw()) ask(*member, tries_, now);
}

void Sweep::ask_former(Instant now) {
    *watch_at_ = now + kWatchPause;
    if (asked_.size() >= kAskedMax || !core_.outbox.has_room()) return;
    const auto found = membership_.draw(1, [](const Member& member) {
        return member.is_watched && !member.is_linked &&
               (member.state == MemberState::alive || member.state == MemberState::suspect);
    });
    if (found.empty())
        watch_at_.reset();
    else
        ask(*found.front(), kWatchTries, now);
}

void Sweep::recheck(Instant now) {
    if (membership_.next_recheck().value_or(Instant::max()) > now) return;
    next_recheck_at_ = now + kPause;
    if (asked_.size() >= kAskedMax || !core_.outbox.has_room()) return;
    const Member* const member = membership_.take_recheck(now);
    if (member == nullptr) return;
    Asked* const asked = ask(*member, kTries, now);
    if (asked != nullptr && asked->id == member->id)
        asked->is_recheck = true;
    else  // no address, or one that is being probed for another member
        membership_.accuse(member->id, now, Silence::recheck);
}

void Sweep::forget_asked() {
    std::erase_if(asked_, [](const auto& entry) { return !entry.second.is_recheck; });
    for (auto& [at, asked] : asked_) asked.tries_left = kTries;
}

Sweep::Asked* Sweep::ask(const Member& member, unsigned tries, Instant now) {
    const std::vector<Endpoint> ways = Ways(membership_).to(member);
    if (ways.empty() || !ways.front().is_dialable()) return nullptr;
    const Endpoint& at = ways.front();
    const auto [place, is_new] = asked_.try_emplace(at, Asked{member.id, tries, now});
    if (is_new) ask(at, place->second, now);
    return &place->second;
}

// A living member without a link here that was not drawn before.
const Member* Sweep::draw() {
    while (!unasked_.empty()) {
        std::swap(unasked_[core_.random.below(unasked_.size())], unasked_.back());
        const Member* const member = membership_.find(unasked_.back());
        unasked_.pop_back();
        if (member != nullptr && member->state == MemberState::alive && !member->is_linked)
            return member;
    }
    return nullptr;
}

void Sweep::ask(const Endpoint& at, Asked& asked, Instant now) {
    // While the network's secret changes, perhaps the other side has only our next one.
    handshakes_.knock(at, asked.tries_left % core_.network.secrets.size());
    --asked.tries_left;
    asked.again_at = now + kTryPause;
}

std::optional<Instant> Sweep::next_deadline() const {
    std::optional<Instant> next = earliest(watch_at_, first_at_);
    for (const auto& [at, asked] : asked_) next = earliest(next, asked.again_at);
    if (const auto due = membership_.next_recheck())
        next = earliest(next, std::max(*due, next_recheck_at_));
    if (next_at_ < until_) next = earliest(next, next_at_);
    return next;
}

}  // namespace hearsay::gossip
