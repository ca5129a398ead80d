#include "daemon/gossip/direct/links.h"

#include "base/byte_io.h"

namespace hearsay::gossip {

// ---- dialling -----------------------------------------------------------------------------------

DirectLinks::Host& DirectLinks::host_of(const crypto::NodeId& id) {
    if (hosts_.size() >= kHostsMax && !hosts_.contains(id))
        std::erase_if(hosts_,
                      [&](const auto& one) { return !links_.contains(one.second.session); });
    return hosts_[id];
}

bool DirectLinks::reach(const crypto::NodeId& id, std::uint64_t epoch, const Addresses& addresses,
                        Instant now) {
    Host& host = host_of(id);
    if (host.epoch < epoch) host = {.epoch = epoch};
    const auto found = links_.find(host.session);
    const DirectLink* const link = found == links_.end() ? nullptr : &found->second.link;
    const bool is_linked = link != nullptr && link->takes_letters(now);
    // The end that has dialled renews it, as the other may not get through a NAT.
    const Duration renew_after = is_linked && link->facts().is_initiator
                                     ? DirectLink::kRenewAfter
                                     : (DirectLink::kRenewAfter + DirectLink::kRetireAfter) / 2;
    if (std::exchange(host.may_have_moved, false) && is_linked) {
        const std::vector<Endpoint> best = addresses();
        if (!best.empty() &&
            (best.front() != link->facts().at || handshakes_.would_leave(link->facts().path())))
            dials_.emplace_back(best.front(), id);
    }
    if (!is_linked || link->age(now) >= renew_after) dial(id, host, addresses, now);
    return is_linked;
}

void DirectLinks::note_moved() {
    for (auto& [id, host] : hosts_) host.may_have_moved = true;
}

void DirectLinks::dial(const crypto::NodeId& id, Host& host, const Addresses& addresses,
                       Instant now) {
    const Duration since = host.dialled_at ? now - *host.dialled_at : Duration::max();
    if (since < host.pause || (host.is_unanswered && since < Handshakes::kDialWait)) return;
    host.pause = since > 4 * host.pause ? kDialPauseMin : std::min(2 * host.pause, kDialPauseMax);
    host.dialled_at = now;
    host.was_unanswered = std::exchange(host.is_unanswered, true);
    for (const Endpoint& at : addresses()) {
        dials_.emplace_back(at, id);
        if (!host.was_unanswered) return;  // the best one will do
    }
}

std::optional<Instant> DirectLinks::hopeful_since(const crypto::NodeId& id) const {
    const auto found = hosts_.find(id);
    if (found == hosts_.end() || !found->second.is_unanswered || found->second.was_unanswered)
        return std::nullopt;
    return found->second.dialled_at;
}

void DirectLinks::establish(Established established, Instant now) {
    const wire::SessionId session = established.our_session;
    if (links_.size() >= kCountMax) return core_.count(Counter::refused_links_full);
    const double rate = core_.config.limits.publisher_rate;
    const auto [added, is_new] = links_.emplace(
        session, Entry{DirectLink(core_, uplink_, std::move(established), now), {rate, rate}});
    if (!is_new) return;
    core_.count(Counter::direct_links_opened);
    if (added->second.link.is_confirmed()) note_confirmed(added->second.link);
    update(added->second);
}

void DirectLinks::note_confirmed(DirectLink& link) {
    const Established& facts = link.facts();
    Host& host = host_of(facts.peer);
    // The old path may be dead or slow, and later messages must not overtake those that wait there.
    const auto old = links_.find(host.session);
    if (old != links_.end() && old->second.link.facts().path() != facts.path() &&
        old->second.link.facts().peer_epoch == facts.peer_epoch) {
        old->second.link.sender().pass_routed_to(link.sender());
        update(old->second);
    }
    host.session = facts.our_session;
    host.epoch = std::max(host.epoch, facts.peer_epoch);
    if (facts.is_initiator) host.is_unanswered = false;
    has_news_ = true;
}

// ---- letters ------------------------------------------------------------------------------------

bool DirectLinks::has_room(const crypto::NodeId& id, std::size_t size) const {
    const DirectLink* const link = find(id);
    return link == nullptr || (sending_bytes_ + size <= kSendingBytesMax &&
                               link->sender().bytes() + size <= kLinkBytesMax);
}

const DirectLink* DirectLinks::find(const crypto::NodeId& id) const {
    const auto host = hosts_.find(id);
    const auto link = host == hosts_.end() ? links_.end() : links_.find(host->second.session);
    return link == links_.end() ? nullptr : &link->second.link;
}

void DirectLinks::send(const crypto::NodeId& host, DirectLetter&& letter) {
    Entry& entry = links_.at(hosts_.at(host).session);
    if (!letter.routed) core_.count(Counter::direct_sent);
    entry.link.sender().push(std::move(letter));
    update(entry);
}

bool DirectLinks::handle_packet(const Endpoint& from, const wire::Sealed& packet, Instant now) {
    const auto found = links_.find(packet.session);
    if (found == links_.end() || from != found->second.link.facts().at) return false;
    Entry& entry = found->second;
    const bool was_confirmed = entry.link.is_confirmed();
    const auto take = [&](wire::Extra kind, std::uint32_t number, Bytes& batch) {
        return check_batch(entry, kind, number, batch, now);
    };
    entry.link.handle_packet(packet,
                             kReceivingBytesMax - std::min(receiving_bytes_, kReceivingBytesMax),
                             std::cref(take), arena_, now);
    std::ranges::copy(entry.link.sender().take_acked(), std::back_inserter(acked_routed_));
    if (!was_confirmed && entry.link.is_confirmed()) note_confirmed(entry.link);
    update(entry);
    if (entry.link.is_closed() || entry.lacks_signature)
        end(packet.session, wire::CloseReason::silent, now);
    return true;
}

bool DirectLinks::check_batch(Entry& entry, wire::Extra kind, std::uint32_t number, Bytes& batch,
                              Instant now) {
    if (!entry.batches.take(1, now)) {
        core_.count(Counter::refused_publisher_rate);
        return false;
    }
    if (kind == wire::Extra::routed_segment) return take_routed(batch, now);
    const Established& facts = entry.link.facts();
    if (kind == wire::Extra::unsigned_segment) {
        if (take_unsigned(facts, batch)) return true;
        core_.count(Counter::refused_unsigned);
        entry.lacks_signature = true;
        return false;
    }
    ByteReader reader(batch);
    const auto signature = reader.fixed<crypto::Signature>();
    Bytes message = wire::direct_signed_bytes(
        core_.network.id, {facts.peer, core_.self_id, facts.our_session, number}, reader.rest());
    if (!desk_.ask(VerifyDesk::Purpose::direct, ++last_check_, facts.peer, std::move(message),
                   signature, now))
        return false;
    receiving_bytes_ += batch.size();
    unchecked_.emplace(last_check_, Received{facts.peer, facts.peer_epoch, std::move(batch)});
    return true;
}

std::optional<DirectLinks::Received> DirectLinks::handle_verdict(std::uint64_t key, bool is_valid) {
    auto checked = unchecked_.extract(key);
    if (checked.empty()) return std::nullopt;
    receiving_bytes_ -= checked.mapped().bytes.size();
    core_.count(is_valid ? Counter::batches_verified : Counter::refused_bad_signature);
    return is_valid ? std::optional(std::move(checked.mapped())) : std::nullopt;
}

DirectLinks::Copy DirectLinks::judge(const crypto::NodeId& sender, const Letter::Resent& resent,
                                     Instant now) {
    const auto open = links_.find(resent.session);
    if (open != links_.end() && open->second.link.facts().peer == sender) {
        // In both cases the link may only have been slow, and cannot bring the question any more.
        if (resent.batch == 0) return Copy::first;
        if (open->second.link.received().contains(resent.batch)) return Copy::repeat;
        end(resent.session, wire::CloseReason::silent, now);
    }
    const auto found = ended_.find(resent.session);
    if (found == ended_.end() || found->second.host != sender) return Copy::unknown;
    return found->second.received.contains(resent.batch) ? Copy::repeat : Copy::first;
}

// ---- time, and the end of a link ----------------------------------------------------------------

void DirectLinks::update(Entry& entry) {
    sending_bytes_ -= std::exchange(entry.sending_bytes, entry.link.sender().bytes());
    sending_bytes_ += entry.sending_bytes;
    receiving_bytes_ -= std::exchange(entry.receiving_bytes, entry.link.partial_bytes());
    receiving_bytes_ += entry.receiving_bytes;
    const wire::SessionId session = entry.link.facts().our_session;
    const Instant due = entry.link.next_deadline();
    auto node = deadlines_.extract({std::exchange(entry.due, due), session});
    if (node.empty()) return void(deadlines_.emplace(due, session));
    node.value().first = due;
    deadlines_.insert(std::move(node));
}

void DirectLinks::end(wire::SessionId session, wire::CloseReason reason, Instant now) {
    auto node = links_.extract(session);
    Entry& entry = node.mapped();
    DirectLink& link = entry.link;
    link.close(reason, now);
    for (DirectLetter& one : link.sender().take_all(link.facts()))
        one.routed ? lost_routed_.push_back(one.routed->uid)
                   : undelivered_.push_back(std::move(one));
    sending_bytes_ -= entry.sending_bytes;
    receiving_bytes_ -= entry.receiving_bytes;
    deadlines_.erase({entry.due, session});
    if (ended_order_.size() == kEndedMax) {
        ended_.erase(ended_order_.front());
        ended_order_.pop_front();
    }
    ended_order_.push_back(session);
    ended_[session] = {link.facts().peer, std::move(link.received())};
}

void DirectLinks::close_if(const std::function<bool(const Established&)>& fits,
                           wire::CloseReason reason, Instant now) {
    for (const auto& [due, session] : std::set(deadlines_))
        if (fits(links_.at(session).link.facts())) end(session, reason, now);
}

void DirectLinks::handle_timeout(Instant now, Instant paid_up_at) {
    uplink_.set_debt(paid_up_at, core_.config.flood.rate);
    for (const auto& [at, id] : std::exchange(dials_, {})) handshakes_.dial_direct(at, id, now);
    std::vector<wire::SessionId>& due = due_;
    due.clear();
    for (auto next = deadlines_.begin(); next != deadlines_.end() && next->first <= now; ++next)
        due.push_back(next->second);
    // The outbox may be full before the last has had its turn.
    if (due.size() > 1) {
        const auto first = static_cast<std::ptrdiff_t>(core_.random.below(due.size()));
        std::rotate(due.begin(), due.begin() + first, due.end());
    }
    for (const wire::SessionId session : due) {
        Entry& entry = links_.at(session);
        if (entry.link.end_at() <= now) {
            end(session, wire::CloseReason::silent, now);
            continue;
        }
        std::ranges::move(entry.link.take_urgent(now), std::back_inserter(undelivered_));
        entry.link.handle_timeout(now);
        update(entry);
    }
}

std::optional<Instant> DirectLinks::next_deadline() const {
    if (has_news_ || !dials_.empty() || !undelivered_.empty() || !lost_routed_.empty())
        return Instant{};
    return deadlines_.empty() ? std::nullopt : std::optional(deadlines_.begin()->first);
}

void DirectLinks::forgive(Instant now) {
    for (auto& [session, entry] : links_) entry.link.forgive(now);
}

}  // namespace hearsay::gossip
