#include "daemon/messaging/queues/completeness.h"

#include <algorithm>

namespace hearsay::host {

// A host that goes may have brought its jobs to only one other holder, so that begins a round too.
void Completeness::follow(const Rosters& rosters, Instant now) {
    self_ = rosters.snapshot.self;
    round_ = std::max(round_, rosters.snapshot.epoch << 16 & kNever);
    if (std::exchange(was_holder_, holders_.has_self) && !holders_.has_self) refills_to_.reset();
    bool has_changed = std::exchange(term_, holders_.term) != holders_.term;
    std::map<crypto::NodeId, Peer> before = std::exchange(peers_, {});
    if (has_changed) before.clear();
    for (const Holders::Holder& holder : holders_.all) {
        if (!holder.is_other()) continue;
        const auto known = before.extract(holder.id);
        const bool is_new = known.empty() || known.mapped().epoch != holder.epoch;
        Peer& peer = peers_[holder.id] = is_new ? Peer{holder.epoch} : known.mapped();
        has_changed |= is_new;
        peer.is_able = holder.is_able();
        peer.is_readable = !holder.is_unreadable();
        peer.is_passed_over = holder.is_silent;
        peer.is_silent |= holder.is_silent && (!peer.has_spoken || peer.echo == round_);
        if (!peer.is_able) peer.owed.reset();
    }
    const auto gone = std::erase_if(refilling_, [&](const auto& entry) {
        const gossip::MemberSnapshot* const host = rosters.member(entry.first);
        return host == nullptr || host->is_gone();
    });
    if (has_changed || !before.empty() || gone > 0) begin_round(now);
}

void Completeness::begin_round(Instant now) {
    ++round_;
    is_complete_ = false;
    for (auto& [host, peer] : peers_)
        if (!peer.is_silent) peer.heard_at = now;
}

void Completeness::forget_silence() {
    for (auto& [host, peer] : peers_) {
        peer.is_silent = peer.is_passed_over = false;
        peer.has_spoken = true;
    }
}

void Completeness::note_import(bool goes_on, Instant now) {
    imports_until_ = goes_on ? now + kImportPauseMax : now;
    refills_to_.reset();
    is_complete_ = false;
}

void Completeness::follow_database(Instant now, Alarm& alarm) {
    if (std::exchange(resets_, database_.resets()) != database_.resets()) {
        for (auto& [host, peer] : peers_) peer = {peer.epoch, peer.is_able, peer.is_readable};
        awaited_batch_ = settled_ = 0;
        refills_to_.reset();
        begin_round(now);
    }
    if (std::exchange(was_failing_, database_.is_failing()) != database_.is_failing())
        begin_round(now);
    if (database_.is_salvaging()) refills_to_.reset();
    if (now < imports_until_)
        alarm.set(imports_until_);
    else if (!refills_to_ && database_.is_known() && !database_.is_salvaging())
        refills_to_ = database_.status().last_batch;
}

void Completeness::serve(bool is_informed, bool is_stopping, Instant now, Alarm& alarm) {
    is_stopping_ = is_stopping;
    follow_database(now, alarm);
    if (std::erase_if(refilling_, [&](const auto& entry) { return entry.second <= now; }) > 0)
        begin_round(now);
    for (const auto& [host, until] : refilling_) alarm.set(until);
    is_complete_ = holders_.has_self && is_informed && database_.is_known() &&
                   !database_.is_failing() && refills_to_ && refilling_.empty();
    for (auto& [host, peer] : peers_) {
        if (lacks_echo_of(host)) {
            peer.is_silent |= now >= peer.heard_at + kSilenceMax;
            if (!peer.is_silent) alarm.set(peer.heard_at + kSilenceMax);
            is_complete_ &= peer.is_silent;
        }
        settle(peer.vouched, peer.awaited);
    }
    if (is_complete_) settle(database_.status().last_batch, awaited());
}

void Completeness::settle(std::uint64_t batches, const std::vector<crypto::NodeId>& awaited) {
    for (const crypto::NodeId& holder : awaited)
        if (holder != self_) batches = std::min(batches, batches_at_(holder));
    settled_ = std::max(settled_, batches);
}

// A holder that stops will bring no later job to the others.
std::vector<crypto::NodeId> Completeness::awaited() const {
    std::vector<crypto::NodeId> hosts;
    for (const auto& [host, peer] : peers_)
        if (peer.owed || (is_stopping_ && peer.is_able)) hosts.push_back(host);
    return hosts;
}

bool Completeness::lacks_echo_of(const crypto::NodeId& holder) const {
    const auto peer = peers_.find(holder);
    return holders_.has_self && !database_.is_failing() && peer != peers_.end() &&
           peer->second.is_readable && peer->second.echo != round_;
}

std::optional<crypto::NodeId> Completeness::find_silent() const {
    for (const auto& [host, peer] : peers_)
        if (peer.is_silent && lacks_echo_of(host)) return host;
    return std::nullopt;
}

// ---- pages and acks -----------------------------------------------------------------------------

PageOrder Completeness::order_for(const crypto::NodeId& holder, const Peer& peer) const {
    const std::uint64_t batches = batches_at_(holder);
    return {peer.owed && batches >= *peer.owed ? peer.round : 0,
            !refills_to_ || batches < *refills_to_};
}

PageOrder Completeness::tell(const crypto::NodeId& holder) {
    const auto peer = peers_.find(holder);
    if (peer == peers_.end()) return {};
    return peer->second.told = order_for(holder, peer->second);
}

void Completeness::handle_page(const crypto::NodeId& sender, const PageOrder& told, Instant now) {
    if (told.is_refilling)
        refilling_[sender] = now + kSilenceMax;
    else if (refilling_.erase(sender) > 0)
        begin_round(now);
    if (const auto peer = peers_.find(sender); peer != peers_.end()) {
        peer->second.echo = told.echo;
        peer->second.has_spoken = true;
        // A holder that hears nothing would never echo a round, however often it sends.
        if (!peer->second.is_passed_over) {
            peer->second.heard_at = now;
            peer->second.is_silent = false;
        }
    }
    is_complete_ &= !told.is_refilling && !lacks_echo_of(sender);
}

// Publishers would time out waiting for a holder that has yet to fetch a large backlog.
void Completeness::handle_ack(const crypto::NodeId& holder, const AckOrder& told, bool is_near) {
    const auto found = peers_.find(holder);
    if (found == peers_.end()) return;
    Peer& peer = found->second;
    if (std::exchange(peer.round, told.round) != told.round) peer.owed.reset();
    if (!peer.owed && is_near && peer.is_able && holders_.has_self)
        peer.owed = database_.status().last_batch;
    if (!told.is_complete) return;
    peer.vouched = batches_at_(holder);
    peer.awaited = told.awaited;
}

// A host that is no holder drops only settled batches. Returns 0 if it waits for none.
std::uint64_t Completeness::last_unsettled() const {
    const std::uint64_t last = holders_.has_self ? awaited_batch_ : database_.status().last_batch;
    return last > settled_ ? last : 0;
}

bool Completeness::is_page_urgent(const crypto::NodeId& holder) const {
    const auto found = peers_.find(holder);
    if (found == peers_.end()) return false;
    const Peer& peer = found->second;
    return order_for(holder, peer) != peer.told ||
           batches_at_(holder) < std::max(peer.owed.value_or(0), last_unsettled());
}

bool Completeness::is_page_due(const crypto::NodeId& holder) const {
    const auto peer = peers_.find(holder);
    return peer != peers_.end() && (last_unsettled() > 0 || peer->second.told.is_refilling);
}

}  // namespace hearsay::host
