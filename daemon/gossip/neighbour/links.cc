#include "daemon/gossip/neighbour/links.h"

#include "base/insist.h"

namespace hearsay::gossip {

std::string_view explain(wire::CloseReason reason) {
    switch (reason) {
        case wire::CloseReason::leaving: return "the neighbour is leaving";
        case wire::CloseReason::replaced: return "another session replaced it";
        case wire::CloseReason::full: return "the neighbour has no room";
        case wire::CloseReason::misbehaved: return "the neighbour says this node misbehaved";
        case wire::CloseReason::secret_removed: return "its network secret was removed there";
        case wire::CloseReason::asked: return "an operator there closed it";
        case wire::CloseReason::silent: return "it had heard nothing from here for too long";
    }
    return "the neighbour closed it";
}

Links::Links(Core& core, ChunkStore& store) : core_(core), store_(store) {}

Link* Links::find(const crypto::NodeId& id) const {
    const auto found = by_id_.find(id);
    return found == by_id_.end() ? nullptr : slots_[found->second].get();
}

Link* Links::find(wire::SessionId session) const {
    const auto found = by_session_.find(session);
    return found == by_session_.end() ? nullptr : slots_[found->second].get();
}

Link* Links::towards(const crypto::NodeId& publisher, const crypto::Uid& batch) const {
    if (Link* const direct = find(publisher)) return direct;
    const StoredBatch* const stored = store_.find(batch);
    return stored == nullptr || stored->first_from == 0 ? nullptr : lowest_of(stored->first_from);
}

bool Links::is_linked_at(const Endpoint& at) const {
    return std::any_of(slots_.begin(), slots_.end(),
                       [&](const auto& link) { return link && link->at() == at; });
}

std::size_t Links::heard_count(Instant now) const {
    std::size_t count = 0;
    for_each([&](const Link& link) { count += link.is_heard(now) ? 1U : 0U; });
    return count;
}

Link* Links::establish(Established established, Instant now, bool& is_new) {
    const wire::SessionId session = established.our_session;
    if (by_session_.contains(session)) return nullptr;
    Link* link = find(established.peer);
    // A restarted neighbour remembers nothing of what we think it holds.
    if (link != nullptr && link->peer_epoch() != established.peer_epoch) {
        drop(*link, "it restarted");
        link = nullptr;
    }
    is_new = link == nullptr;
    if (link != nullptr) {
        link->add_channel(std::move(established), now);
        by_session_.emplace(session, link->slot());
        return link;
    }
    const auto free = std::find(slots_.begin(), slots_.end(), nullptr);
    if (is_full() || free == slots_.end()) {
        core_.count(Counter::refused_links_full);
        return nullptr;
    }
    const auto slot = static_cast<std::size_t>(free - slots_.begin());
    *free = std::make_unique<Link>(core_, slot, std::move(established), now);
    used_ |= mask_of(slot);
    set_leaf(**free, (*free)->is_leaf());
    by_id_.emplace((*free)->id(), slot);
    by_session_.emplace(session, slot);
    core_.count(Counter::links_opened);
    return free->get();
}

void Links::set_leaf(Link& link, bool is_leaf) {
    link.set_leaf(is_leaf);
    leaves_ = (leaves_ & ~link.mask()) | (is_leaf ? link.mask() : 0);
    hubs_ = (hubs_ & ~link.mask()) | (is_leaf ? 0 : link.mask());
}

Link* Links::random() {
    if (by_id_.empty()) return nullptr;
    auto chosen = by_id_.begin();
    std::advance(chosen, static_cast<std::ptrdiff_t>(core_.random.below(by_id_.size())));
    return slots_[chosen->second].get();
}

void Links::close(Link& link, const wire::Close& close, std::string why, Now now) {
    link.close_with(close);
    link.flush(store_, encodings_, now);
    forget(link, std::move(why), false);
    closed_.back().is_surplus = close.reason == wire::CloseReason::full;
    closed_.back().has_other_links = closed_.back().is_surplus && link.is_chosen();
    keep_closing(link, close.reason, now.monotonic + kClosingTime, now.monotonic + kClosingPause);
}

void Links::keep_closing(Link& link, wire::CloseReason reason, Instant until, Instant answer_at) {
    const wire::SessionId current = link.current().facts().our_session;
    const std::vector<wire::SessionId> sessions = link.sessions();  // it may send in any of them
    while (closing_.size() + sessions.size() > kClosingMax) closing_.erase(closing_.begin());
    for (const wire::SessionId session : sessions)
        closing_[session] = {nullptr, current, reason, until, answer_at};
    closing_[current].link = std::move(slots_[link.slot()]);
    closing_until_ = std::min(closing_until_, until);
}

void Links::end_closing(Instant now) {
    std::erase_if(closing_, [&](const auto& entry) { return entry.second.until <= now; });
    closing_until_ = Instant::max();
    for (const auto& [session, closing] : closing_)
        closing_until_ = std::min(closing_until_, closing.until);
}

void Links::answer_closed(wire::SessionId session, Now now) {
    auto found = closing_.find(session);
    if (found != closing_.end()) found = closing_.find(found->second.current);
    if (found == closing_.end() || found->second.answer_at > now.monotonic) return;
    found->second.answer_at = now.monotonic + kClosingPause;
    found->second.link->close_with({found->second.reason, {}});
    found->second.link->flush(store_, encodings_, now);
}

void Links::drop(Link& link, std::string why) {
    const std::size_t slot = link.slot();
    forget(link, std::move(why), false);
    slots_[slot].reset();
}

void Links::handle_close(Link& link, wire::CloseReason reason) {
    drop(link, std::string(explain(reason)));
    closed_.back().is_surplus = closed_.back().has_other_links = reason == wire::CloseReason::full;
}

void Links::forget(Link& link, std::string why, bool is_silent) {
    core_.count(Counter::links_lost);
    closed_.push_back({link.slot(), link.id(), link.at(), std::move(why), is_silent});
    closed_.back().origin = link.origin();
    for (const wire::SessionId session : link.sessions()) by_session_.erase(session);
    by_id_.erase(link.id());
    SiteRoutes& sites = core_.sites;
    for (LinkMask* mask :
         {&used_, &leaves_, &hubs_, &sites.outside, &sites.trunks, &sites.unplaced})
        *mask &= ~link.mask();
    store_.forget_link(link.slot());
}

void Links::handle_timeout(Now now) {
    if (closing_until_ <= now.monotonic) end_closing(now.monotonic);
    for_each([&](Link& link) {
        if (link.is_idle(now.monotonic)) return;
        for (const wire::SessionId session : link.retire_channels(now.monotonic))
            by_session_.erase(session);
        if (link.is_dead(now.monotonic)) {
            forget(link, "silent", link.was_alive() && hears_others(link, now.monotonic));
            keep_closing(link, wire::CloseReason::silent, now.monotonic + kSilentTime,
                         now.monotonic);
        } else if (link.has_worn_out_keys(now.monotonic)) {
            drop(link, "no new keys could be agreed in time");
        } else {
            link.handle_timeout(store_, now);
        }
    });
}

// When all links fall silent together, it is ours that is broken: an address has changed, a cable
// is out. Nobody is accused then, not by the last of them either. The loss of a link that always
// was the only one proves nothing either way.
bool Links::hears_others(const Link& silent, Instant now) {
    const config::Link& timing = core_.config.link;
    const Duration recently = timing.dead_after + core_.grace - timing.heartbeat_interval * 6 / 5;
    bool has_others = false;
    for (const auto& link : slots_) {
        if (!link || link.get() == &silent || !link->was_alive()) continue;
        if (link->silence(now) < recently) return true;
        has_others = true;
    }
    if (has_others) deaf_until_ = now + timing.dead_after;
    return !has_others && now >= deaf_until_;
}

void Links::flush(Now now) {
    // Turned so that its lowest bit is the slot to begin with.
    for (LinkMask rest = std::rotr(used_, static_cast<int>(flush_from_)); rest != 0;
         rest &= rest - 1) {
        const auto turned = static_cast<std::size_t>(std::countr_zero(rest));
        const std::size_t slot = (flush_from_ + turned) % kLinksMax;
        Link& link = *slots_[slot];
        if (link.is_idle(now.monotonic) || !link.flush(store_, encodings_, now)) continue;
        flush_from_ = slot;
        return;
    }
}

void Links::forgive(Instant now) {
    for_each([&](Link& link) { link.forgive(now); });
}

std::optional<Instant> Links::next_deadline() const {
    Instant next = closing_until_;
    for_each([&](const Link& link) { next = std::min(next, link.next_deadline()); });
    return next == Instant::max() ? std::nullopt : std::optional(next);
}

std::optional<std::int64_t> Links::clock_offset_ms() const {
    std::array<std::int64_t, kLinksMax + 1> all;  // asked for with every message
    std::size_t count = 0;
    for_each([&](const Link& link) {
        if (link.clock_offset_ms()) all[count++] = *link.clock_offset_ms();
    });
    if (count == 0) return std::nullopt;
    if (count == 1) return all[0];  // nobody knows who of the two is right
    all[count++] = 0;
    const auto offsets = std::span(all).first(count);
    std::sort(offsets.begin(), offsets.end());
    const std::int64_t lower = offsets[(offsets.size() - 1) / 2];
    const std::int64_t upper = offsets[offsets.size() / 2];
    return std::abs(lower) < std::abs(upper) ? lower : upper;
}

}  // namespace hearsay::gossip
